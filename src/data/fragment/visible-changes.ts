// Selects the changes of a log record that the change feed shows.

import { byteText } from "../../base/kernel/bytes.js";
import { isLegacyLockChange } from "../legacy/lock-entries.js";
import type { Change } from "../query/exec.js";
import type { KeyedTable } from "../table/key.js";
import { type FragmentRecord, versionOf } from "./record.js";

/** Omits lock entries, and changes that the same request overwrote, because those were never visible. */
export function visibleChanges({ lsn, requests, changes }: FragmentRecord, table: KeyedTable): readonly Change[] {
  const boundaries = new Set(requests.writes.flatMap(({ first, count }) => [first, first + count]));
  const last = new Map<string, Change>();
  let requestStart = 0;
  changes.forEach(({ position, document, isLock }, index) => {
    if (boundaries.has(index)) requestStart = index;
    if (isLock || (requests.legacyMarks !== undefined && isLegacyLockChange(table, position, document))) {
      // Most participants log no request id for a commit, so its lock releases show where its changes end.
      requestStart = index;
      return;
    }
    const name = `${requestStart} ${byteText(position)}`;
    last.delete(name);
    last.set(name, { lsn, position, version: versionOf(lsn, index), document });
  });
  return [...last.values()];
}
