// Witness. Owns what only the simulator can see of a run: every record that was ever stored, in order, also those that are trimmed or lost by now.

import { decodeShared, released } from "../../../src/log/shared-message.js";
import { isSharedLog } from "../../../src/names/subjects.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import type { LogServer, Stored } from "../log.js";

export interface Witness {
  /** Records by stream, in the order in which they were stored; those of a shared message each for itself. */
  readonly records: ReadonlyMap<string, readonly Stored[]>;
}

export function witnessOf(log: LogServer): Witness {
  const records = new Map<string, Stored[]>();
  log.onStored.push((stream, record) => {
    const list = records.get(stream);
    if (list === undefined) records.set(stream, recordsIn(stream, record));
    else list.push(...recordsIn(stream, record));
  });
  return { records };
}

function recordsIn(stream: string, stored: Stored): Stored[] {
  if (!stream.startsWith("FORESHARD_LOG_") || !isSharedLog(stored.subject)) return [stored];
  const { entries } = must(decodeShared(stored.bytes, testHash));
  return entries.filter(({ lsn }) => lsn !== released).map(({ bytes }) => ({ ...stored, bytes, isShared: true }));
}
