// Divides the load that profiles declare among the fragments. It needs no forecaster and no history.
// - A tenant's load falls on the fragments that hold its rows: by rows, and by measured requests where those differ.
// - A factor multiplies the load from before the window, so it holds even while the announced load has yet to arrive.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import { sharesOfKeys } from "../../../src/control/ledger/key-shares.js";
import { tableNamed } from "../../../src/control/ledger/lookup.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import { contains, covers, overlapsAny, sameRange } from "../../../src/data/fragment/range.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import {
  everyGroup,
  isMultiplier,
  type Profile,
  type ProfileTarget,
  type ProfileWindow,
  rateOf,
  tenantOfProfile,
  windowsOf,
} from "../../../src/prediction/forecast/profile.js";
import { blendedShares, type Observed } from "../../../src/prediction/load/key-shares.js";
import { isWrite, loadKinds } from "../../../src/prediction/load/kinds.js";
import { isTenantGroup } from "../../../src/prediction/load/tenant-group.js";
import { typicalWork } from "../../../src/prediction/load/work.js";
import type { Sessions } from "../sessions.js";
import type { Demands, GroupDemand, KnownDemand } from "./demands.js";
import { type PendingSurvey, rangesOfGroup, type Surveys } from "./surveys.js";
import type { Workload } from "./workload.js";

/** What a profile adds to one fragment during each of its windows. */
export interface DeclaredPart {
  readonly qps: number;
  /** In the planner's unit. */
  readonly load: number;
  /** Where in the table it falls, if the profile says so. */
  readonly ranges: readonly PositionRange[] | undefined;
  readonly positions: readonly Bytes[];
  /** The fragment's claim on the load before any measurement, in rows. */
  readonly weight: number;
}

export interface Declaration {
  readonly profile: Profile;
  /** The current and the next ones, in order. */
  readonly windows: readonly ProfileWindow[];
  readonly parts: ReadonlyMap<FragmentId, DeclaredPart>;
  /** Undefined for a factor, whose load is like the usual one. */
  readonly writeShare: number | undefined;
}

/** The rows that a tenant has in a fragment which may hold others too. */
interface RowCount {
  readonly range: PositionRange;
  readonly fragmentRows: number;
  readonly survey: PendingSurvey;
  /** The result of the count before. */
  readonly earlierShare: number | undefined;
}

/** The survey by which a fragment was cut for a profile, and the fragment's weight then. */
interface CutSurvey {
  readonly fragment: Pick<FragmentView, "table" | "from" | "to">;
  readonly survey: PendingSurvey;
  readonly weight: number;
}

interface Known {
  windows: readonly ProfileWindow[];
  /** When the windows are listed again. */
  untilMs: number;
  /** By table, the group's queries per second before the current or next window. */
  readonly usual: Map<string, number>;
  readonly counts: Map<FragmentId, RowCount>;
  /** Oldest first. */
  readonly cuts: CutSurvey[];
}

/** Copies for a large tenant may need hours, so windows are planned for this many horizons ahead. */
const reachHorizons = 24;
const maxWindows = 64;
const maxCuts = 64;
/** A tenant's rows are counted again when the fragment's have changed by this share. */
const recountShare = 0.25;

export class Declarations {
  private readonly known = new Map<string, Known & { readonly profile: Profile }>();

  /** When the last window that has ended did so. */
  endedMs = -Infinity;

  /** Whether a profile has been added or replaced since the last call of `upcoming`. */
  hasNews(profiles: readonly Profile[]): boolean {
    return profiles.some((profile) => this.known.get(profile.name)?.profile !== profile);
  }

  /** The fragments whose share of a declared load is being found out. */
  uncounted(): FragmentId[] {
    return [...this.known.values()].flatMap(({ counts }) =>
      [...counts].flatMap(([id, { survey, earlierShare }]) =>
        (survey.result ?? earlierShare) === undefined ? id : [],
      ),
    );
  }

  /** The pieces keep the shares that the survey gave them, however many rows they have. */
  noteCut({ profile, parts }: Declaration, { id, table, from, to }: FragmentView, survey: PendingSurvey): void {
    const { cuts = [] } = this.known.get(profile.name) ?? {};
    if (cuts.length < maxCuts) cuts.push({ fragment: { table, from, to }, survey, weight: parts.get(id)?.weight ?? 0 });
  }

  /** The profiles that have a window within the planner's reach. */
  upcoming(round: DeclarationRound, profiles: readonly Profile[], horizonMs: number): Declaration[] {
    const { wallMs } = round.context;
    const names = new Set(profiles.map(({ name }) => name));
    for (const { windows } of this.known.values())
      for (const { toMs } of windows) if (toMs <= wallMs) this.endedMs = Math.max(this.endedMs, toMs);
    for (const name of this.known.keys()) if (!names.has(name)) this.known.delete(name);
    return profiles.flatMap((profile) => {
      let known = this.known.get(profile.name);
      if (known?.profile !== profile) {
        known = { profile, windows: [], untilMs: -Infinity, usual: new Map(), counts: new Map(), cuts: [] };
        this.known.set(profile.name, known);
      }
      if (wallMs >= known.untilMs || wallMs < known.untilMs - horizonMs) {
        known.windows = windowsOf(profile, wallMs, wallMs + reachHorizons * horizonMs, maxWindows);
        known.untilMs = Math.min(wallMs + horizonMs, known.windows[0]?.toMs ?? Infinity);
      }
      if (known.windows.length === 0) known.counts.clear();
      return known.windows.length === 0 ? [] : declarationOf(round, profile, known, true);
    });
  }

  /** For a window that may be far ahead, of a profile that need not be stored. Asks no node. */
  assumed(round: DeclarationRound, profile: Profile, window: ProfileWindow): Declaration {
    const known = this.known.get(profile.name);
    const { usual = [], counts = [], cuts = [] } = known?.profile.group === profile.group ? known : {};
    const copy = { windows: [window], untilMs: 0, usual: new Map(usual), counts: new Map(counts), cuts };
    return declarationOf(round, profile, copy, false);
  }
}

export interface DeclarationRound {
  readonly state: {
    readonly hash: Hash;
    readonly sessions: Pick<Sessions, "status">;
    readonly planner: { readonly demands: Demands; readonly surveys: Surveys };
  };
  readonly view: ClusterView;
  readonly workload: Workload;
  readonly context: Context;
}

function declarationOf(round: DeclarationRound, profile: Profile, known: Known, mayAsk: boolean): Declaration {
  const shareOf = (amount: (kind: number) => number): number =>
    loadKinds.reduce((sum, name, kind) => sum + (profile.rates[name] ?? 0) * amount(kind), 0) / (rateOf(profile) || 1);
  const parts = new Map<FragmentId, DeclaredPart>();
  for (const id of known.counts.keys()) if (!round.view.fragments.has(id)) known.counts.delete(id);
  for (const target of profile.targets) {
    const own = partsIn(round, profile, target, known, mayAsk);
    const weightOf = (id: FragmentId): number => round.workload.declaredWeight(id, profile.group, shareOf(typicalWork));
    // The few queries of one piece would make its weight noisy, and its cache changes with every move.
    const weight =
      own.reduce((sum, [id, { qps }]) => sum + qps * weightOf(id), 0) / own.reduce((sum, [, { qps }]) => sum + qps, 0);
    for (const [id, part] of own) parts.set(id, { ...part, load: part.qps * weight });
  }
  const writeShare = isMultiplier(profile) ? undefined : shareOf((kind) => Number(isWrite(kind)));
  const hasBegun = (known.windows[0]?.fromMs ?? Infinity) <= round.context.wallMs;
  return { profile, windows: known.windows, parts: hasBegun ? asArrived(parts, round.workload) : parts, writeShare };
}

/** Load that has arrived falls where it is measured. Otherwise a fragment would count with the higher of two guesses. */
function asArrived(parts: ReadonlyMap<FragmentId, DeclaredPart>, workload: Workload): Map<FragmentId, DeclaredPart> {
  const declared = [...parts.values()].reduce((sum, { load }) => sum + load, 0);
  const measured = [...parts.keys()].reduce((sum, id) => sum + (workload.load(id) ?? 0), 0);
  const [pendingShare, ownShare] = [Math.max(0, 1 - measured / declared), Math.min(1, declared / measured)];
  return new Map(
    [...parts].map(([id, part]) => {
      const load = pendingShare * part.load + ownShare * (workload.load(id) ?? 0);
      return [id, part.load > 0 ? { ...part, load, qps: (part.qps * load) / part.load } : part];
    }),
  );
}

function partsIn(
  round: DeclarationRound,
  profile: Profile,
  { table: name, positions }: ProfileTarget,
  known: Known,
  mayAsk: boolean,
): (readonly [FragmentId, Omit<DeclaredPart, "load">])[] {
  const { state, view, context } = round;
  const table = tableNamed(view, name);
  if (table === undefined) return [];
  const ranges = rangesOfGroup(table, profile.group, state.hash, tenantOfProfile(profile));
  const fragments = (view.order.get(table.id) ?? [])
    .flatMap((id) => view.fragments.get(id) ?? [])
    .filter((fragment) => ranges === undefined || overlapsAny(ranges, fragment));
  const demands = fragments.map(({ id }) => state.planner.demands.get(id));
  const total = demands
    .flatMap((demand) => groupsOf(demand, profile.group))
    .reduce((sum, { usualQps }) => sum + usualQps, 0);
  if ((known.windows[0]?.fromMs ?? 0) > context.wallMs) known.usual.set(name, total);
  else if (!known.usual.get(name)) known.usual.set(name, total / Math.max(1, profile.factor));
  const qps = isMultiplier(profile)
    ? (known.usual.get(name) ?? 0) * Math.max(0, profile.factor - 1)
    : rateOf(profile) / profile.targets.length;
  const byKeys = sharesOfKeys(view, table.id, positions);
  const weights = fragments.map((fragment) =>
    fragments.length === 1
      ? 1
      : (surveyedWeight(known.cuts, fragment) ?? rowsIn(round, fragment, ranges, known.counts, mayAsk)),
  );
  const shares =
    positions.length > 0
      ? fragments.map(({ id }) => (byKeys.get(id) ?? 0) / positions.length)
      : blendedShares(
          weights,
          demands.map((demand) => observedRate(demand, profile.group)),
        );
  return fragments.flatMap(({ id }, at) => {
    const own = qps * (shares[at] ?? 0);
    return own > 0 ? [[id, { qps: own, ranges, positions, weight: weights[at] ?? 0 }] as const] : [];
  });
}

function groupsOf(demand: KnownDemand | undefined, group: string): GroupDemand[] {
  return [...(demand?.groups ?? [])].flatMap(([name, one]) => (group === everyGroup || name === group ? one : []));
}

/** The group's requests since the fragment's last split or merge. */
function observedRate(demand: KnownDemand | undefined, group: string): Observed {
  const own = groupsOf(demand, group);
  const qps = own.reduce((sum, { ownQps }) => sum + ownQps, 0);
  // A small tenant is counted in its client group, so its rate beside other load is unknown.
  const mayHide = isTenantGroup(group) && (demand?.qps ?? 0) > 0 && own.every((one) => one.qps === 0);
  if (demand === undefined || mayHide) return { qps, seconds: 0 };
  return {
    qps,
    seconds: isTenantGroup(group) ? Math.min(own[0]?.ownSeconds ?? Infinity, demand.ownSeconds) : demand.ownSeconds,
  };
}

/** Undefined unless the fragment was cut from one whose requests differed from its rows. */
function surveyedWeight(cuts: readonly CutSurvey[], fragment: FragmentView): number | undefined {
  const around = cuts.flatMap(({ fragment: whole, survey: { result }, weight }) =>
    typeof result === "object" && whole.table === fragment.table && covers(whole, fragment)
      ? { ...result, weight }
      : [],
  );
  const { keys = [], weight = 0 } = around.at(-1) ?? {};
  if (keys.length === 0 || around.every(({ source }) => source === "rows")) return undefined;
  return (weight * keys.filter((key) => contains(fragment, key)).length) / keys.length;
}

/** Until a fragment that may also hold other tenants has been surveyed, all its rows count. */
function rowsIn(
  { state, context }: DeclarationRound,
  fragment: FragmentView,
  ranges: readonly PositionRange[] | undefined,
  counts: Known["counts"],
  mayAsk: boolean,
): number {
  const { id, primary, from, to } = fragment;
  const reported = fragment.replicas.flatMap(({ node }) => state.sessions.status(node, id)?.rows ?? []);
  const rows = state.sessions.status(primary, id)?.rows ?? Math.max(0, ...reported);
  if (rows === 0 || ranges === undefined || ranges.some((range) => covers(range, fragment))) return rows;
  const count = counts.get(id);
  const isSame = count !== undefined && sameRange(count.range, fragment);
  const { result } = isSame ? count.survey : {};
  const counted = typeof result === "object" ? (result.rows ?? 0) / (count?.fragmentRows ?? rows) : undefined;
  const share = isSame ? (counted ?? count.earlierShare) : undefined;
  const isOutdated = !isSame || Math.abs(rows - count.fragmentRows) > recountShare * count.fragmentRows;
  const mayRetry = result === "failed" && context.nowMs > (count?.survey.untilMs ?? 0);
  if (mayAsk && (isOutdated || mayRetry)) {
    const survey = state.planner.surveys.start(
      fragment,
      { ranges, isPresent: false, readsRows: true, minKeys: 0 },
      context.nowMs,
    );
    counts.set(id, {
      range: { from, to },
      fragmentRows: rows,
      survey,
      earlierShare: share ?? (mayRetry ? 1 : undefined),
    });
  }
  return rows * Math.min(1, share ?? 1);
}

/** The load that is declared for a fragment at some time in [fromMs, toMs). */
export function declaredOn(declarations: readonly Declaration[], id: FragmentId, fromMs: number, toMs: number): number {
  return declarations.reduce(
    (sum, one) => sum + (one.parts.has(id) && isDuring(one, fromMs, toMs) ? (one.parts.get(id)?.load ?? 0) : 0),
    0,
  );
}

export function isDuring({ windows }: Declaration, fromMs: number, toMs: number): boolean {
  return windows.some((window) => window.fromMs < toMs && window.toMs > fromMs);
}
