// Schedules log scrubbing for this node's primaries, one at a time and each once per round.
// Shards read their own subjects. The node's shared subjects are read here, once for all fragments.

import { limits } from "../../src/base/config/limits.js";
import type { Effects, LogRecord, ReadOutcome, WorldMessage } from "../../src/base/kernel/effect.js";
import { type FragmentId, streams } from "../../src/base/names/subjects.js";
import { decodeRecord } from "../../src/data/fragment/record.js";
import { decodeShared, released } from "../../src/replication/log/shared-message.js";
import type { NodeState, ScrubRound, SharedScrub } from "./state.js";
import { nodeTuning } from "./tuning.js";

export const scrubTimer = "scrub";
const { tickMs, roundMs, timeoutMs } = nodeTuning.scrubbing;
const roundTicks = roundMs / tickMs;
const timeoutTicks = timeoutMs / tickMs;

export function createScrubRound(): ScrubRound {
  return {
    ...{ done: new Set(), current: undefined, currentTicks: 0, roundTicks: 0 },
    ...{ sharedDone: new Set(), shared: undefined, reported: new Set() },
  };
}

export function scrubTick(state: NodeState): Effects {
  const { scrub } = state;
  scrub.roundTicks++;
  scrub.currentTicks++;
  if (scrub.roundTicks >= roundTicks) {
    scrub.roundTicks = 0;
    scrub.done.clear();
    scrub.sharedDone.clear();
  }
  if (scrub.current !== undefined && scrub.currentTicks >= timeoutTicks) scrub.current = undefined;
  const resumed = scrub.shared?.paused ?? [];
  if (scrub.shared !== undefined) scrub.shared.paused = undefined;
  return [{ kind: "wake", name: scrubTimer, afterMs: tickMs }, ...resumed, ...scrubNext(state)];
}

/** The next serving fragment that has not been scrubbed in this round. */
function scrubNext(state: NodeState): Effects {
  const { scrub, services } = state;
  if (scrub.current !== undefined || scrub.shared !== undefined) return [];
  for (const { fragment, state: doing } of services.reports.statuses.values()) {
    const slot = state.shards.get(fragment);
    if (doing !== "serving" || scrub.done.has(fragment) || slot === undefined) continue;
    scrub.current = fragment;
    scrub.currentTicks = 0;
    scrub.done.add(fragment);
    return [{ kind: "tell", to: slot.actor, message: { kind: "scrubLog" } }];
  }
  for (const [subject, { log }] of state.sharedWriters) {
    if (scrub.sharedDone.has(subject)) continue;
    scrub.sharedDone.add(subject);
    scrub.shared = { log, ticket: 0, seq: 0, untilSeq: 0, behindGap: undefined };
    return read(state, scrub.shared, "last", 0);
  }
  return [];
}

/** A stopped shard never replies. Its successor gets another turn in this round. */
export function abortScrub({ scrub }: NodeState, fragment: FragmentId): void {
  if (scrub.current !== fragment) return;
  scrub.current = undefined;
  scrub.done.delete(fragment);
}

export function onScrubDone(state: NodeState, fragment: FragmentId): Effects {
  if (state.scrub.current !== fragment) return [];
  state.scrub.current = undefined;
  return scrubNext(state);
}

export function onScrubRead(
  state: NodeState,
  { ticket, outcome }: Extract<WorldMessage, { kind: "logRead" }>,
  nowMs: number,
): Effects {
  const run = state.scrub.shared;
  if (run?.ticket !== ticket) return [];
  state.services.turns.scrubs.charge(outcome, state.services.load.cpuUse, nowMs);
  const effects = onSharedRead(state, run, outcome);
  if (state.scrub.shared !== run || state.services.turns.scrubs.pauseMs(nowMs) === 0) return effects;
  run.paused = effects;
  return [];
}

function onSharedRead(state: NodeState, run: SharedScrub, outcome: ReadOutcome): Effects {
  if (run.behindGap !== undefined) {
    if (outcome.kind === "record") report(state, run, "logGap", `messages after sequence ${run.seq} are missing`);
    return readAfter(state, run, run.behindGap);
  }
  if (outcome.kind !== "record") return readAfter(state, run, run.untilSeq);
  if (run.untilSeq > 0) return onMessage(state, run, outcome.record);
  run.untilSeq = outcome.record.seq;
  return readAfter(state, run, 0);
}

function onMessage(state: NodeState, run: SharedScrub, { seq, bytes }: LogRecord): Effects {
  const { hash } = state.wiring;
  const message = decodeShared(bytes, hash);
  if (!message.ok || message.value.entries.some((one) => one.lsn !== released && !decodeRecord(one.bytes, hash).ok))
    report(state, run, "recordCorrupt", `the message at sequence ${seq} is damaged`);
  if (!message.ok || run.seq === 0 || message.value.previousSeq === run.seq) return readAfter(state, run, seq);
  run.behindGap = seq;
  return read(state, run, "exact", run.seq);
}

function readAfter(state: NodeState, run: SharedScrub, seq: number): Effects {
  run.seq = seq;
  run.behindGap = undefined;
  if (seq < run.untilSeq) return read(state, run, "next", seq + 1);
  state.scrub.shared = undefined;
  return scrubNext(state);
}

function read({ tickets }: NodeState, run: SharedScrub, at: "last" | "exact" | "next", seq: number): Effects {
  run.ticket = tickets.next();
  return [{ kind: "readLog", log: run.log, at, seq, ticket: run.ticket, background: true }];
}

function report(state: NodeState, { log }: SharedScrub, what: "logGap" | "recordCorrupt", found: string): void {
  const { scrub, services, shards, config } = state;
  const note = `${found} in ${log.stream}, shared by fragments whose primary was ${config.id}; the replicas still have the data`;
  if (scrub.reported.has(note)) return;
  const here = [...shards.values()]
    .filter((slot) => streams.log(slot.log.group) === log.stream)
    .slice(0, limits.fragmentsPerTable);
  const fragments = here.map((slot) => slot.fragment);
  if (services.reports.addIncident({ node: config.id, what, outcome: "healed", fragments, note }))
    scrub.reported.add(note);
}
