// Delivers log records to a node's shards. Also reads and writes shared subjects, on which one message carries records
// of several fragments.

import type { Context } from "../../src/kernel/context.js";
import { type Effect, type Effects, type LogRecord, none, type WorldMessage } from "../../src/kernel/effect.js";
import { rejected } from "../../src/kernel/rejected.js";
import { decodeShared, released } from "../../src/log/shared-message.js";
import { defaultSharing, SharedWriter } from "../../src/log/shared-writer.js";
import { type FragmentId, fragmentOfSubject, isSharedLog, streams, subjects } from "../../src/names/subjects.js";
import type { ShardReport } from "../shard/state.js";
import { noteDelivery } from "../shard/subscription.js";
import type { NodeState } from "./state.js";

type Followed = Extract<WorldMessage, { kind: "followed" }>;

export function sharedWriterOf({ sharedWriters, config, tickets, wiring }: NodeState, group: number): SharedWriter {
  const known = sharedWriters.get(group);
  if (known !== undefined) return known;
  const log = { stream: streams.log(group), subject: subjects.sharedLog(group, config.id) };
  const writer = new SharedWriter(log, tickets, wiring.hash, config.sharing ?? defaultSharing);
  sharedWriters.set(group, writer);
  return writer;
}

/** Delivers each record of a log message to its shard, if that shard is on this node. */
export function onDelivery(state: NodeState, message: Followed, context: Context): Effects {
  const { stream, subject, record } = message;
  const { nowMs } = context;
  noteDelivery(state.shared, stream, record, context);
  return isSharedLog(subject)
    ? onShared(state, message, nowMs)
    : deliver(state, fragmentOfSubject(subject), record, nowMs);
}

function onShared(state: NodeState, { stream, subject, record, pending }: Followed, nowMs: number): Effects {
  const decoded = decodeShared(record.bytes, state.wiring.hash);
  // An undecodable message may contain records of any fragment.
  if (!decoded.ok)
    return [rejected("shared log message", decoded.fault.message), ...tellGroup(state, stream, "sharedUndecodable")];
  state.sharedReader.note(subject, record.seq, decoded.value);
  const effects: Effect[] = [];
  for (const [group, writer] of state.sharedWriters)
    if (writer.log.subject === subject) effects.push(...writer.seen(record), ...flushSoon(writer, group));
  const { timeMs } = record;
  for (const { fragment, anchorSeq, lsn, bytes } of decoded.value.entries) {
    // After a restart, delivery resumes from the last records on the fragments' own subjects, so most of the batched
    // records that follow are already applied.
    if (lsn === released || (pending > 0 && lsn < (state.shared.statuses.get(fragment)?.lsn ?? 0))) continue;
    for (const effect of deliver(state, fragment, { seq: anchorSeq, bytes, timeMs, isShared: true }, nowMs))
      effects.push(effect);
  }
  return effects;
}

function deliver({ shards, shared }: NodeState, fragment: FragmentId, record: LogRecord, nowMs: number): Effects {
  const heard = shared.listeners.get(fragment)?.(record, nowMs);
  if (heard !== undefined) return heard;
  const slot = shards.get(fragment);
  return slot === undefined ? none : [{ kind: "tell", to: slot.actor, message: { kind: "record", record } }];
}

/** Handles a reply or timer of a shared subject. Returns undefined for other messages. */
export function onSharedAnswer(state: NodeState, message: WorldMessage): Effects | undefined {
  for (const [group, writer] of state.sharedWriters) {
    const effects = writer.on(message);
    if (effects !== undefined) return [...effects, ...flushSoon(writer, group)];
  }
  return state.sharedReader.on(message);
}

function flushSoon(writer: SharedWriter, group: number): Effects {
  const message: ShardReport = { kind: "flushShared", group };
  return writer.claimFlush() ? [{ kind: "tell", to: "node", message }] : none;
}

/** Handles an unexpected change of a log stream. */
export function onNews(state: NodeState, message: Extract<WorldMessage, { kind: "followNews" }>): Effects {
  const { stream, news, lastSeq } = message;
  state.shared.backlogs.delete(stream);
  if (news === "idle") return none;
  state.sharedReader.forget();
  for (const writer of state.sharedWriters.values()) if (writer.log.stream === stream) writer.close();
  const line: Effect = { kind: "log", level: "warn", event: "logShaken", fields: { stream, news, lastSeq } };
  return [line, ...tellGroup(state, stream, "logShaken")];
}

function tellGroup({ shards }: NodeState, stream: string, kind: "logShaken" | "sharedUndecodable"): Effects {
  return [...shards.values()]
    .filter(({ group }) => streams.log(group) === stream)
    .map(({ actor }) => ({ kind: "tell", to: actor, message: { kind } }));
}
