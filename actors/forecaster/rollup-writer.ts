// A child actor that condenses the load stream into roll-ups, from the last roll-up to the last complete hour.
// - It keeps no state between runs, so it also catches up on samples from an outage or an older release.
// - Appends are fenced, so of several forecasters one writes each roll-up. After any failure, the next run continues.
// - Samples and roll-ups that are dated in the future are ignored, and a slot without samples stays a gap.

import type { Context } from "../../src/base/kernel/context.js";
import type { Actor, ActorId, Effect, Effects, LogRecord, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { createLoadAggregator, type LoadAggregator, type Slot } from "../../src/prediction/load/aggregator.js";
import {
  decodeRollup,
  encodeRollup,
  endMsOf,
  type LoadPosition,
  rollUp,
  rollupSlots,
  rollupsKept,
} from "../../src/prediction/load/rollup.js";
import { decodeSample } from "../../src/prediction/load/sample.js";
import { createSampleQueue, type SampleQueue } from "./sample-queue.js";

/** Sent to the parent at the end of a run. */
export interface RolledUp {
  readonly kind: "rolledUp";
}

type WriterMessage = { readonly kind: "start" } | WorldMessage;

/** The samples of a future roll-up. */
interface Draft {
  readonly firstSeq: number;
  readonly slots: Map<number, Slot>;
}

interface State {
  readonly self: ActorId;
  readonly parent: ActorId;
  readonly slotMs: number;
  readonly aggregator: LoadAggregator;
  readonly sampleQueue: SampleQueue;
  /** By first slot. */
  readonly drafts: Map<number, Draft>;
  /** The first one is being appended. */
  readonly unwritten: Uint8Array[];
  fenceSeq: number;
  resume: LoadPosition | undefined;
  /** Earlier slots are rolled up already. */
  firstSlot: number;
  /** The time that the samples have reached. */
  clockMs: number;
  created: string;
  endSeq: number;
  isEnd: boolean;
  turnArmed: boolean;
  hasProgressed: boolean;
}

const log = { stream: streams.history, subject: subjects.history };
/** Slots for which a roll-up waits for late samples. */
const graceSlots = 2;
const turnTimer = "turn";
const watchdog: Effect = { kind: "wake", name: "watch", afterMs: 15_000 };

export function createRollupWriter(self: ActorId, parent: ActorId, slotMs: number): Actor<WriterMessage> {
  const state: State = {
    self,
    parent,
    slotMs,
    aggregator: createLoadAggregator(slotMs, 0),
    sampleQueue: createSampleQueue(),
    drafts: new Map(),
    unwritten: [],
    fenceSeq: 0,
    resume: undefined,
    firstSlot: 0,
    clockMs: 0,
    created: "",
    endSeq: 0,
    isEnd: false,
    turnArmed: false,
    hasProgressed: false,
  };
  return { mailboxLimit: 1, step: (message, context) => onMessage(state, message, context) };
}

function onMessage(state: State, message: WriterMessage, context: Context): Effects {
  switch (message.kind) {
    case "start":
      return [{ kind: "readLog", log, at: "last", seq: 0, ticket: 1 }, watchdog];
    case "logRead":
      return onLastRollup(state, message, context);
    case "streamRead":
      return onLoadStream(state, message);
    case "followed": {
      if (state.isEnd) return none;
      state.isEnd = message.record.seq >= state.endSeq || message.pending === 0;
      const due = state.sampleQueue.offer(message.record, context.wallMs);
      return advance(state, due === undefined ? [] : [due], context);
    }
    case "followNews":
      if (message.news !== "idle") return finish(state);
      state.isEnd = true;
      return advance(state, [], context);
    case "appended":
      return onAppended(state, message, context);
    case "woke":
      if (message.name !== turnTimer) return watch(state);
      state.turnArmed = false;
      return advance(state, state.sampleQueue.due(), context);
    default:
      return none;
  }
}

function onLastRollup(
  state: State,
  { outcome }: Extract<WorldMessage, { kind: "logRead" }>,
  { wallMs }: Context,
): Effects {
  if (outcome.kind === "gone" || outcome.kind === "unknown") return finish(state);
  if (outcome.kind === "record") {
    state.fenceSeq = outcome.record.seq;
    const last = decodeRollup(outcome.record.bytes);
    state.resume = last.ok ? last.value.resume : undefined;
    if (last.ok && endMsOf(last.value) <= wallMs) state.firstSlot = Math.ceil(endMsOf(last.value) / state.slotMs);
  }
  const dueMs = (firstOfRollup(state.firstSlot) + rollupSlots + graceSlots) * state.slotMs;
  return wallMs < dueMs ? finish(state) : [{ kind: "readStream", stream: streams.load, ticket: 2 }];
}

function onLoadStream(state: State, { outcome }: Extract<WorldMessage, { kind: "streamRead" }>): Effects {
  if (outcome.kind !== "state" || outcome.state.messages === 0) return finish(state);
  state.created = outcome.state.created;
  state.endSeq = outcome.state.lastSeq;
  return [{ kind: "follow", stream: streams.load, fromSeq: firstSeqToRead(outcome.state, state.resume) }];
}

/** Ignores a position in an earlier stream of the same name, or in a part that the stream has lost. */
export function firstSeqToRead(
  { firstSeq, lastSeq, created }: { readonly firstSeq: number; readonly lastSeq: number; readonly created: string },
  resume: LoadPosition | undefined,
): number {
  return Math.max(1, firstSeq, resume?.created === created && resume.seq <= lastSeq ? resume.seq : 0);
}

function advance(state: State, records: Iterable<LogRecord>, { wallMs }: Context): Effects {
  const wasWriting = state.unwritten.length > 0;
  for (const record of records) read(state, record, wallMs);
  const effects = wasWriting ? [] : appendNext(state);
  if (state.isEnd && state.sampleQueue.isEmpty()) return state.unwritten.length === 0 ? finish(state) : effects;
  if (state.turnArmed) return effects;
  state.turnArmed = true;
  return [...effects, { kind: "wake", name: turnTimer, afterMs: 1 }];
}

function read(state: State, { seq, bytes, timeMs }: LogRecord, wallMs: number): void {
  const { aggregator, drafts, slotMs } = state;
  state.hasProgressed = true;
  const sample = decodeSample(bytes);
  if (!sample.ok) return;
  const { interval, intervalMs } = sample.value;
  const atMs = Math.min(timeMs, (interval + 1) * intervalMs);
  if (atMs > wallMs + slotMs) return;
  state.clockMs = Math.max(state.clockMs, atMs);
  // The aggregator goes on adding late samples to a slot that it has closed.
  for (const closed of aggregator.close(state.clockMs)) keep(state, closed);
  const slot = Math.floor((interval * intervalMs) / slotMs);
  const taken = aggregator.take(sample.value);
  if (slot >= state.firstSlot && taken.kind !== "stray" && !drafts.has(firstOfRollup(slot)))
    drafts.set(firstOfRollup(slot), { firstSeq: seq, slots: new Map() });
  if (taken.kind === "late") keep(state, taken.slot);
  if (drafts.size > 0) completeRollup(state, seq);
}

function keep({ drafts, firstSlot }: State, slot: Slot): void {
  if (slot.slot >= firstSlot) drafts.get(firstOfRollup(slot.slot))?.slots.set(slot.slot, slot);
}

/** Encodes the oldest draft if its time has passed. */
function completeRollup(state: State, lastSeq: number): void {
  const { drafts, slotMs, created } = state;
  const first = Math.min(...drafts.keys());
  if (state.clockMs < (first + rollupSlots + graceSlots) * slotMs) return;
  const slots = [...(drafts.get(first)?.slots.values() ?? [])];
  drafts.delete(first);
  state.firstSlot = first + rollupSlots;
  const seq = Math.min(lastSeq, ...[...drafts.values()].map(({ firstSeq }) => firstSeq));
  state.unwritten.push(encodeRollup(rollUp(slotMs, first, slots, { created, seq })));
  // The stream would drop the oldest ones anyway.
  if (state.unwritten.length > rollupsKept) state.unwritten.splice(1, 1);
}

function firstOfRollup(slot: number): number {
  return slot - (slot % rollupSlots);
}

function appendNext({ unwritten: [bytes], fenceSeq }: State): Effects {
  return bytes === undefined ? none : [{ kind: "append", log, bytes, expectedSeq: fenceSeq, ticket: 3 }];
}

function onAppended(state: State, { outcome }: Extract<WorldMessage, { kind: "appended" }>, context: Context): Effects {
  if (outcome.kind === "refused") return finish(state);
  if (outcome.kind !== "stored") {
    const fields = { why: "why" in outcome ? outcome.why : outcome.kind };
    return [{ kind: "log", level: "warn", event: "rollupNotStored", fields }, ...finish(state)];
  }
  state.hasProgressed = true;
  state.fenceSeq = outcome.seq;
  state.unwritten.shift();
  return state.unwritten.length > 0 ? appendNext(state) : advance(state, [], context);
}

function watch(state: State): Effects {
  if (!state.hasProgressed) return finish(state);
  state.hasProgressed = false;
  return [watchdog];
}

function finish({ self, parent }: State): Effects {
  const message: RolledUp = { kind: "rolledUp" };
  return [
    { kind: "tell", to: parent, message },
    { kind: "stop", id: self },
  ];
}
