// Reads the load stream once, up to its end at the start of the replay, to recover the history of newly owned series.
// Runs as a child actor so that live samples never wait for old ones.
// - Roll-ups supply the long history. Samples are read only as far back as the short horizon needs, or the roll-ups end.
// - Records dated in the future are skipped.
// - The replay terminates, at the end of the stream or after an idle timeout.
// - Time advances per node with its samples, capped at the server's timestamps, so a fast clock has no effect.
// - Backfilled history (from another cluster or a trace) is counted at its original time.

import type { Context } from "../../src/base/kernel/context.js";
import type { Actor, ActorId, Effect, Effects, LogRecord, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { type NodeId, streams } from "../../src/base/names/subjects.js";
import type { Horizon } from "../../src/prediction/forecast/horizons.js";
import { createLoadAggregator, type LoadAggregator, type SeriesKey } from "../../src/prediction/load/aggregator.js";
import { createPast, type Past } from "../../src/prediction/load/past.js";
import { RolledPast } from "../../src/prediction/load/rolled-past.js";
import { decodeRollup, endMsOf, type LoadPosition } from "../../src/prediction/load/rollup.js";
import { decodeSample } from "../../src/prediction/load/sample.js";
import { firstSeqToRead } from "./rollup-writer.js";
import { createSampleQueue, type SampleQueue } from "./sample-queue.js";

/** Result sent to the parent: one history per horizon. */
export interface Replayed {
  readonly kind: "replayed";
  readonly pasts: readonly Past[];
  readonly records: number;
  /** A stream was given up before its end. */
  readonly isPartial: boolean;
}

type ReplayMessage = { readonly kind: "start" } | WorldMessage;

interface NodePast {
  /** One per horizon. */
  readonly aggregators: readonly LoadAggregator[];
  nowMs: number;
}

/** Samples from nodes beyond this limit are ignored. */
const maxNodes = 4096;
const turnTimer = "turn";
const retryTimer = "retry";
const retryMs = 500;
const watchdogMs = 5000;
const maxIdleChecks = 3;

interface State {
  readonly self: ActorId;
  readonly parent: ActorId;
  readonly horizons: readonly Horizon[];
  /** Kept per node, so that sample order matters only within a node. */
  readonly nodePasts: Map<NodeId, NodePast>;
  readonly pasts: readonly Past[];
  readonly rolled: RolledPast | undefined;
  /** The stream being read: first the roll-ups, then the samples. */
  stream: string;
  /** Samples before this time are needed only where roll-ups are missing. */
  readonly samplesFromMs: number;
  resume: LoadPosition | undefined;
  records: number;
  /** Record count at the last watchdog check; `quiet` counts consecutive checks without progress. */
  seen: number;
  quiet: number;
  endSeq: number;
  /** The last record that existed at the start of the replay has arrived. */
  isEnd: boolean;
  readonly sampleQueue: SampleQueue;
  turnArmed: boolean;
  isPartial: boolean;
  done: boolean;
}

export function createReplay(
  self: ActorId,
  parent: ActorId,
  horizons: readonly Horizon[],
  wants: (key: SeriesKey) => boolean,
  wallMs: number,
): Actor<ReplayMessage> {
  const pasts = horizons.map(({ name, slotMs, historySlots }) => {
    const samples = createPast(slotMs, historySlots, wants);
    return name === "long" ? new RolledPast(samples, slotMs, historySlots, wallMs, wants) : samples;
  });
  const short = horizons.find(({ name }) => name === "short");
  const state: State = {
    self,
    parent,
    horizons,
    nodePasts: new Map(),
    pasts,
    rolled: pasts.find((past) => past instanceof RolledPast),
    stream: streams.history,
    samplesFromMs: wallMs - (short?.slotMs ?? 0) * (short?.historySlots ?? 0),
    resume: undefined,
    records: 0,
    seen: 0,
    quiet: 0,
    endSeq: 0,
    isEnd: false,
    sampleQueue: createSampleQueue(),
    turnArmed: false,
    isPartial: false,
    done: false,
  };
  return { mailboxLimit: 1, step: (message, context) => (state.done ? none : onMessage(state, message, context)) };
}

function onMessage(state: State, message: ReplayMessage, context: Context): Effects {
  switch (message.kind) {
    case "start":
      return [readStream(state), { kind: "wake", name: "watch", afterMs: watchdogMs }];
    case "streamRead":
      return onStream(state, message);
    case "followed":
      if (message.stream !== state.stream) return none;
      return state.stream === streams.load ? onRecord(state, message, context) : onRollup(state, message);
    case "followNews":
      if (message.stream !== state.stream) return none;
      if (state.stream === streams.history) return message.news === "idle" ? readSamples(state) : none;
      state.isEnd ||= message.news === "idle";
      return arm(state);
    case "woke":
      if (message.name === retryTimer) return [readStream(state)];
      return message.name === turnTimer ? onTurn(state, context) : watch(state);
    default:
      return none;
  }
}

function ticketOf({ stream }: State): number {
  return stream === streams.history ? 1 : 2;
}

function readStream(state: State): Effect {
  return { kind: "readStream", stream: state.stream, ticket: ticketOf(state) };
}

function onStream(state: State, { ticket, outcome }: Extract<WorldMessage, { kind: "streamRead" }>): Effects {
  if (ticket !== ticketOf(state)) return none;
  // The watchdog limits these retries.
  if (outcome.kind === "unknown") return [{ kind: "wake", name: retryTimer, afterMs: retryMs }];
  if (outcome.kind !== "state" || outcome.state.messages === 0) return endStream(state);
  state.endSeq = outcome.state.lastSeq;
  return [{ kind: "follow", stream: state.stream, fromSeq: firstSeqToRead(outcome.state, state.resume) }];
}

function onRollup(state: State, { record, pending }: Extract<WorldMessage, { kind: "followed" }>): Effects {
  state.records++;
  const rollup = decodeRollup(record.bytes);
  if (rollup.ok) state.rolled?.addRollup(rollup.value);
  if (rollup.ok && endMsOf(rollup.value) <= state.samplesFromMs) state.resume = rollup.value.resume;
  return record.seq >= state.endSeq || pending === 0 ? readSamples(state) : none;
}

function readSamples(state: State): Effects {
  state.stream = streams.load;
  state.quiet = 0;
  return [{ kind: "unfollow", stream: streams.history }, { kind: "unwake", name: retryTimer }, readStream(state)];
}

function endStream(state: State): Effects {
  return state.stream === streams.history ? readSamples(state) : finish(state);
}

function onRecord(
  state: State,
  { record, pending }: Extract<WorldMessage, { kind: "followed" }>,
  context: Context,
): Effects {
  state.isEnd = record.seq >= state.endSeq || pending === 0;
  const due = state.sampleQueue.offer(record, context.wallMs);
  if (due !== undefined) read(state, due, context);
  return state.isEnd && state.sampleQueue.isEmpty() ? finish(state) : arm(state);
}

function onTurn(state: State, context: Context): Effects {
  state.turnArmed = false;
  for (const record of state.sampleQueue.due()) read(state, record, context);
  return state.isEnd && state.sampleQueue.isEmpty() ? finish(state) : arm(state);
}

function arm(state: State): Effects {
  if (state.turnArmed) return none;
  state.turnArmed = true;
  return [{ kind: "wake", name: turnTimer, afterMs: 1 }];
}

function read(state: State, record: LogRecord, { wallMs }: Context): void {
  state.records++;
  const sample = decodeSample(record.bytes);
  const nodePast = sample.ok ? nodePastOf(state, sample.value.node) : undefined;
  if (!sample.ok || nodePast === undefined) return;
  const { interval, intervalMs } = sample.value;
  const atMs = Math.min(record.timeMs, (interval + 1) * intervalMs);
  if (atMs > wallMs + (state.horizons.at(-1)?.slotMs ?? 0)) return;
  nodePast.nowMs = Math.max(nodePast.nowMs, atMs);
  closeUpTo(state, nodePast, nodePast.nowMs);
  for (const aggregator of nodePast.aggregators) aggregator.take(sample.value);
}

function nodePastOf({ nodePasts, horizons }: State, node: NodeId): NodePast | undefined {
  const known = nodePasts.get(node);
  if (known !== undefined || nodePasts.size >= maxNodes) return known;
  const nodePast = { aggregators: horizons.map(({ slotMs }) => createLoadAggregator(slotMs, slotMs)), nowMs: 0 };
  nodePasts.set(node, nodePast);
  return nodePast;
}

function closeUpTo(state: State, { aggregators }: NodePast, wallMs: number): void {
  for (const [index, aggregator] of aggregators.entries())
    for (const slot of aggregator.close(wallMs)) state.pasts[index]?.add(slot);
}

function watch(state: State): Effects {
  state.quiet = state.records === state.seen ? state.quiet + 1 : 0;
  state.seen = state.records;
  const again: Effect = { kind: "wake", name: "watch", afterMs: watchdogMs };
  if (state.quiet < maxIdleChecks) return [again];
  state.isPartial = true;
  return [again, ...endStream(state)];
}

/** Slots still open at the end of the stream are left to live ingestion. */
function finish(state: State): Effects {
  state.done = true;
  const nowMs = Math.max(0, ...[...state.nodePasts.values()].map((nodePast) => nodePast.nowMs));
  for (const nodePast of state.nodePasts.values()) closeUpTo(state, nodePast, nowMs);
  const replayed: Replayed = {
    kind: "replayed",
    pasts: state.pasts,
    records: state.records,
    isPartial: state.isPartial,
  };
  return [
    { kind: "unfollow", stream: streams.load },
    { kind: "tell", to: state.parent, message: replayed },
    { kind: "stop", id: state.self },
  ];
}
