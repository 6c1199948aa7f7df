// A fragment's log is a series of segments, each on its own subject. Moving the log to another stream starts a new one.
// A log sequence is `segment * segmentSpan + stream sequence`, so positions stay ordered across moves, and those of a
// log that has never moved are plain stream sequences.

import type { LogSubject } from "../kernel/effect.js";
import { type FragmentId, streams, subjects } from "./subjects.js";

/** Enough for 14 years at 20,000 messages per second in one stream. */
const segmentSpan = 2 ** 43;
/** Sequences must stay safe integers, including the start of the segment after the last. */
export const maxSegment = 2 ** 53 / segmentSpan - 2;

/** Where a fragment's log is stored. */
export interface LogLocation {
  readonly segment: number;
  /** The log group of the current segment. */
  readonly group: number;
  /** The groups of the segments just before it, oldest first. */
  readonly earlier: readonly number[];
}

export function segmentOf(seq: number): number {
  return Math.floor(seq / segmentSpan);
}

/** The sequence before the segment's first record. */
export function segmentStart(segment: number): number {
  return segment * segmentSpan;
}

export function streamSeqOf(seq: number): number {
  return seq % segmentSpan;
}

export function firstKnownSegment({ segment, earlier }: LogLocation): number {
  return segment - earlier.length;
}

/** Undefined if the segment is too old to be remembered, or has not started. */
export function groupOfSegment(location: LogLocation, segment: number): number | undefined {
  return segment === location.segment ? location.group : location.earlier[segment - firstKnownSegment(location)];
}

export function segmentLog(fragment: FragmentId, group: number, segment: number): LogSubject {
  return { stream: streams.log(group), subject: subjects.log(group, fragment, segment) };
}
