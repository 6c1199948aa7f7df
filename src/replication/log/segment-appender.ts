// Adapts an appender to a log segment: callers use log sequences, and the stream sees its own.

import { type Appender, type AppendProgress, createAppender } from "../../base/kernel/appender.js";
import type { LogSubject } from "../../base/kernel/effect.js";
import { invariant } from "../../base/kernel/invariant.js";
import type { Tickets } from "../../base/kernel/tickets.js";
import { segmentOf, segmentStart, streamSeqOf } from "../../base/names/log-segments.js";

/** Records passed to `on` and `seen` must already have log sequences. */
export function createSegmentAppender(log: LogSubject, segment: number, tickets: Tickets, timer: string): Appender {
  const appender = createAppender(log, tickets, timer);
  return {
    get busy() {
      return appender.busy;
    },
    submit(bytes, expectedSeq) {
      invariant(segmentOf(expectedSeq) === segment, "a record is appended only to the current log segment");
      return appender.submit(bytes, streamSeqOf(expectedSeq));
    },
    on(message) {
      const progress = appender.on(message);
      return segment > 0 && message.kind === "appended" ? inSegment(progress, segment) : progress;
    },
    seen: (record) => appender.seen(record),
    abandon: () => appender.abandon(),
  };
}

function inSegment(progress: AppendProgress | undefined, segment: number): AppendProgress | undefined {
  if (progress?.result?.kind !== "stored") return progress;
  return { ...progress, result: { kind: "stored", seq: segmentStart(segment) + progress.result.seq } };
}
