// Tracks the demand that primaries report for their fragments. A primary needs a full sample interval to measure it,
// so the last report bridges a handover, and is divided or added up after a split or merge.

import type { PastReshape } from "../../../src/ledger/reshape.js";
import type { ClusterView } from "../../../src/ledger/view.js";
import { type Demand, type MeanPrice, updatePrice } from "../../../src/load/demand.js";
import type { FragmentId } from "../../../src/names/subjects.js";
import type { Sessions } from "../sessions.js";

export interface KnownDemand extends Omit<Demand, "groups"> {
  /** Mean work per query, by client group. An idle group keeps its entry, because load may still be forecast for it. */
  readonly prices: ReadonlyMap<string, MeanPrice>;
  /** `work` in the last report, which identifies a report from before a split or merge. */
  readonly reportedWork: number;
}

export type Demands = Map<FragmentId, KnownDemand>;

/** The work per query is averaged over this period, or over `minPriceQueries` queries if that takes longer. */
const priceSeconds = 60;
const minPriceQueries = 1000;
const maxPrices = 64;

export function updateDemands(
  demands: Demands,
  view: Pick<ClusterView, "fragments" | "pastReshapes">,
  sessions: Pick<Sessions, "status">,
  elapsedMs: number,
): void {
  for (const reshape of view.pastReshapes)
    if (reshape.outcome === "done") inherit(demands, reshape, view.fragments.has(reshape.other));
  for (const id of demands.keys()) if (!view.fragments.has(id)) demands.delete(id);
  for (const { id, primary } of view.fragments.values()) {
    const report = sessions.status(primary, id)?.demand;
    if (report === undefined) continue;
    const known = demands.get(id);
    const { groups, ...rates } = report;
    const prices = updatePrices(known?.prices, groups, elapsedMs / 1000);
    demands.set(id, { ...(known?.reportedWork === rates.work ? known : rates), prices, reportedWork: rates.work });
  }
}

function inherit(demands: Demands, { kind, fragment, other, upperLoad = 0.5 }: PastReshape, hasRight: boolean): void {
  const [left, right] = [demands.get(fragment), demands.get(other)];
  if (left === undefined) return;
  if (kind === "split" && right === undefined && hasRight) {
    const part = (share: number): KnownDemand => ({ ...left, qps: left.qps * share, work: left.work * share });
    demands.set(fragment, part(1 - upperLoad)).set(other, part(upperLoad));
  }
  if (kind === "merge" && right !== undefined)
    demands.set(fragment, { ...left, qps: left.qps + right.qps, work: left.work + right.work });
}

function updatePrices(
  before: KnownDemand["prices"] | undefined,
  groups: Demand["groups"],
  seconds: number,
): KnownDemand["prices"] {
  const prices = new Map(before);
  for (const [group, qps, work] of groups) {
    const window = Math.max(minPriceQueries, qps * priceSeconds);
    prices.delete(group);
    prices.set(group, updatePrice(before?.get(group), qps * seconds, work * seconds, window));
  }
  return prices.size > maxPrices ? new Map([...prices].slice(-maxPrices)) : prices;
}
