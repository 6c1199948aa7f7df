// Defines what happens to every field of a shard's state when the replica's range or role changes.
// The tables are total: a new field, in `ShardState` or in one of its components, does not compile without a rule.

import { type Effects, none } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import { contains } from "../../src/data/fragment/range.js";
import { notPrimary, refuse, refuseAll, wrongFragment } from "./answer.js";
import { leaveTurn } from "./claims.js";
import { type Components, createComponents } from "./components.js";
import { resumeReads } from "./freshness.js";
import { dropLocksOutside } from "./locks.js";
import { recountIfSuspect } from "./recount.js";
import { emptyWindow } from "./request-window.js";
import { releaseAnchor } from "./sharing.js";
import type { ShardState } from "./state.js";
import { restartTtlScan } from "./ttl.js";
import { endComparison } from "./verify.js";

export type Transition =
  /** The range lost its upper part. */
  | "split"
  /** The range absorbed that of the right neighbour. */
  | "merged"
  /** The fragment is about to be merged into its left neighbour, and has no primary any more. */
  | "sealed"
  /** The replica was appointed primary, or is primary and has to check the log again. It does not serve meanwhile. */
  | "opening"
  /** The primary started serving. Its range may have changed through a copy. */
  | "opened"
  /** The replica lost the primary role. */
  | "demoted"
  /** The rows were discarded to make way for a copy. */
  | "emptied";

type Handler = (state: ShardState) => Effects | undefined;

/** `reset` restores the field's initial value from `createComponents`. */
type Rule<Action = "keep" | "reset" | Handler> = Readonly<Record<Transition, Action>>;

const keep: Rule<"keep"> = {
  split: "keep",
  merged: "keep",
  sealed: "keep",
  opening: "keep",
  opened: "keep",
  demoted: "keep",
  emptied: "keep",
};

function whenServingEnds<const Action>(action: Action): Rule<Action | "keep"> {
  return { ...keep, sealed: action, opening: action, demoted: action };
}

/** For fields that are valid for one uninterrupted period as the serving primary. */
const whileServing: Rule = whenServingEnds("reset");
/** For a primary's work on its rows, which may belong to another fragment after a range change. */
const whileServingRange: Rule = { ...whileServing, split: "reset", merged: "reset", opened: "reset" };
/** For fields that are derived from the stored rows, in any role. */
const untilEmptied: Rule = { ...keep, emptied: "reset" };

type Composite = Exclude<keyof Components, "writes" | "recount">;

const componentRules: { readonly [Name in Composite]: Record<keyof Components[Name], Rule> } = {
  appends: {
    // The outcome of an append is awaited and reported in any role (I1).
    flight: keep,
    logFull: keep,
    anchor: whenServingEnds(releaseAnchor),
    recordBytes: keep,
    builtStampMs: keep,
    builtAtMs: keep,
    wantCheckpoint: keep,
    awaitsLease: keep,
    confirmedLsn: whileServing,
    isConfirmationAwaited: keep,
    // A split or merge does not reduce the followers' backlog, so throttling continues.
    throttle: whileServing,
    rejections: whileServing,
    polls: whileServing,
  },
  // The range and role are checked again when a read resumes, and before each batch of a scan.
  reads: {
    queue: { ...keep, opened: resumeReads, sealed: rejectReads, demoted: rejectReads },
    scans: { ...keep, sealed: rejectScans },
  },
  // Work checks the range and role when it resumes. To the replica, a waiting delivery has not arrived yet.
  loading: { loads: keep, deliveries: keep },
  // The source of a new copy may be behind the rows that were proved fresh.
  freshness: { atMs: untilEmptied, request: keep, target: keep, rejectsUntilMs: keep },
  replication: {
    // A copy needs the records that arrive while it runs. A serving primary has applied them all.
    buffer: { ...keep, opened: "reset" },
    isDraining: keep,
    stampedAtMs: keep,
    durableSeq: untilEmptied,
    blockedAtLsn: { ...untilEmptied, opened: "reset" },
    awaitsDiskSpace: keep,
    copiedChunks: untilEmptied,
    copyFailure: { ...keep, opened: "reset" },
    // Each chunk names the source's range, and the destination restarts if that changes. Chunks that were read ahead
    // must not outlive the rows, which may have been wrong.
    copySessions: untilEmptied,
    loopLag: keep,
  },
  // A partially copied replica fetches its missing rows in any role.
  pulls: {
    runs: untilEmptied,
    failingSinceMs: untilEmptied,
    rows: untilEmptied,
    bytes: untilEmptied,
    startedAtMs: untilEmptied,
    slices: keep,
    wanted: keep,
    pace: keep,
    turn: keep,
    why: keep,
    backgroundArmed: keep,
    retryArmed: keep,
  },
  // Watchers follow the log, which contains the splits and merges.
  feed: { recent: untilEmptied, watchedAtMs: keep, watchers: keep },
  checks: {
    // Digests refer to one LSN, so later range changes do not affect them.
    digest: untilEmptied,
    comparison: whenServingEnds(endComparison),
    wantVerify: whileServing,
    verified: whileServing,
    paired: keep,
    mismatchedMove: keep,
    // A repair outlasts the demotion and the copy that it causes.
    damage: keep,
    // A scrub checks the role after each read.
    scrub: keep,
    scrubbed: keep,
  },
  // `refusal` and `upperLoad` name their split, and are reported only while the ledger shows it.
  reshaping: {
    splitCount: whileServingRange,
    windowLoad: whileServingRange,
    refusal: keep,
    upperLoad: keep,
    awaited: untilEmptied,
  },
  ttl: {
    dueMs: { ...whileServing, split: restartTtlScan, merged: restartTtlScan, opened: restartTtlScan },
    cursor: whileServingRange,
    aheadMs: whileServingRange,
    found: whileServingRange,
    restUntilMs: whileServingRange,
    deleteAtMs: whileServingRange,
    wakeAtMs: whileServingRange,
    isMarked: untilEmptied,
  },
  // Every replica builds its own indexes. The cursors are part of `replica`, and a sweep covers the whole table.
  indexing: {
    isArmed: keep,
    ticket: keep,
    slices: keep,
    written: keep,
    read: { ...whileServing, emptied: "reset" },
    sweep: keep,
    rows: keep,
    // A duplicate aborts the build, even if its rows have since moved.
    duplicates: keep,
  },
  claims: {
    // A backfill records its range. It continues after a split and restarts after a merge.
    runs: whileServing,
    expired: whileServingRange,
    ticket: whenServingEnds(leaveTurn),
    asked: keep,
    isArmed: keep,
    notBeforeMs: keep,
  },
  // Followers track locks too. `reshape` loads those of a merged neighbour together with its range.
  locks: {
    entries: { ...untilEmptied, split: dropLocksOutside },
    rows: untilEmptied,
    // Another primary may write the rows meanwhile, so a reservation must not be confirmed afterwards.
    reservations: { ...whileServingRange, emptied: "reset" },
    reservationsDueMs: keep,
    picked: whileServing,
    released: untilEmptied,
    isArmed: untilEmptied,
  },
};

const shardRules: Record<Exclude<keyof ShardState, Composite>, Rule<"keep" | Handler>> = {
  writes: { ...keep, split: rejectMisplaced, opened: rejectMisplaced, sealed: rejectWrites, demoted: rejectWrites },
  recount: {
    ...whenServingEnds(stopRecount),
    split: recountIfSuspect,
    merged: recountIfSuspect,
    opened: recountIfSuspect,
  },
  // The recent request ids are stored, so a split or merge updates them in the commit that applies its record.
  window: { ...keep, emptied: clearWindow },
  wiring: { ...keep, opened: resetQuotaUsage },
  // Changes of these three are what causes a transition.
  replica: keep,
  assignment: keep,
  mode: keep,
  // The promise not to serve older epochs holds whatever happens to the replica (I7).
  promisedEpoch: keep,
  seenEpoch: keep,
  config: keep,
  log: keep,
  tickets: keep,
  appender: keep,
  logReader: keep,
  stepAtMs: keep,
  stepping: keep,
  expiryArmed: keep,
  postponed: keep,
  deferred: keep,
};

/** Runs all handlers in table order, then resets fields. Handlers therefore see the old values. */
export function transition(state: ShardState, event: Transition): Effects {
  const effects = [...Object.values(componentRules), shardRules]
    .flatMap((rules) => Object.values<Rule>(rules))
    .flatMap(({ [event]: action }) => (typeof action === "function" ? (action(state) ?? none) : none));
  const initial = createComponents(state.config.copyBounds);
  for (const name of keysOf(componentRules)) resetFields(state, initial, name, event);
  return effects;
}

function resetFields<Name extends Composite>(
  current: Components,
  initial: Components,
  name: Name,
  event: Transition,
): void {
  const rules: Record<keyof Components[Name], Rule> = componentRules[name];
  for (const field of keysOf(rules)) if (rules[field][event] === "reset") current[name][field] = initial[name][field];
}

function keysOf<Table extends object>(table: Table): (keyof Table)[] {
  return Object.keys(table) as (keyof Table)[];
}

function redirection(state: ShardState): Fault {
  return state.replica.sealed ? wrongFragment(state) : notPrimary(state);
}

function rejectWrites(state: ShardState): Effects {
  return refuseAll(state, state.writes.take(), redirection(state));
}

function rejectMisplaced(state: ShardState): Effects {
  const { range } = state.replica;
  const misplaced = state.writes.takeWhere(({ op }) => op.steps.some(({ position }) => !contains(range, position)));
  return refuseAll(state, misplaced, wrongFragment(state));
}

function rejectReads(state: ShardState): Effects {
  return refuseAll(state, state.reads.queue.splice(0), redirection(state));
}

/** Scans that accept any staleness may finish. */
function rejectScans(state: ShardState): Effects {
  const { scans } = state.reads;
  return [...scans].flatMap(([id, { slot, op }]) => {
    if (op.read.level === "any") return none;
    scans.delete(id);
    return refuse(state, slot, wrongFragment(state));
  });
}

function stopRecount(state: ShardState): undefined {
  state.recount = undefined;
}

function clearWindow(state: ShardState): undefined {
  state.window = emptyWindow(state);
}

function resetQuotaUsage({ wiring, config }: ShardState): undefined {
  wiring.shared.owned.delete(config.fragment);
}
