// Checks the data logs, including trimmed records: one writer per epoch, increasing epochs and an unbroken hash chain.

import { sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { segmentOf } from "../../../src/base/names/log-segments.js";
import { decodeRecord, type FragmentRecord, lsnBefore } from "../../../src/data/fragment/record.js";
import type { CheckResult } from "../../../tools/lab/workload/verdict.js";
import type { Witness } from "./witness.js";

interface Last {
  readonly record: FragmentRecord;
  readonly seq: number;
  /** Records with the same LSN, stored after this one was lost. The log may continue from any of them. */
  readonly rivals: FragmentRecord[];
}

/** `lossy`: the log lost records, so a delayed append may be stored after its successors. Replicas skip it. */
export function checkPrimaries(witness: Witness, hash: Hash, lossy = false): CheckResult {
  const violations: string[] = [];
  const writers = new Map<string, string[]>();
  const last = new Map<number, Last>();
  const births = new Map<number, FragmentRecord>();
  const taken = new Map<number, number>();
  const faultsOfBirth: [FragmentRecord, number][] = [];
  let judged = 0;
  for (const [stream, stored] of witness.records) {
    if (!stream.startsWith("FORESHARD_LOG_")) continue;
    for (const { bytes, seq, subject } of stored) {
      judged++;
      const decoded = decodeRecord(bytes, hash);
      if (!decoded.ok) {
        violations.push(`${subject} ${seq}: ${decoded.fault.message}`);
        continue;
      }
      const record = decoded.value;
      const name = `fragment ${record.fragment} epoch ${record.epoch}`;
      const known = writers.get(name) ?? [];
      if (!mayWrite(known, record.writer))
        violations.push(`${name} was written by ${known.join(", then ")} and, at ${seq}, by ${record.writer}`);
      if (known.at(-1) !== record.writer) writers.set(name, [...known, record.writer]);
      const before = last.get(record.fragment);
      if (before !== undefined && segmentOf(seq) < segmentOf(before.seq)) {
        // A trimmed subject accepts a deposed primary's first record, but that primary must get no further.
        if (record.kind !== "epoch" && record.kind !== "rebase")
          violations.push(`${name} wrote a ${record.kind} record to a log segment that had ended`);
        continue;
      }
      if (lossy && before !== undefined && record.lsn <= before.record.lsn && record.kind !== "rebase") {
        if (record.lsn === before.record.lsn && seq <= before.seq) before.rivals.push(record);
        continue;
      }
      if (before === undefined && lsnBefore(record) > 0 && record.kind !== "rebase") faultsOfBirth.push([record, seq]);
      if (record.mark?.kind === "split") births.set(record.mark.child, record);
      if (record.mark?.kind === "absorb") taken.set(record.mark.right, record.mark.rightLsn);
      // A log that lost its tail starts over from an older record, and says so with a rebase.
      if (before !== undefined && record.kind !== "rebase" && seq > before.seq)
        violations.push(...linkFaults(before, record, seq));
      last.set(record.fragment, { record, seq, rivals: [] });
    }
  }
  for (const [record, seq] of faultsOfBirth) {
    const parent = births.get(record.fragment);
    if (parent === undefined || parent.lsn !== lsnBefore(record) || !sameBytes(parent.hash, record.previousHash))
      violations.push(`fragment ${record.fragment} at ${seq}: LSN ${record.lsn} does not follow a split`);
  }
  for (const [fragment, lsn] of taken) {
    const end = last.get(fragment)?.record;
    if (end !== undefined && (end.kind !== "seal" || end.lsn !== lsn))
      violations.push(`fragment ${fragment} was merged at LSN ${lsn} but continues to ${end.lsn} (${end.kind})`);
  }
  return { checker: "one primary per epoch", unit: "log records", judged, needed: 1, violations };
}

/** An epoch belongs to one node. After that node restarts, its earlier processes must not write. */
function mayWrite(known: readonly string[], writer: string): boolean {
  const node = writer.split("/")[0];
  return known.every((one) => one.split("/")[0] === node) && !known.slice(0, -1).includes(writer);
}

function linkFaults({ record: before, seq: beforeSeq, rivals }: Last, record: FragmentRecord, seq: number): string[] {
  const where = `fragment ${record.fragment} at ${seq}`;
  const faults: string[] = [];
  if (before.kind === "redirect" && segmentOf(seq) === segmentOf(beforeSeq))
    faults.push(`${where}: LSN ${record.lsn} follows the end of its log segment`);
  if (record.epoch < before.epoch) faults.push(`${where}: epoch ${record.epoch} after ${before.epoch}`);
  if (lsnBefore(record) !== before.lsn) faults.push(`${where}: LSN ${record.lsn} after ${before.lsn}`);
  else if (![before, ...rivals].some(({ hash }) => sameBytes(record.previousHash, hash)))
    faults.push(`${where}: LSN ${record.lsn} has the wrong predecessor hash`);
  return faults;
}
