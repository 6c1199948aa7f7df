// The position of one actor in one stream, which outlives the consumers that deliver its records.

import type { ActorId } from "../../src/kernel/effect.js";
import type { TailConsumer } from "./tail-consumer.js";

export interface Tail {
  readonly actor: ActorId;
  readonly stream: string;
  subjects: readonly string[] | undefined;
  readonly isRelaxed: boolean;
  /** Stream sequence of the next record wanted. */
  nextSeq: number;
  /** Server timestamp of the last delivered record; undefined if there is none. */
  lastTimeMs: number | undefined;
  /** A different record has the last delivered sequence: the stream was truncated and reused it. */
  replaced: boolean;
  /** When the stream was created, once known. */
  created: string;
  consumer: TailConsumer | undefined;
  phase: "making" | "queued" | "running" | "pausing" | "ended";
  /** Numbers the attempts to create a consumer, so that stale replies can be ignored. */
  attempt: number;
  tries: number;
  pause: NodeJS.Timeout | undefined;
  checkedAtMs: number;
  restoredAtMs: number;
  toldGone: boolean;
}

export function newTail(
  { actor, stream, subjects, isRelaxed }: Pick<Tail, "actor" | "stream" | "subjects" | "isRelaxed">,
  fromSeq: number,
): Tail {
  return {
    actor,
    stream,
    subjects,
    isRelaxed,
    nextSeq: Math.max(1, fromSeq),
    lastTimeMs: undefined,
    replaced: false,
    created: "",
    consumer: undefined,
    phase: "making",
    attempt: 0,
    tries: 0,
    pause: undefined,
    checkedAtMs: 0,
    restoredAtMs: Number.NEGATIVE_INFINITY,
    toldGone: false,
  };
}
