// Compares all replicas of a fragment by digest, on the primary, and starts repairs.
// - Each replica computes its digests from its own store, at the same LSN.
// - Repair needs a majority of all replicas, not just of those that replied. Otherwise only an incident is raised.
// - An outvoted replica is copied again. An outvoted primary first loses its role to a member of the majority.
// - Replicas that time out are left out of the result.
// - A move compares only its source and destination (see `digest.ts`), unless they have differed.

import type { Verified } from "../../../src/api/protocol/fields.js";
import type { Damage, DigestAnswer, PeerRequest } from "../../../src/api/protocol/peer.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { AskOutcome, Effect, Effects, Ticket } from "../../../src/base/kernel/effect.js";
import { type NodeId, subjects } from "../../../src/base/names/subjects.js";
import { maxDifferences, narrow, startSearch } from "../../../src/data/fragment/digest.js";
import type { FragmentRecord } from "../../../src/data/fragment/record.js";
import { isCompleteReplica } from "../../../src/data/fragment/replica.js";
import { boundText } from "../../../src/data/table/key.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { type Assignment, cancel, type ShardReport, wake } from "../core/messages.js";
import { incident, isPrimary, publishStatus, readPeerAnswer } from "../core/shard.js";
import { inFlight, submitMark, throttleOf } from "../log/index.js";
import { shardTuning } from "../tuning.js";
import { digestTimeoutMs, isQuickComparison } from "./digest.js";
import { $checks, type Comparison, type DigestSearch, type PeerDigest, type WithChecks } from "./state.js";

const { firstTickMs, maxTickMs, baseTimeoutMs, slowPeerTimeoutMs } = shardTuning.comparisons;

/** Requests a comparison unless one is running. */
export function wantComparison(state: WithChecks): Effects {
  if (state.mode.kind !== "serving") return [done(state)];
  if (state[$checks].comparison === undefined) state[$checks].wantVerify = true;
  return [];
}

/** Logs a replica comparison ahead of queued writes, because constant load would otherwise starve it. */
export function submitComparison(state: WithChecks, epoch: number, context: Context): Effects {
  state[$checks].wantVerify = false;
  return submitMark(
    state,
    "verify",
    epoch,
    state.replica.seq,
    context,
    isQuickComparison(state) ? { isQuick: true } : {},
  );
}

/** The `verify` record was not stored. The node is waiting for this comparison, so it must be retried or aborted. */
export function retryComparison(state: WithChecks): void {
  if (state.mode.kind === "serving") state[$checks].wantVerify = true;
}

/** Drops a waiting request when its move advances. It would otherwise make all replicas read their rows. */
export function dropPairedRequest(state: WithChecks, next: Assignment): Effects {
  if (!state[$checks].wantVerify || state.assignment.pair === undefined || next.pair !== undefined) return [];
  state[$checks].wantVerify = false;
  return [done(state)];
}

/** Starts comparing replicas, once the primary has stored and applied its `verify` record. */
export function startComparison(state: WithChecks, { lsn, isQuick }: FragmentRecord): Effects {
  const peers = new Map<NodeId, PeerDigest>();
  const pair = state[$checks].paired?.lsn === lsn ? state.assignment.pair?.nodes : undefined;
  // The move has ended meanwhile. A vote needs scans, because a maintained digest may be wrong while its rows are not.
  if (isQuick && pair === undefined) return giveUp(state);
  for (const peer of state.assignment.livePeers)
    if (pair?.includes(peer) !== false) peers.set(peer, { ticket: 0, answer: undefined, done: false });
  const sinceMs = state.stepAtMs;
  state[$checks].comparison = { lsn, sinceMs, peers, pair, ticks: 0, search: undefined, damages: new Map() };
  return [tick(state[$checks].comparison)];
}

/** Aborts the comparison when the primary stops serving. */
export function endComparison(state: WithChecks): Effects {
  const isBeingLogged = inFlight(state)?.record.kind === "verify";
  const isAwaited = state[$checks].comparison !== undefined || state[$checks].wantVerify || isBeingLogged;
  state[$checks].comparison = undefined;
  // The node waits for `verifyDone` before it compares the next fragment.
  return isAwaited ? [cancel("comparison"), done(state)] : [];
}

function tick(run: Comparison): Effect {
  run.ticks++;
  return wake("comparison", Math.min(maxTickMs, firstTickMs * 2 ** run.ticks));
}

export function onOwnDigest(state: WithChecks): Effects {
  const run = state[$checks].comparison;
  if (run === undefined) return [];
  return state[$checks].digest?.lsn === run.lsn ? [...askPeers(state, run), ...evaluate(state, run)] : giveUp(state);
}

export function onComparisonTimer(state: WithChecks): Effects {
  const run = state[$checks].comparison;
  if (run === undefined) return [];
  const late =
    state.stepAtMs - run.sinceMs >
    baseTimeoutMs + (mayBeComputing(state, run) ? digestTimeoutMs(state.replica.bytes) : 0);
  if (run.pair?.includes(state.config.node) === false)
    return late ? giveUp(state) : [tick(run), ...askPeers(state, run), ...evaluate(state, run)];
  if (state[$checks].digest?.lsn !== run.lsn || (late && state[$checks].digest.tree === undefined))
    return giveUp(state);
  if (state[$checks].digest.tree === undefined) return [tick(run)];
  if (late && !awaitsSlowPeer(state, run)) return onLate(state, run);
  const { search } = run;
  const again = search === undefined ? askPeers(state, run) : search.ticket === 0 ? askParts(state, run, search) : [];
  return [tick(run), ...again];
}

/** False if the comparison waits only for nodes that are down. */
function mayBeComputing({ [$checks]: checks, assignment }: WithChecks, { peers, search }: Comparison): boolean {
  if (search !== undefined || (checks.digest !== undefined && checks.digest.tree === undefined)) return true;
  return assignment.livePeers.some((node) => peers.get(node)?.done === false);
}

function awaitsSlowPeer(state: WithChecks, { peers, sinceMs }: Comparison): boolean {
  const { stepAtMs } = state;
  if (stepAtMs - sinceMs > slowPeerTimeoutMs) return false;
  return [...peers].some(([node, peer]) => !peer.done && throttleOf(state).isAdvancing(node, stepAtMs));
}

function onLate(state: WithChecks, run: Comparison): Effects {
  for (const peer of run.peers.values()) peer.done = true;
  if (run.search !== undefined) {
    run.damages.set(run.search.odd, everything("at unknown keys (the search timed out)"));
    run.search = undefined;
  }
  return [tick(run), ...evaluate(state, run)];
}

/** Abandons the comparison without a result. */
function giveUp(state: WithChecks): Effects {
  state[$checks].comparison = undefined;
  return [cancel("comparison"), done(state)];
}

function done(state: WithChecks): Effect {
  const message: ShardReport = { kind: "verifyDone", fragment: state.config.fragment };
  return { kind: "tell", to: state.config.parent, message };
}

// Requesting digests from the peers.

function askPeers(state: WithChecks, run: Comparison): Effects {
  const effects: Effect[] = [];
  for (const [node, peer] of run.peers) {
    if (peer.done || peer.ticket !== 0) continue;
    const { ticket, effect } = ask(state, run, node, whole);
    peer.ticket = ticket;
    effects.push(effect);
  }
  return effects;
}

const whole: PositionRange = { from: emptyBytes, to: undefined };

function ask(
  state: WithChecks,
  { lsn }: Comparison,
  node: NodeId,
  { from, to }: PositionRange,
): { readonly ticket: Ticket; readonly effect: Effect } {
  const ticket = state.tickets.asks.issue("digest");
  const body: PeerRequest = { kind: "digest", fragment: state.config.fragment, lsn, from, to: to ?? null };
  const timeoutMs = state.config.timing.askTimeoutMs;
  return { ticket, effect: { kind: "ask", subject: subjects.peer(node), body, timeoutMs, ticket } };
}

export function isOfComparison({ peers, search }: Comparison, ticket: Ticket): boolean {
  return search?.ticket === ticket || [...peers.values()].some((peer) => peer.ticket === ticket);
}

/** Peers that timed out or are not ready are retried at the next tick. */
export function onComparisonAnswer(state: WithChecks, run: Comparison, ticket: Ticket, outcome: AskOutcome): Effects {
  const answer = digestIn(state, run, outcome);
  if (run.search?.ticket === ticket) return onParts(state, run, run.search, answer);
  for (const peer of run.peers.values()) {
    if (peer.ticket !== ticket) continue;
    peer.ticket = 0;
    if (answer === undefined || answer.state === "pending") continue;
    peer.done = true;
    peer.answer = answer.state === "ready" ? answer : undefined;
  }
  return evaluate(state, run);
}

function digestIn(state: WithChecks, { lsn }: Comparison, outcome: AskOutcome): DigestAnswer | undefined {
  const decoded = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (decoded === undefined || !decoded.ok || !("digest" in decoded.value)) return undefined;
  return decoded.value.digest.lsn === lsn ? decoded.value.digest : undefined;
}

// Evaluating the digests.

interface Vote {
  /** The majority or, if there is none, the replicas that match the primary. */
  readonly agree: readonly NodeId[];
  readonly odd: readonly NodeId[];
  readonly majority: boolean;
}

/** Once all replies are in, finds the majority and locates the differences. */
function evaluate(state: WithChecks, run: Comparison): Effects {
  if (run.pair !== undefined) return evaluatePair(state, run, run.pair);
  const tree = state[$checks].digest?.tree;
  if (tree === undefined || run.search !== undefined || [...run.peers.values()].some((peer) => !peer.done)) return [];
  const vote = voteOf(state, run, tree.root);
  const own = state.config.node;
  const unknown = vote.odd.find((node) => !run.damages.has(node));
  if (unknown === undefined) return finish(state, run, vote);
  // One side of a search is always the primary. If it is outvoted, the other is a member of the majority.
  if (vote.agree.includes(own)) return searchDifferences(state, run, unknown, unknown);
  const [reference] = vote.agree;
  if (!run.damages.has(own) && reference !== undefined) return searchDifferences(state, run, own, reference);
  run.damages.set(unknown, everything("at unknown keys (not searched, because the primary differs too)"));
  return evaluate(state, run);
}

/**
 * Compares the source and destination of a move. If they differ, no result is reported, because two replicas cannot show
 * which is wrong. The leader then requests another comparison, in which all replicas scan their rows.
 */
function evaluatePair(state: WithChecks, run: Comparison, pair: readonly NodeId[]): Effects {
  const own = state.config.node;
  const tree = state[$checks].digest?.tree;
  if ((pair.includes(own) && tree === undefined) || [...run.peers.values()].some((peer) => !peer.done)) return [];
  const [first, second] = pair.map((node) => (node === own ? tree : run.peers.get(node)?.answer)?.root);
  if (first === undefined || second === undefined) return giveUp(state);
  if (first === second) return finish(state, run, { agree: pair, odd: [], majority: false });
  state[$checks].mismatchedMove = state[$checks].paired?.move;
  return giveUp(state);
}

function voteOf(state: WithChecks, run: Comparison, ownRoot: string): Vote {
  const own = state.config.node;
  const groups = new Map<string, NodeId[]>([[ownRoot, [own]]]);
  for (const [node, { answer }] of run.peers) {
    if (answer === undefined) continue;
    const group = groups.get(answer.root);
    if (group === undefined) groups.set(answer.root, [node]);
    else group.push(node);
  }
  const copies = state.assignment.peers.length + 1;
  const majority = [...groups.values()].find((group) => group.length * 2 > copies);
  const agree = majority ?? groups.get(ownRoot) ?? [own];
  const odd = [...groups.values()].flat().filter((node) => !agree.includes(node));
  return { agree, odd, majority: majority !== undefined };
}

/** Starts from the digests that `peer` has already sent. */
function searchDifferences(state: WithChecks, run: Comparison, odd: NodeId, peer: NodeId): Effects {
  const search: DigestSearch = { odd, peer, ranges: startSearch(whole), ticket: 0 };
  run.search = search;
  return onParts(state, run, search, run.peers.get(peer)?.answer);
}

function askParts(state: WithChecks, run: Comparison, search: DigestSearch): Effects {
  const { next } = search.ranges;
  if (next === undefined) return [];
  const { ticket, effect } = ask(state, run, search.peer, next);
  search.ticket = ticket;
  return [effect];
}

function onParts(state: WithChecks, run: Comparison, search: DigestSearch, answer: DigestAnswer | undefined): Effects {
  const tree = state[$checks].digest?.tree;
  search.ticket = 0;
  if (tree === undefined) return giveUp(state);
  if (answer === undefined || answer.state !== "ready") return [];
  narrow(search.ranges, tree, answer.parts, state.wiring.hash);
  if (search.ranges.next !== undefined) return askParts(state, run, search);
  const sameRest = answer.window === tree.window && answer.counts === tree.counts;
  run.damages.set(search.odd, damageOf(state, search.ranges.found, sameRest));
  run.search = undefined;
  return evaluate(state, run);
}

function damageOf(state: WithChecks, found: readonly PositionRange[], sameRest: boolean): Damage {
  const [first] = found;
  const last = found.at(-1);
  if (first === undefined || last === undefined) return everything("in its row counts or stored request ids");
  const { table } = state.config;
  const where = `between the keys ${boundText(table, first.from)} and ${boundText(table, last.to)}`;
  if (!sameRest || found.length >= maxDifferences) return everything(where);
  return { ranges: found.map(({ from, to }) => ({ from, to: to ?? null })), whole: false, where };
}

function everything(where: string): Damage {
  return { ranges: [], whole: true, where };
}

// Reporting and repair.

function finish(state: WithChecks, run: Comparison, vote: Vote): Effects {
  const { lsn, damages } = run;
  const { agree, odd, majority } = vote;
  const own = state.config.node;
  state[$checks].comparison = undefined;
  state[$checks].verified = {
    lsn,
    agree,
    differ: odd.map((node) => ({ node, ...keySpanOf(state, damages.get(node)) })),
  };
  publishStatus(state);
  const effects: Effect[] = [cancel("comparison"), done(state)];
  for (const node of odd) {
    const damage = damages.get(node) ?? everything("somewhere");
    reportDivergence(state, lsn, node, vote, damage);
    if (!majority) continue;
    if (node === own) state[$checks].damage = { ...damage, begun: false };
    else if (agree.includes(own)) effects.push(repair(state, lsn, node, damage));
  }
  return effects;
}

function reportDivergence(
  state: WithChecks,
  lsn: number,
  node: NodeId,
  { agree, majority }: Vote,
  { where }: Damage,
): void {
  const found = `the replicas on ${node} and ${agree.join(", ")} differ at LSN ${lsn} ${where}`;
  if (majority)
    incident(state, "replicaDiverged", "noticed", `${found}; the replica on ${node} will be copied again`, node);
  else
    incident(
      state,
      "replicaDiverged",
      "refused",
      `${found}, and there is no majority, so nothing was repaired; compare them and wipe the incorrect one`,
      node,
    );
}

function keySpanOf(state: WithChecks, damage: Damage | undefined): Pick<Verified["differ"][number], "from" | "to"> {
  const first = damage?.ranges[0];
  const last = damage?.ranges.at(-1);
  const { table } = state.config;
  if (first === undefined || last === undefined) return { from: damage?.where ?? "", to: "" };
  return { from: boundText(table, first.from), to: boundText(table, last.to ?? undefined) };
}

function repair(state: WithChecks, lsn: number, node: NodeId, damage: Damage): Effect {
  const body: PeerRequest = { kind: "mend", fragment: state.config.fragment, lsn, damage };
  const timeoutMs = state.config.timing.askTimeoutMs;
  return { kind: "ask", subject: subjects.peer(node), body, timeoutMs, ticket: state.tickets.next() };
}

/**
 * Returns true if this follower must be replaced by a copy. The request must refer to its latest digests. Until the copy
 * ends, the replica cannot serve reads, be a source or be primary.
 */
export function acceptRepair(state: WithChecks, { lsn, damage }: Extract<PeerRequest, { kind: "mend" }>): boolean {
  const { [$checks]: checks, replica } = state;
  if (isPrimary(state) || checks.damage !== undefined || checks.digest?.lsn !== lsn || !isCompleteReplica(replica))
    return false;
  checks.damage = { ...damage, begun: false };
  return true;
}

/** Reports a finished repair. Called after each step. */
export function reportRepair(state: WithChecks): void {
  const { replica, config } = state;
  const { damage } = state[$checks];
  if (damage === undefined) return;
  if (replica.copying) damage.begun = true;
  if (!damage.begun || !isCompleteReplica(replica)) return;
  state[$checks].damage = undefined;
  incident(
    state,
    "replicaRepaired",
    "healed",
    `the replica on ${config.node} was repaired from the majority (it differed ${damage.where})`,
  );
}
