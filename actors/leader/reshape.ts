// Validates splits and merges, and records their completion.
// - A fragment takes part in at most one move, split or merge at a time.
// - The fragment's log is authoritative across leader changes: a change that may be logged is never cancelled.
// - A merge requires both fragments on the same nodes with all replicas caught up. Until it is done, the left primary's
//   node has a replica of the right fragment.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import { limits } from "../../src/base/config/limits.js";
import { compareBytes } from "../../src/base/kernel/bytes.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Fault, fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import { capacityFault } from "../../src/control/ledger/capacity.js";
import { type LedgerEvent, type SplitCause, splitCauses } from "../../src/control/ledger/event.js";
import { areNeighbours, isReshaping, replicaOn } from "../../src/control/ledger/fold.js";
import { isAboutToEnd } from "../../src/control/ledger/move.js";
import { type Merge, requesters, type Split } from "../../src/control/ledger/reshape.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import { decodeBound, positionOfBound } from "../../src/data/table/key.js";
import { partitionSplitRemedy, splitKeyBefore, splitsPartitions } from "../../src/data/table/split-key.js";
import type { Position, TableDef } from "../../src/data/table/table.js";
import type { Draft } from "./draft.js";
import { splitRestriction } from "./indexes.js";
import { fragmentIn } from "./moves/commands.js";
import { primaryStatus } from "./primary-status.js";
import type { LeaderState } from "./state.js";
import { leaderTuning } from "./tuning.js";

type Of<K extends AdminRequest["kind"]> = Extract<AdminRequest, { kind: K }>;
/** How long a client may retry after a lost reply. */
const sameSplitMs = 5_000;

export function splitFragment(
  state: LeaderState,
  draft: Draft,
  { table: name, fragment: id, at: given, by }: Of<"splitFragment">,
  startedMs: number,
): Result<readonly LedgerEvent[]> {
  const { view } = draft;
  const found = fragmentIn(draft, name, id);
  if (!found.ok) return found;
  const fragment = found.value;
  const table = view.tables.get(fragment.table);
  if (table === undefined) return fail("UNKNOWN_TABLE", `there is no table ${name}`);
  const running = view.splits.get(id);
  // A repeated request without a key is taken as a retry, rather than as a request to split a half again.
  if (running === undefined && (given === undefined || given === null) && hasJustSplit(view, id, by, startedMs))
    return ok([]);
  const why = busy(view, fragment) ?? tooMany(view, table) ?? splitRestriction(table);
  if (running === undefined && why !== undefined) return { ok: false, fault: why };
  const at = given === undefined || given === null ? ok(undefined) : cutAt(state, table, given);
  if (!at.ok) return at;
  if (at.value !== undefined && !isInside(fragment, at.value))
    return fail(
      "NOT_POSSIBLE",
      `the split key lies outside fragment ${id}, or at its edge: both halves must be able to hold keys${ignoredSortKey(table, given)}`,
    );
  // The same request again, possibly after a lost reply.
  if (running !== undefined)
    return sameCut(running.at, at.value)
      ? ok([])
      : fail("NOT_POSSIBLE", `fragment ${id} is being split already; wait until that is done`);
  return splitAt(state, draft, fragment, at.value, by, startedMs);
}

/** Without `at`, the primary chooses the split key. */
export function splitAt(
  { config }: LeaderState,
  { view }: Draft,
  fragment: FragmentView,
  at: Position | undefined,
  by: string,
  startedMs: number,
): Result<readonly LedgerEvent[]> {
  const table = view.tables.get(fragment.table);
  const why = table && (busy(view, fragment) ?? tooMany(view, table) ?? splitRestriction(table));
  if (why !== undefined) return { ok: false, fault: why };
  if (at !== undefined && !isInside(fragment, at))
    return fail("NOT_POSSIBLE", "the split key lies outside the fragment");
  const child = view.nextFragment * limits.controlPartitions + config.partition;
  return ok([{ kind: "splitStarted", fragment: fragment.id, child, at, by, startedMs }]);
}

export function mergeFragments(
  state: LeaderState,
  draft: Draft,
  { table, left, right, by }: Of<"mergeFragments">,
  startedMs: number,
): Result<readonly LedgerEvent[]> {
  const { view } = draft;
  const found = fragmentIn(draft, table, left);
  if (!found.ok) return found;
  const one = found.value;
  const other = view.fragments.get(right);
  if (other === undefined)
    return fail("UNKNOWN_FRAGMENT", `there is no fragment ${right}; list them with: foreshard fragments`);
  if (view.merges.get(left)?.right === right) return ok([]);
  if (one.table !== other.table)
    return fail(
      "NOT_POSSIBLE",
      `fragments ${left} and ${right} are of different tables; only neighbours of one table can be merged`,
    );
  if (areNeighbours(view, right, left))
    return fail(
      "NOT_POSSIBLE",
      `fragment ${right} comes before ${left}; name the left one first: ${right}, then ${left}`,
    );
  if (!areNeighbours(view, left, right))
    return fail(
      "NOT_POSSIBLE",
      `fragments ${left} and ${right} are not neighbours; a merge needs two whose ranges touch`,
    );
  const why =
    busy(view, one) ??
    busy(view, other) ??
    placementFault(table, one, other) ??
    healthFault(state, view, one) ??
    healthFault(state, view, other);
  if (why !== undefined) return { ok: false, fault: why };
  return ok([{ kind: "mergeStarted", left, right, by, startedMs }]);
}

/** Whether the same requester split this fragment moments ago, and the halves have not been merged again. */
function hasJustSplit({ pastReshapes, fragments }: ClusterView, id: number, by: string, nowMs: number): boolean {
  return pastReshapes.some(
    (past) =>
      past.kind === "split" &&
      past.fragment === id &&
      past.outcome === "done" &&
      past.by === by &&
      fragments.has(past.other) &&
      nowMs - past.endedMs < sameSplitMs,
  );
}

function busy(view: ClusterView, { id }: FragmentView): Fault | undefined {
  const move = view.moves.get(view.moving.get(id) ?? 0);
  if (move !== undefined)
    return fault(
      isAboutToEnd(move) ? "UNAVAILABLE" : "NOT_POSSIBLE",
      `fragment ${id} is being moved; wait until that is done, or cancel it`,
    );
  return isReshaping(view, id)
    ? fault("NOT_POSSIBLE", `fragment ${id} is being split or merged already; wait until that is done`)
    : undefined;
}

function tooMany(view: ClusterView, { id, name }: TableDef): Fault | undefined {
  const coming = [...view.splits.values()].filter(({ fragment }) => view.fragments.get(fragment)?.table === id).length;
  if ((view.order.get(id)?.length ?? 0) + coming >= limits.fragmentsPerTable)
    return fault(
      "NOT_POSSIBLE",
      `table ${name} has ${limits.fragmentsPerTable} fragments, which is the maximum; merge some first`,
    );
  return view.splits.size >= leaderTuning.maxConcurrentSplits
    ? fault("OVERLOADED", `${leaderTuning.maxConcurrentSplits} splits are in progress; try again later`, {
        retryAfterMs: 200,
      })
    : capacityFault(view, []);
}

function cutAt({ hash }: LeaderState, table: TableDef, given: unknown): Result<Position> {
  const bound = decodeBound(table, given, "the split key");
  if (!bound.ok) return bound;
  const at = positionOfBound(table, bound.value, hash);
  return at.ok ? ok(splitKeyBefore(table, at.value)) : at;
}

function ignoredSortKey(table: TableDef, given: unknown): string {
  const isIgnored = !splitsPartitions(table) && Array.isArray(given) && given.length > 1;
  return isIgnored ? `. Its sort key was ignored; ${partitionSplitRemedy(table.name)}` : "";
}

function isInside({ from, to }: FragmentView, at: Position): boolean {
  return compareBytes(from, at) < 0 && (to === undefined || compareBytes(at, to) < 0);
}

function sameCut(a: Position | undefined, b: Position | undefined): boolean {
  return a === undefined || b === undefined ? a === b : compareBytes(a, b) === 0;
}

/** A merge copies no rows, so both fragments must be on the same nodes. */
function placementFault(table: string, one: FragmentView, other: FragmentView): Fault | undefined {
  const nodesOf = ({ replicas }: FragmentView): string[] => replicas.map(({ node }) => node).sort();
  const [a, b] = [nodesOf(one), nodesOf(other)];
  if (a.join() === b.join()) return undefined;
  const first = bringTogether(table, other.id, a, b);
  return fault(
    "NOT_POSSIBLE",
    `fragment ${one.id} is on ${a.join(", ")} and fragment ${other.id} on ${b.join(", ")}; bring them together first: ${first}`,
    { left: a, right: b },
  );
}

/** The commands that move the right fragment to the left one's nodes. */
function bringTogether(table: string, right: number, wanted: readonly string[], held: readonly string[]): string {
  if (wanted.length !== held.length) return `foreshard replicas ${table}/${right} ${wanted.length}`;
  const to = wanted.filter((node) => !held.includes(node));
  const from = held.filter((node) => !wanted.includes(node));
  return to.map((node, at) => `foreshard move ${table}/${right} --from ${from[at]} --to ${node}`).join("; ");
}

/** Replicas open and catch up after every split, merge, move and failover. Routers retry `UNAVAILABLE` meanwhile. */
function healthFault(
  { sessions }: LeaderState,
  { nodes }: ClusterView,
  { id, epoch, activatedEpoch, replicas }: FragmentView,
): Fault | undefined {
  let transient = activatedEpoch === epoch ? undefined : `fragment ${id} is not serving yet`;
  for (const { node, state } of replicas) {
    const status = sessions.status(node, id);
    const replica = `the replica of fragment ${id} on ${node}`;
    if (status?.apart === true)
      return fault("NOT_POSSIBLE", `${replica} has the layout of an earlier version; move it to another node first`);
    if (nodes.get(node)?.state !== "up" || status?.state === "faulted")
      return fault("NOT_POSSIBLE", `${replica} is not running; try again when it is`);
    if (state !== "ready" || (status?.state !== "following" && status?.state !== "serving"))
      transient ??= `${replica} is not at the end of the log`;
  }
  return transient === undefined ? undefined : fault("UNAVAILABLE", `${transient}; try again when it is`);
}

/** Records the splits and merges that primaries have reported. */
export function recordReshapes(state: LeaderState, draft: Draft, { wallMs }: Context): void {
  for (const split of [...draft.view.splits.values()]) recordSplit(state, draft, split, wallMs);
  for (const merge of [...draft.view.merges.values()]) recordMerge(state, draft, merge, wallMs);
}

function servingStatus({ sessions }: LeaderState, { view }: Draft, id: number): ReplicaStatus | undefined {
  const status = primaryStatus(view, sessions, id);
  return status?.state === "serving" ? status : undefined;
}

/** Undefined for a user. */
function causeOf(by: string): SplitCause | undefined {
  return splitCauses.find((cause) => requesters[cause] === by);
}

function recordSplit(state: LeaderState, draft: Draft, { fragment, child, by }: Split, atMs: number): void {
  const status = servingStatus(state, draft, fragment);
  const { cut, refused, upperLoad: sampled = by === requesters.growth ? 0 : undefined } = status ?? {};
  // A cut may be for a load that has yet to arrive.
  const upperLoad = state.planner.cutter.shareOf(child) ?? sampled;
  if (cut?.child === child) {
    const split = { fragment, child, at: cut.at, baseLsn: cut.lsn, baseHash: cut.hash, atMs };
    const cause = causeOf(by);
    draft.emit({
      kind: "fragmentSplit",
      ...split,
      ...(cause && { cause }),
      ...(upperLoad === undefined ? {} : { upperLoad }),
    });
  } else if (refused?.child === child) draft.emit({ kind: "splitCancelled", fragment, child, atMs, why: refused.why });
}

function recordMerge(state: LeaderState, draft: Draft, { left, right, by, startedMs }: Merge, atMs: number): void {
  const { joined, bytes = 0 } = servingStatus(state, draft, left) ?? {};
  if (joined?.right === right) {
    const { lsn, rightLsn, changedLsn } = joined;
    const size = causeOf(by) === undefined && { mergedBytes: bytes };
    draft.emit({ kind: "fragmentsMerged", left, right, lsn, rightLsn, changedLsn, atMs, ...size });
    return;
  }
  const { view } = draft;
  const one = view.fragments.get(left);
  const other = view.fragments.get(right);
  if (one === undefined || other === undefined) return;
  const { primary } = one;
  if (replicaOn(other, primary) === undefined)
    draft.emit({ kind: "replicasAdded", replicas: [{ fragment: right, node: primary }], cause: "merge" });
  else if (Math.abs(atMs - startedMs) >= leaderTuning.sealTimeoutMs && mustFetchSeal(state, view, other, primary))
    draft.emit({
      kind: "primariesChanged",
      changes: [{ fragment: right, epoch: other.epoch + 1, primary }],
      cause: "merge",
    });
}

/**
 * A sealed primary appends nothing, so it cannot repair a log that has lost the seal. The node that must absorb the
 * fragment then becomes its primary, which makes it copy from the replica that is furthest ahead.
 */
function mustFetchSeal({ sessions }: LeaderState, view: ClusterView, right: FragmentView, node: NodeId): boolean {
  if (replicaOn(right, node)?.state !== "ready" || view.nodes.get(node)?.draining !== false) return false;
  const [own, primary] = [sessions.status(node, right.id), sessions.status(right.primary, right.id)];
  return own?.state === "following" && primary?.state === "following" && own.lsn < primary.lsn;
}
