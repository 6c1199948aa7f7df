// Delivers log records to a node's shards. Also reads and writes shared subjects, on which one message carries records
// of several fragments.

import type { Context } from "../../src/base/kernel/context.js";
import { type Effect, type Effects, type LogRecord, none, type WorldMessage } from "../../src/base/kernel/effect.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import { segmentOf, segmentStart } from "../../src/base/names/log-segments.js";
import {
  type FragmentId,
  fragmentOfSubject,
  isSharedLog,
  segmentOfSubject,
  streams,
  subjects,
} from "../../src/base/names/subjects.js";
import { allSets } from "../../src/replication/log/replica-set.js";
import { decodeShared, released } from "../../src/replication/log/shared-message.js";
import { defaultSharing, SharedWriter } from "../../src/replication/log/shared-writer.js";
import type { ShardReport } from "../shard/core/messages.js";
import type { NodeState } from "./state.js";

type Followed = Extract<WorldMessage, { kind: "followed" }>;

/** Returns a function that finds the node's writer for a replica set in this log group. */
export function sharedWritersIn(state: NodeState, group: number): (replicaSet: number) => SharedWriter {
  let last: SharedWriter | undefined;
  return (replicaSet) => {
    if (last?.replicaSet !== replicaSet || state.sharedWriters.get(last.log.subject) !== last)
      last = sharedWriterOf(state, group, replicaSet);
    return last;
  };
}

function sharedWriterOf(
  { sharedWriters, config, tickets, wiring }: NodeState,
  group: number,
  set: number,
): SharedWriter {
  const log = { stream: streams.log(group), subject: subjects.sharedLog(group, config.id, set) };
  const writer =
    sharedWriters.get(log.subject) ??
    new SharedWriter(log, tickets, wiring.hash, config.sharing ?? defaultSharing, set);
  sharedWriters.set(log.subject, writer);
  return writer;
}

/** Keeps one writer per replica set of the local primaries, so that its subject is scrubbed, and those still in use. */
export function updateSharedWriters(state: NodeState): void {
  const used = new Set<SharedWriter>();
  for (const { log, assignment } of state.shards.values())
    if (assignment.primary === state.config.id)
      used.add(sharedWriterOf(state, log.group, assignment.replicaSet ?? allSets));
  for (const [subject, writer] of state.sharedWriters)
    if (writer.isIdle && !used.has(writer)) state.sharedWriters.delete(subject);
}

/** Delivers each record of a log message to its shard, if that shard is on this node. */
export function onDelivery(state: NodeState, message: Followed, context: Context): Effects {
  const { stream, subject, record } = message;
  const { nowMs } = context;
  state.services.load.noteDelivery(stream, record, context);
  state.sharedReader.watched.delivered(subject);
  if (isSharedLog(subject)) return onShared(state, message, nowMs);
  const start = segmentStart(segmentOfSubject(subject));
  return deliver(
    state,
    fragmentOfSubject(subject),
    start === 0 ? record : { ...record, seq: start + record.seq },
    nowMs,
  );
}

function onShared(state: NodeState, { stream, subject, record, pending }: Followed, nowMs: number): Effects {
  const decoded = decodeShared(record.bytes, state.wiring.hash);
  // An undecodable message may contain records of any fragment.
  if (!decoded.ok)
    return [rejected("shared log message", decoded.fault.message), ...tellGroup(state, stream, "sharedUndecodable")];
  state.sharedReader.note(subject, record.seq, decoded.value);
  const writer = state.sharedWriters.get(subject);
  const effects: Effect[] = writer === undefined ? [] : [...writer.seen(record), ...flushSoon(writer)];
  const { timeMs } = record;
  for (const { fragment, anchorSeq, lsn, bytes } of decoded.value.entries) {
    // After a restart, delivery resumes from the last records on the fragments' own subjects, so most of the batched
    // records that follow are already applied.
    if (lsn === released || (pending > 0 && lsn < (state.services.reports.statuses.get(fragment)?.lsn ?? 0))) continue;
    for (const effect of deliver(state, fragment, { seq: anchorSeq, bytes, timeMs, isShared: true }, nowMs))
      effects.push(effect);
  }
  return effects;
}

function deliver({ shards }: NodeState, fragment: FragmentId, record: LogRecord, nowMs: number): Effects {
  const slot = shards.get(fragment);
  if (slot?.log.segment !== segmentOf(record.seq)) return none;
  const heard = slot.port?.deliver(record, nowMs);
  return heard ?? [{ kind: "tell", to: slot.actor, message: { kind: "record", record } }];
}

/** Handles a reply or timer of a shared subject. Returns undefined for other messages. */
export function onSharedAnswer(state: NodeState, message: WorldMessage): Effects | undefined {
  for (const writer of state.sharedWriters.values()) {
    const effects = writer.on(message);
    if (effects !== undefined) return [...effects, ...flushSoon(writer)];
  }
  return state.sharedReader.on(message);
}

function flushSoon(writer: SharedWriter): Effects {
  const message: ShardReport = { kind: "flushShared", subject: writer.log.subject };
  return writer.claimFlush() ? [{ kind: "tell", to: "node", message }] : none;
}

/** Handles an unexpected change of a log stream. */
export function onNews(state: NodeState, message: Extract<WorldMessage, { kind: "followNews" }>): Effects {
  const { stream, news, lastSeq } = message;
  state.services.load.forgetBacklog(stream);
  if (news === "idle") return none;
  state.sharedReader.forget();
  for (const writer of state.sharedWriters.values()) if (writer.log.stream === stream) writer.close();
  const line: Effect = { kind: "log", level: "warn", event: "logShaken", fields: { stream, news, lastSeq } };
  return [line, ...tellGroup(state, stream, "logShaken")];
}

function tellGroup({ shards }: NodeState, stream: string, kind: "logShaken" | "sharedUndecodable"): Effects {
  return [...shards.values()]
    .filter(({ log }) => streams.log(log.group) === stream)
    .map(({ actor }) => ({ kind: "tell", to: actor, message: { kind } }));
}
