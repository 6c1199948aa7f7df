// Tracks the demand that primaries report for their fragments. A primary needs a full sample interval to measure it,
// so the last report bridges a handover, and is divided or added up after a split or merge.

import { compareBytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import type { PastReshape } from "../../../src/control/ledger/reshape.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import { type Demand, type MeanPrice, updatePrice } from "../../../src/prediction/load/demand.js";
import type { Sessions } from "../sessions.js";

export interface GroupDemand {
  readonly qps: number;
  readonly work: number;
  /** The mean rate of the last `KnownDemand.seconds`. */
  readonly usualQps: number;
  /** The same since the group was first reported, or since the last split or merge, whose shares were only assumed. */
  readonly ownQps: number;
  readonly ownSeconds: number;
  /** An idle group keeps its price, because load may still be forecast for it. */
  readonly price: MeanPrice;
  /** The reads of a query that miss the cache. */
  readonly diskReads: number;
}

export interface KnownDemand extends Omit<Demand, "groups" | "to" | "diskReads"> {
  readonly groups: ReadonlyMap<string, GroupDemand>;
  /** For how long the fragment's keys have been observed, up to `usualSeconds`. */
  readonly seconds: number;
  /** The same since its last split or merge. */
  readonly ownSeconds: number;
  /** `work` in the last report, which identifies a report of release 0.4 from before a split or merge. */
  readonly reportedWork: number;
}

export type Demands = Map<FragmentId, KnownDemand>;

export interface Heirs {
  /** A group's share of the child of a split, if its keys all lie on one side. */
  sideOf(group: string, child: FragmentView): 0 | 1 | undefined;
  onReshape(reshape: PastReshape): void;
}

/** The work per query is averaged over this period, or over `minPriceQueries` queries if that takes longer. */
const priceSeconds = 60;
const minPriceQueries = 1000;
const maxGroups = 64;
/** The first report is already an average over about this long. */
const firstSeconds = 20;
const usualSeconds = 300;

export function updateDemands(
  demands: Demands,
  view: Pick<ClusterView, "fragments" | "pastReshapes">,
  sessions: Pick<Sessions, "status">,
  elapsedMs: number,
  heirs?: Heirs,
): void {
  for (const reshape of view.pastReshapes)
    if (reshape.outcome === "done" && inherit(demands, reshape, view.fragments.get(reshape.other), heirs))
      heirs?.onReshape(reshape);
  for (const id of demands.keys()) if (!view.fragments.has(id)) demands.delete(id);
  for (const { id, primary, to = emptyBytes } of view.fragments.values()) {
    const [report, known] = [sessions.status(primary, id)?.demand, demands.get(id)];
    if (report === undefined) continue;
    if (report.to === undefined && known?.reportedWork === report.work) continue;
    if (compareBytes(report.to ?? to, to) === 0) demands.set(id, updated(known, report, elapsedMs / 1000));
  }
}

function updated(known: KnownDemand | undefined, report: Demand, elapsed: number): KnownDemand {
  const { groups: reported, to: _to, diskReads: misses, ...rates } = report;
  const seconds = Math.min(usualSeconds, known === undefined ? firstSeconds : known.seconds + elapsed);
  const ownSeconds = Math.min(seconds, (known?.ownSeconds ?? 0) + elapsed);
  const gain = Math.min(1, elapsed / seconds);
  const ownSecondsOf = (one: GroupDemand | undefined): number => Math.min(ownSeconds, (one?.ownSeconds ?? 0) + elapsed);
  const ownGainOf = (one: GroupDemand | undefined): number =>
    elapsed < ownSecondsOf(one) ? elapsed / ownSecondsOf(one) : 1;
  const groups = new Map<string, GroupDemand>();
  for (const [group, one] of known?.groups ?? [])
    groups.set(group, {
      ...one,
      qps: 0,
      work: 0,
      usualQps: (1 - gain) * one.usualQps,
      ownQps: (1 - ownGainOf(one)) * one.ownQps,
      ownSeconds: ownSecondsOf(one),
    });
  for (const [at, [group, qps, work]] of reported.entries()) {
    const before = groups.get(group);
    const price = updatePrice(
      before?.price,
      qps * elapsed,
      work * elapsed,
      Math.max(minPriceQueries, qps * priceSeconds),
    );
    groups.delete(group);
    // A tenant may have been counted in its client group until now.
    const usualQps = before === undefined ? qps : before.usualQps + gain * qps;
    const earlier = known?.groups.get(group);
    const own = { ownQps: (before?.ownQps ?? 0) + ownGainOf(earlier) * qps, ownSeconds: ownSecondsOf(earlier) };
    groups.set(group, { qps, work, usualQps, ...own, price, diskReads: misses?.[at] ?? 0 });
  }
  return { ...rates, groups: new Map([...groups].slice(-maxGroups)), seconds, ownSeconds, reportedWork: rates.work };
}

/** Returns whether the split or merge was new. */
function inherit(demands: Demands, reshape: PastReshape, child: FragmentView | undefined, heirs?: Heirs): boolean {
  const { kind, fragment, other, upperLoad = 0.5 } = reshape;
  const [left, right] = [demands.get(fragment), demands.get(other)];
  if (left === undefined) return false;
  if (kind === "split" && right === undefined && child !== undefined) {
    const shareOf = (group: string): number => heirs?.sideOf(group, child) ?? upperLoad;
    const lower = part(left, (group) => 1 - shareOf(group), 1 - upperLoad);
    demands.set(fragment, lower).set(other, part(left, shareOf, upperLoad));
    return true;
  }
  if (kind !== "merge" || right === undefined) return false;
  const groups = new Map(left.groups);
  for (const [group, one] of right.groups) {
    const { qps = 0, work = 0, usualQps = 0 } = groups.get(group) ?? {};
    groups.set(group, { ...one, qps: qps + one.qps, work: work + one.work, usualQps: usualQps + one.usualQps });
  }
  demands.set(fragment, { ...left, qps: left.qps + right.qps, work: left.work + right.work, groups, ownSeconds: 0 });
  demands.delete(other);
  return true;
}

/** `restShare` applies to the load that no group accounts for. */
function part(whole: KnownDemand, shareOf: (group: string) => number, restShare: number): KnownDemand {
  let [qps, work] = [restShare * whole.qps, restShare * whole.work];
  const groups = new Map<string, GroupDemand>();
  for (const [group, one] of whole.groups) {
    const share = shareOf(group);
    groups.set(group, { ...one, qps: share * one.qps, work: share * one.work, usualQps: share * one.usualQps });
    qps += (share - restShare) * one.qps;
    work += (share - restShare) * one.work;
  }
  return { ...whole, qps: Math.max(0, qps), work: Math.max(0, work), groups, ownSeconds: 0 };
}
