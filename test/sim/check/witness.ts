// Collects every record stored during a run, including those that are later trimmed or lost.

import { segmentOf, segmentStart } from "../../../src/base/names/log-segments.js";
import { isLogStream, isSharedLog, segmentOfSubject } from "../../../src/base/names/subjects.js";
import { decodeShared, released } from "../../../src/replication/log/shared-message.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import type { LogServer, Stored } from "../log.js";

const allLogs = "FORESHARD_LOG_*";

export interface Witness {
  /**
   * Records by stream, in the order in which they were stored. The fragments' logs count as one stream, because a log can
   * move; their records have log sequences, and shared messages are split into their records.
   */
  readonly records: ReadonlyMap<string, readonly Stored[]>;
}

export function witnessOf(log: LogServer): Witness {
  const records = new Map<string, Stored[]>();
  log.onStored.push((stream, record) => {
    const [name, found] = isLogStream(stream) ? [allLogs, recordsIn(record)] : [stream, [record]];
    const list = records.get(name);
    if (list === undefined) records.set(name, found);
    else list.push(...found);
  });
  return { records };
}

function recordsIn(stored: Stored): Stored[] {
  const { subject, seq } = stored;
  if (!isSharedLog(subject)) return [{ ...stored, seq: segmentStart(segmentOfSubject(subject)) + seq }];
  const { entries } = must(decodeShared(stored.bytes, testHash));
  return entries
    .filter(({ lsn }) => lsn !== released)
    .map(({ bytes, anchorSeq }) => ({
      ...stored,
      seq: segmentStart(segmentOf(anchorSeq)) + seq,
      bytes,
      isShared: true,
    }));
}
