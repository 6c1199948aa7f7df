// The transitions from winning the lease to leading, and back to standby.
// - A term begins with `leaderElected`, appended after reading the ledger to its end. It fences out older leaders (I8).
// - If the ledger lost records that this member has seen, a snapshot is written and the sequence skips past every
//   number used so far.
// - Storing that snapshot commits the repair. No member acts on the new view before, and a successor completes the
//   repair after. Otherwise a member would ignore a successor's records, and undo them when it is next elected.

import type { AdminAnswer } from "../../src/api/protocol/admin.js";
import { limits } from "../../src/base/config/limits.js";
import { minClusterVersion, protocolVersion } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects, ReplyTo, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { invariant } from "../../src/base/kernel/invariant.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { pointOf } from "../../src/control/ledger/history.js";
import { encodeLedgerRecord } from "../../src/control/ledger/record.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { leap } from "./recovery/rebuild.js";
import type { LeaderState, Leadership } from "./state.js";
import { tickTimer } from "./tick.js";
import { leaderTuning, leaseTuning } from "./tuning.js";

type Entering = Extract<Leadership, { kind: "entering" }>;

export function enter(state: LeaderState, context: Context, replacement?: ClusterView): Effects {
  const leadership: Entering = {
    kind: "entering",
    step: "looking",
    ticket: 0,
    sinceMs: context.nowMs,
    lastSeq: -1,
    seenSeq: 0,
    replacement,
    isRepaired: false,
    hasReloaded: false,
  };
  state.leadership = leadership;
  state.dirty = false;
  state.recovery.restart();
  return look(state, leadership);
}

/** Reads where the ledger ends: the stream's last sequence, then the subject's last record. */
function look(state: LeaderState, leadership: Entering): Effects {
  leadership.step = "looking";
  leadership.lastSeq = -1;
  leadership.seenSeq = state.tail.view.seq;
  leadership.ticket = state.tickets.next();
  return [
    { kind: "readStream", stream: streams.ledger(state.config.partition), ticket: leadership.ticket },
    { kind: "wake", name: "office", afterMs: state.config.timing.askTimeoutMs },
  ];
}

const retrySoon: Effects = [{ kind: "wake", name: "office", afterMs: leaderTuning.electionRetryMs }];

/** Returns undefined for messages that are not part of taking leadership. */
export function onEntering(
  state: LeaderState,
  leadership: Entering,
  message: WorldMessage,
  context: Context,
): Effects | undefined {
  if (message.kind === "woke" && message.name === "office")
    return leadership.step === "looking" ? look(state, leadership) : none;
  if (message.kind === "streamRead" && message.ticket === leadership.ticket) {
    if (message.outcome.kind !== "state") return retrySoon;
    leadership.lastSeq = message.outcome.state.lastSeq;
    leadership.ticket = state.tickets.next();
    const { partition } = state.config;
    const log = { stream: streams.ledger(partition), subject: subjects.ledger(partition) };
    return [{ kind: "readLog", log, at: "last", seq: 0, ticket: leadership.ticket }];
  }
  if (message.kind === "logRead" && message.ticket === leadership.ticket && leadership.lastSeq >= 0) {
    const { outcome } = message;
    if (outcome.kind === "gone" || outcome.kind === "unknown") return retrySoon;
    state.fenceSeq = outcome.kind === "record" ? outcome.record.seq : 0;
    return onEndKnown(state, leadership, Math.max(leadership.lastSeq, state.fenceSeq), context);
  }
  return undefined;
}

function onEndKnown(state: LeaderState, leadership: Entering, lastSeq: number, context: Context): Effects {
  const { tail } = state;
  const { replacement } = leadership;
  if (replacement !== undefined && replacement.seq > Math.max(lastSeq, tail.view.seq))
    return replaceLedger(state, leadership, replacement);
  if (lastSeq === tail.view.seq) return awaitSnapshot(state, leadership) ?? elect(state, leadership, context);
  if (lastSeq < leadership.seenSeq) return repair(state, leadership, context);
  // A predecessor's last append may have been stored since the end was read.
  if (lastSeq < tail.view.seq) return retrySoon;
  // The view is behind. If a gap persists, its records are lost.
  if (tail.gapBefore === 0) leadership.sinceMs = context.nowMs;
  if (tail.gapBefore === 0 || context.nowMs - leadership.sinceMs < leaderTuning.gapTimeoutMs)
    return [...tail.expect(lastSeq, context.nowMs), ...retrySoon];
  // With histories or without any view, the later records are skipped too.
  // Nodes that have read them then dispute the ledger.
  const skipsAll = tail.view.histories.length > 0 || tail.view.seq === 0;
  const [from, to] = [tail.view.seq + 1, skipsAll ? lastSeq : tail.gapBefore - 1];
  noteLoss(state, context, `records ${from} to ${to} of the cluster's ledger cannot be read and were skipped`);
  leadership.sinceMs = context.nowMs;
  if (skipsAll) return replaceLedger(state, leadership, leap(tail.view, lastSeq, state.hash));
  return [...tail.skipTo({ ...tail.view, seq: Math.max(from, to) }), ...retrySoon];
}

/** A predecessor that held the lease but appended nothing may have stored the snapshot of a repair. */
function awaitSnapshot({ lease, tail }: LeaderState, leadership: Entering): Effects | undefined {
  if (lease.term <= tail.view.term + 1 || leadership.isRepaired) return undefined;
  if (leadership.hasReloaded) return tail.isFollowing ? undefined : retrySoon;
  leadership.hasReloaded = true;
  return [...tail.reload(), ...retrySoon];
}

function repair(state: LeaderState, leadership: Entering, context: Context): Effects {
  const { view } = state.tail;
  if (state.snapshots.busy) return retrySoon;
  // The snapshot is stored, but the trim that advances the stream's sequence is pending or was lost.
  if (leadership.isRepaired) return [trimToView(state), ...retrySoon];
  if (view.recoveredSeq !== view.seq)
    noteLoss(
      state,
      context,
      `the cluster's ledger was truncated; recovered from this leader's view at record ${view.seq}`,
    );
  return replaceLedger(state, leadership, leap(view, view.seq, state.hash));
}

function replaceLedger({ snapshots }: LeaderState, leadership: Entering, view: ClusterView): Effects {
  leadership.step = "snapshot";
  leadership.replacement = view;
  return [...snapshots.abandon(), ...snapshots.write(view)];
}

/** Begins a new term with a recovered view. The ledger ends before that view, so it is repaired like a truncated one. */
export function resumeFrom(state: LeaderState, view: ClusterView, context: Context): Effects {
  const left = leave(state, fault("NOT_LEADER", "the ledger is being recovered; try again"));
  const running = state.recovery.status(context.nowMs).nodes.filter(({ isRunning }) => isRunning);
  state.sessions.begin(context.nowMs);
  for (const { node, state: disk } of running)
    if (disk === "complete" || disk === "incomplete") state.sessions.expect(node, context.nowMs + leaseTuning.rejoinMs);
  const fields = { partition: view.partition, seq: view.seq };
  return [...left, { kind: "log", level: "warn", event: "ledgerRecovered", fields }, ...enter(state, context, view)];
}

/** Handles the outcome of the snapshot that repairs the ledger. */
export function onRepaired(state: LeaderState, leadership: Entering, written: boolean): Effects {
  if (leadership.step !== "snapshot") return none;
  leadership.step = "looking";
  leadership.isRepaired = written;
  if (!written) return retrySoon;
  const { replacement } = leadership;
  invariant(replacement !== undefined && replacement.seq === state.snapshots.seq, "a repaired view is stored first");
  // The tail may have found the snapshot already.
  const skipped = replacement.seq > state.tail.view.seq ? state.tail.skipTo(replacement) : none;
  return [...skipped, trimToView(state), ...retrySoon];
}

/** A purge beyond the end of a stream advances its next sequence. */
function trimToView({ config, tail }: LeaderState): Effect {
  return { kind: "trimStream", stream: streams.ledger(config.partition), belowSeq: tail.view.seq + 1 };
}

function noteLoss(state: LeaderState, { wallMs }: Context, note: string): void {
  state.incidents.push({
    atMs: wallMs,
    node: state.config.member,
    what: "logRegressed",
    outcome: "noticed",
    fragments: [],
    note,
  });
}

function elect(state: LeaderState, leadership: Entering, context: Context): Effects {
  leadership.step = "electing";
  const { config, tail } = state;
  state.term = Math.max(state.lease.term, tail.view.term + 1);
  const elected = { kind: "leaderElected", term: state.term, member: config.member, protocolVersion } as const;
  // Histories begin with the raise. Until then, the ledger stays usable by the release that wrote it.
  const events: LedgerEvent[] = [
    tail.view.histories.length === 0 ? elected : { ...elected, history: newHistoryId(context) },
  ];
  if (tail.view.logGroups === 0) {
    const { logGroups, partitions } = config;
    const created = { kind: "clusterCreated", logGroups, partitions, createdMs: context.wallMs } as const;
    events.push(
      { ...created, latencyObjectiveMs: limits.defaultLatencyObjectiveMs },
      versionRaised(config.holdVersion === true ? minClusterVersion : protocolVersion, context),
    );
  }
  return submit(state, events, []);
}

export function versionRaised(version: number, context: Context): LedgerEvent {
  return { kind: "clusterVersionRaised", version, history: newHistoryId(context) };
}

function newHistoryId({ random }: Context): string {
  return random.hex(6);
}

export interface HeldReply {
  readonly to: ReplyTo;
  readonly body: AdminAnswer;
}

/** Appends a record. The replies are held until it is stored (I1). */
export function submit(state: LeaderState, events: readonly LedgerEvent[], replies: readonly HeldReply[]): Effects {
  invariant(state.flight === undefined, "one ledger record is in flight at a time");
  invariant(state.leadership.kind !== "standby", "a standby does not append to the ledger");
  const nonce = `${state.nonce}-${state.tickets.next()}`;
  const record = {
    term: state.term,
    member: state.config.member,
    nonce,
    follows: pointOf(state.tail.view).history,
    events,
  };
  const ticket = state.tickets.next();
  const held: Effects = replies.map(({ to, body }) => ({ kind: "reply", to, body, after: ticket }));
  const declaredDown = new Set(events.flatMap((event) => (event.kind === "nodeDown" ? [event.node] : [])));
  state.flight = { record, ticket, declaredDown };
  return [...held, ...state.appender.submit(encodeLedgerRecord(record), state.fenceSeq)];
}

/** Steps down and fails all pending commands. */
export function leave(state: LeaderState, why: Fault): Effects {
  const effects: Effect[] = [
    ...state.appender.abandon(),
    ...state.snapshots.abandon(),
    ...state.upgrade.restart(false),
  ];
  if (state.flight !== undefined) effects.push({ kind: "settle", ticket: state.flight.ticket, fault: why });
  const notLeader = fault("NOT_LEADER", "this process is no longer the leader; try again");
  for (const { from } of state.commands) effects.push({ kind: "reply", to: from, body: { fault: notLeader } });
  if (state.leadership.kind !== "standby")
    effects.push({ kind: "log", level: "info", event: "leaderLeft", fields: { term: state.term, why: why.message } });
  state.commands.length = 0;
  state.flight = undefined;
  state.leadership = { kind: "standby" };
  effects.push({ kind: "unwake", name: "office" }, { kind: "unwake", name: tickTimer });
  return effects;
}
