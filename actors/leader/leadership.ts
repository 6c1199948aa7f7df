// The transitions from winning the lease to leading, and back to standby.
// - A term begins with `leaderElected`, appended after reading the ledger to its end. It fences out older leaders (I8).
// - If the ledger lost records that this member has seen, a snapshot is written and the sequence skips past every
//   number used so far.

import { protocolVersion, supports } from "../../src/config/versions.js";
import type { Context } from "../../src/kernel/context.js";
import type { Effect, Effects, ReplyTo, WorldMessage } from "../../src/kernel/effect.js";
import { none } from "../../src/kernel/effect.js";
import { type Fault, fault } from "../../src/kernel/fault.js";
import type { LedgerEvent } from "../../src/ledger/event.js";
import { encodeLedgerRecord } from "../../src/ledger/record.js";
import { streams, subjects } from "../../src/names/subjects.js";
import type { AdminAnswer } from "../../src/protocol/admin.js";
import type { LeaderState, Leadership } from "./state.js";
import { tickTimer } from "./tick.js";

/** Sequence numbers to skip after the ledger lost records: far more than any member can be ahead of this one. */
const leap = 1000;
const retryMs = 100;
/** How long a gap in the ledger is attributed to slow delivery. */
const gapTimeoutMs = 3000;

type Entering = Extract<Leadership, { kind: "entering" }>;

export function enter(state: LeaderState, context: Context): Effects {
  const leadership: Entering = {
    kind: "entering",
    step: "looking",
    ticket: 0,
    sinceMs: context.nowMs,
    lastSeq: -1,
    isRepaired: false,
  };
  state.leadership = leadership;
  state.dirty = false;
  return look(state, leadership);
}

/** Reads where the ledger ends: the stream's last sequence, then the subject's last record. */
function look(state: LeaderState, leadership: Entering): Effects {
  leadership.step = "looking";
  leadership.lastSeq = -1;
  leadership.ticket = state.tickets.next();
  return [
    { kind: "readStream", stream: streams.ledger(state.config.partition), ticket: leadership.ticket },
    { kind: "wake", name: "office", afterMs: state.config.timing.askTimeoutMs },
  ];
}

const retrySoon: Effects = [{ kind: "wake", name: "office", afterMs: retryMs }];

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
  if (lastSeq === tail.view.seq) return elect(state, leadership, context);
  if (lastSeq < tail.view.seq) return repair(state, leadership, context);
  // The view is behind. If a gap persists, its records are lost.
  if (tail.gapBefore === 0) leadership.sinceMs = context.nowMs;
  if (tail.gapBefore === 0 || context.nowMs - leadership.sinceMs < gapTimeoutMs)
    return [...tail.expect(lastSeq, context.nowMs), ...retrySoon];
  const from = tail.view.seq + 1;
  const to = tail.gapBefore - 1;
  noteLoss(state, context, `records ${from} to ${to} of the cluster's ledger cannot be read and were skipped`);
  leadership.sinceMs = context.nowMs;
  return [...tail.skipTo(to), ...retrySoon];
}

function repair(state: LeaderState, leadership: Entering, context: Context): Effects {
  const { tail, snapshots } = state;
  if (snapshots.busy) return retrySoon;
  // The snapshot is stored, but the trim that advances the stream's sequence is pending or was lost.
  if (leadership.isRepaired) return [trimToView(state), ...retrySoon];
  leadership.step = "snapshot";
  noteLoss(
    state,
    context,
    `the cluster's ledger was truncated; recovered from this leader's view at record ${tail.view.seq}`,
  );
  return [...tail.skipTo(tail.view.seq + leap), ...state.snapshots.write(tail.view)];
}

/** Handles the outcome of the snapshot that repairs the ledger. */
export function onRepaired(state: LeaderState, leadership: Entering, written: boolean): Effects {
  if (leadership.step !== "snapshot") return none;
  leadership.step = "looking";
  leadership.isRepaired = written;
  return [...(written ? [trimToView(state)] : none), ...retrySoon];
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
  const events: LedgerEvent[] = [
    supports(tail.view, "histories") ? { ...elected, history: newHistoryId(context) } : elected,
  ];
  if (tail.view.logGroups === 0) {
    const { logGroups, partitions } = config;
    events.push({ kind: "clusterCreated", logGroups, partitions, createdMs: context.wallMs });
    if (config.holdVersion !== true) events.push(versionRaised(context));
  }
  return submit(state, events, []);
}

export function versionRaised(context: Context): LedgerEvent {
  return { kind: "clusterVersionRaised", version: protocolVersion, history: newHistoryId(context) };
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
  const nonce = `${state.nonce}-${state.tickets.next()}`;
  const record = { term: state.term, member: state.config.member, nonce, events };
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
