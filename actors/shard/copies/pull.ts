// Fetches the rows that the destination of a copy-on-write move still lacks: in batches on demand, and the rest in the
// background.
// - Waiting operations stay in their bounded queues, from which each pull request is built.
// - A reply is accepted only from a source with the same history, which may be ahead of a serving primary only by the
//   record being appended.
// - An unreachable row is never reported as absent. Waiters get UNAVAILABLE after `sourceTimeoutMs` without a source.

import type { PeerRequest, PulledRows, PullRange } from "../../../src/api/protocol/peer.js";
import { limits } from "../../../src/base/config/limits.js";
import { byteText, compareBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type AskOutcome, type Effect, type Effects, none, type Ticket } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { type NodeId, subjects } from "../../../src/base/names/subjects.js";
import { chunkBytesOf, costBytes, waitMs } from "../../../src/data/fragment/copy-rate.js";
import { markKey } from "../../../src/data/fragment/layout.js";
import { intersect } from "../../../src/data/fragment/range.js";
import { isConsistent, isSparse, metadataWrite } from "../../../src/data/fragment/replica.js";
import {
  around,
  isMissing,
  mergePulled,
  missingRanges,
  nextMissing,
  type Pulled,
} from "../../../src/data/fragment/sparse.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { wake } from "../core/messages.js";
import { isStoreExhausted, publishStatus, readPeerAnswer } from "../core/shard.js";
import { maintainIndexes } from "../indexes/index.js";
import { inFlight, recentRecords } from "../log/index.js";
import { shardTuning } from "../tuning.js";
import { trackTtlAndLocks } from "../upkeep/index.js";
import { pullDigest, rangeOf } from "./pull-source.js";
import { $copies, $pulls, type PullRun, type WithCopies } from "./state.js";
import { copyFailed, spendOnRows } from "./strain.js";

const { demandBytes, retryMs, sourceTimeoutMs, followerDelayMs, demandAtOnce, scansAtOnce } = shardTuning.copyOnWrite;

/** Whether the row at `position` has yet to be fetched. */
export function lacks({ replica, wiring }: WithCopies, position: Position): boolean {
  return (
    isSparse(replica) &&
    isMissing(replica.missing, position) &&
    wiring.store.get(markKey(replica.prefix, position)) === undefined
  );
}

/** The portion of a scan before the first missing range, or undefined if that portion is empty. */
export function knownPart({ replica }: WithCopies, left: PositionRange, reverse: boolean): PositionRange | undefined {
  const gap = isSparse(replica) ? nextMissing(replica.missing, left, reverse) : undefined;
  if (gap === undefined) return left;
  if (reverse) {
    const atEnd = gap.to === undefined || (left.to !== undefined && sameBytes(gap.to, left.to));
    return atEnd ? undefined : { from: gap.to, to: left.to };
  }
  return compareBytes(gap.from, left.from) <= 0 ? undefined : { from: left.from, to: gap.from };
}

/** An operation has begun to wait for missing rows. */
export function wantRows(state: WithCopies): void {
  state[$pulls].wanted = true;
}

/** Sends on-demand pulls and schedules background pulls. Called after each step. */
export function schedulePulls(state: WithCopies): Effects {
  const { [$pulls]: pulls, replica } = state;
  if (!isSparse(replica) || !isConsistent(replica)) return [];
  const effects = armBackground(state);
  if (!pulls.wanted || pulls.retryArmed) return effects;
  pulls.wanted = false;
  return [...effects, ...pullPositions(state), ...pullForScans(state)];
}

function armBackground(state: WithCopies): Effects {
  const { [$pulls]: pulls, mode } = state;
  const runs = [...pulls.runs.values()].some(({ background }) => background);
  if (pulls.backgroundArmed || runs || mode.kind === "behind") return [];
  pulls.backgroundArmed = true;
  return [wake("pull", mode.kind === "following" ? followerDelayMs : 1)];
}

/** Pulls the first missing rows in the background. */
export function onPullTimer(state: WithCopies): Effects {
  const { [$pulls]: pulls, replica } = state;
  if (isStoreExhausted(state)) return [wake("pull", followerDelayMs)];
  pulls.backgroundArmed = false;
  const [first] = replica.missing;
  if (first === undefined || !isConsistent(replica)) return [];
  const range = { from: first.from, to: first.to ?? null, reverse: false };
  return send(state, { positions: [], range, slice: 0, background: true });
}

export function onPullRetry(state: WithCopies): Effects {
  state[$pulls].retryArmed = false;
  state[$pulls].wanted = true;
  return [];
}

function pullPositions(state: WithCopies): Effects {
  const effects: Effect[] = [];
  const asked = new Set<string>();
  let running = 0;
  for (const run of state[$pulls].runs.values()) {
    if (run.positions.length > 0) running++;
    for (const position of run.positions) asked.add(byteText(position));
  }
  for (; running < demandAtOnce; running++) {
    const positions = lackedBy(state, asked);
    if (positions.length === 0) break;
    effects.push(...send(state, { positions, range: undefined, slice: 0, background: false }));
  }
  return effects;
}

/** Positions that queued operations need and that are not in `asked`. Adds them to `asked`. */
function lackedBy(state: WithCopies, asked: Set<string>): Position[] {
  const positions: Position[] = [];
  const look = (position: Position): void => {
    if (positions.length >= limits.pullPositions || !lacks(state, position)) return;
    const name = byteText(position);
    if (asked.has(name)) return;
    asked.add(name);
    positions.push(position);
  };
  if (state.mode.kind !== "serving") return positions;
  for (const position of state.waiters.positions()) look(position);
  return positions;
}

function pullForScans(state: WithCopies): Effects {
  const { [$pulls]: pulls, waiters, replica } = state;
  const effects: Effect[] = [];
  const served = new Set([...pulls.runs.values()].map(({ slice }) => slice));
  let running = [...served].filter((id) => id !== 0).length;
  for (const { id, range: left, reverse } of waiters.scans()) {
    if (served.has(id)) continue;
    if (running >= scansAtOnce) break;
    const part = nextMissing(replica.missing, left, reverse);
    if (part === undefined) continue;
    const range = rangeFor(state, part, reverse, running);
    effects.push(...send(state, { positions: [], range, slice: id, background: false }));
    running++;
  }
  return effects;
}

/** Starts at the scan's cursor, or at the edge of the missing range if there would be too many ranges. */
function rangeFor({ replica }: WithCopies, part: PositionRange, reverse: boolean, running: number): PullRange {
  const whole = replica.missing.length + running >= missingRanges ? around(replica.missing, part) : part;
  return { from: reverse ? part.from : whole.from, to: (reverse ? whole.to : part.to) ?? null, reverse };
}

function send(state: WithCopies, what: Omit<PullRun, "source">): Effects {
  const { [$pulls]: pulls, config, replica, tickets } = state;
  const source = sourceOf(state);
  if (source === undefined) return failed(state, what.background, "no other replica is up");
  if (pulls.startedAtMs === 0) pulls.startedAtMs = state.stepAtMs;
  const ticket = tickets.asks.issue("pull");
  pulls.runs.set(ticket, { ...what, source });
  const body: PeerRequest = {
    kind: "pull",
    fragment: config.fragment,
    baseLsn: replica.baseLsn,
    positions: what.positions,
    range: what.range ?? null,
    maxBytes: what.background ? chunkBytesOf(pulls.pace) : demandBytes,
  };
  const timeoutMs = config.timing.askTimeoutMs / 2;
  return [{ kind: "ask", subject: subjects.peer(source), body, timeoutMs, ticket }];
}

function sourceOf({ assignment, [$pulls]: pulls }: WithCopies): NodeId | undefined {
  const named = (assignment.sparse?.sources ?? []).filter((node) => assignment.livePeers.includes(node));
  const sources = [...new Set([...named, ...assignment.livePeers])];
  return sources[pulls.turn % Math.max(1, sources.length)];
}

export function onPullAnswer(state: WithCopies, ticket: Ticket, outcome: AskOutcome, context: Context): Effects {
  const run = state[$pulls].runs.get(ticket);
  if (run === undefined) return none;
  state[$pulls].runs.delete(ticket);
  const answer = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (answer === undefined) return failed(state, run.background, `${run.source} does not answer`);
  if (!answer.ok) return failed(state, run.background, answer.fault.message);
  if ("fault" in answer.value) return failed(state, run.background, `${run.source}: ${answer.value.fault.message}`);
  if (!("pulled" in answer.value)) return failed(state, run.background, `${run.source} sent an unexpected reply type`);
  const { pulled } = answer.value;
  const problem = checkReply(state, run, pulled);
  if (problem !== undefined) return failed(state, run.background, `${run.source} ${problem}`);
  return merge(state, run, pulled, context);
}

function checkReply(state: WithCopies, run: PullRun, pulled: PulledRows): string | undefined {
  if (!sameBytes(pulled.digest, pullDigest(state.wiring.hash, pulled.found, pulled.rows)))
    return "sent rows with a wrong checksum";
  if (run.range !== undefined && coveredBy(run, pulled) === undefined) return "sent rows of another range";
  if (run.positions.length > 0 && pulled.found.length === 0) return "sent no rows";
  return hasOtherHistory(state, pulled) ? "has a divergent log history" : undefined;
}

function coveredBy({ range }: PullRun, { covered }: PulledRows): PositionRange | undefined {
  return range === undefined || covered === null ? undefined : intersect(rangeOf(range), rangeOf(covered));
}

/** Whether the source's log history differs from this replica's. Only recent records are cached; false if unknown. */
function hasOtherHistory(state: WithCopies, { lsn, hash }: PulledRows): boolean {
  const { replica, mode } = state;
  const flight = inFlight(state);
  if (lsn === replica.lsn) return !sameBytes(hash, replica.hash);
  if (lsn > replica.lsn) {
    if (mode.kind !== "serving") return false;
    return flight?.record.lsn !== lsn || !sameBytes(flight.record.hash, hash);
  }
  const known = recentRecords(state).find(({ record }) => record.lsn === lsn);
  return known !== undefined && !sameBytes(known.record.hash, hash);
}

function merge(state: WithCopies, run: PullRun, pulled: PulledRows, context: Context): Effects {
  const { replica, wiring, [$pulls]: pulls, config } = state;
  const single = pulled.found.map(([position, value]): Pulled => [position, value ?? undefined]);
  const covered = coveredBy(run, pulled);
  const merged = mergePulled(
    replica.prefix,
    replica.missing,
    covered === undefined ? { single, rows: [] } : { single, rows: pulled.rows, covered },
    (position) => wiring.store.get(markKey(replica.prefix, position)) !== undefined,
  );
  replica.missing = merged.missing;
  replica.wholeLsn = Math.max(replica.wholeLsn, pulled.lsn);
  pulls.rows += merged.rows;
  pulls.bytes += merged.bytes;
  pulls.failingSinceMs = undefined;
  if (run.background) state[$copies].copiedChunks++;
  if (run.background || !isSparse(replica)) state[$copies].copyFailure = undefined;
  if (!isSparse(replica)) pulls.runs.clear();
  publishStatus(state);
  const derived = [
    ...trackTtlAndLocks(state, merged.writes),
    ...maintainIndexes(state, merged.writes, () => undefined),
  ];
  const writes = [...merged.writes, metadataWrite(replica), ...derived];
  const commit: Effect = { kind: "commit", writes, clears: merged.clears };
  // Waiters are retried in the next step, when the commit is visible.
  const tell: Effect = { kind: "tell", to: config.self, message: { kind: "pulled" } };
  return [commit, ...(run.background ? scheduleNextPull(state, pulled, context) : []), tell];
}

/** Schedules the next background pull within the rate limit. */
function scheduleNextPull(state: WithCopies, { rows, lateMs }: PulledRows, { wallMs }: Context): Effects {
  const { [$pulls]: pulls, replica, stepAtMs, assignment } = state;
  if (!isSparse(replica)) return [];
  const { pace } = pulls;
  const deadlineMs = assignment.copyDeadlineMs ?? 0;
  const leftS = Math.max(0.1, (deadlineMs - wallMs) / 1000);
  pace.neededBytesPerS = deadlineMs === 0 ? 0 : Math.max(0, replica.bytes - pulls.bytes) / leftS;
  const bytes = rows.reduce((sum, [position, value]) => sum + position.length + value.length, 0);
  spendOnRows(state, pace, costBytes(bytes, rows.length), lateMs);
  pulls.backgroundArmed = true;
  return [wake("pull", Math.max(1, Math.ceil(waitMs(pace, stepAtMs))))];
}

/** Switches to the next source, and rejects waiters after the timeout. */
function failed(state: WithCopies, background: boolean, why: string): Effects {
  const { [$pulls]: pulls, stepAtMs } = state;
  pulls.turn++;
  pulls.why = why;
  pulls.failingSinceMs ??= stepAtMs;
  const effects: Effect[] = [];
  if (background) {
    pulls.backgroundArmed = true;
    effects.push(wake("pull", retryMs * 4), ...copyFailed(state, why));
  }
  if (stepAtMs - pulls.failingSinceMs >= sourceTimeoutMs) return [...effects, ...refuseWaiting(state)];
  if (pulls.retryArmed) return effects;
  pulls.retryArmed = true;
  return [...effects, wake("pullRetry", retryMs)];
}

function refuseWaiting(state: WithCopies): Effects {
  return state.mode.kind === "serving" ? state.waiters.reject(notHere(state)) : none;
}

function notHere({ config, [$pulls]: pulls }: WithCopies): Fault {
  const note = `fragment ${config.fragment} is moving to ${config.node}, and the row could not be fetched from a complete replica (${pulls.why}); try again`;
  return fault("UNAVAILABLE", note);
}
