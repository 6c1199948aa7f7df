// A fragment in memory, for tests of batches and transaction phases.

import assert from "node:assert/strict";
import { limits } from "../../../../src/base/config/limits.js";
import { byteText, joinBytes } from "../../../../src/base/kernel/bytes.js";
import type { Batch, BatchOptions } from "../../../../src/data/fragment/batch.js";
import { createBatch } from "../../../../src/data/fragment/batch.js";
import type { ClaimRule } from "../../../../src/data/fragment/claim-rule.js";
import { readRow, rowKey, rowValue } from "../../../../src/data/fragment/layout.js";
import { isLockEntry } from "../../../../src/data/fragment/lock-entry.js";
import { bytesOfChanges } from "../../../../src/data/fragment/phase-records.js";
import type { FragmentRecord, RowChange } from "../../../../src/data/fragment/record.js";
import { versionOf } from "../../../../src/data/fragment/record.js";
import { emptyReplica } from "../../../../src/data/fragment/replica.js";
import { noRequests, type RequestSet } from "../../../../src/data/fragment/request-set.js";
import type { RowLock } from "../../../../src/data/fragment/row-locks.js";
import { legacyLockHeader } from "../../../../src/data/legacy/lock-entries.js";
import { encodeMarks } from "../../../../src/data/legacy/request-marks.js";
import { decodeDocument, encodeDocument } from "../../../../src/data/query/document.js";
import type { OpResult } from "../../../../src/data/query/exec.js";
import type { Phase, PhaseReply, RowRef } from "../../../../src/data/query/phase.js";
import type { WriteAct, WriteStep } from "../../../../src/data/query/query.js";
import { must } from "../../../results.js";
import { memoryWindow } from "./memory-window.js";

export const positionOf = (name: string) => new TextEncoder().encode(name);
export const documentOf = (value: unknown) => must(encodeDocument(value));
export const stepOf = (act: WriteAct, name: string, value?: unknown, ifVersion?: number): WriteStep => ({
  ...{ act, position: positionOf(name) },
  document: value === undefined ? new Uint8Array(0) : documentOf(value),
  ...(ifVersion === undefined ? {} : { ifVersion }),
});
export const placeOf = (name: string): RowRef => ({ table: "t", tableId: 1, position: positionOf(name) });
export const idOf = (age: number): string => age.toString(16).padStart(28, "0");
export const time = { timeMs: 1_000_000, ttlMs: Number.POSITIVE_INFINITY };

/** A batch without indexes, quotas or locks, unless `options` has them. */
export function plainBatch(
  replica: BatchOptions["replica"],
  store: BatchOptions["store"],
  window: BatchOptions["window"],
  time: BatchOptions["time"],
  options: Partial<BatchOptions> = {},
): Batch {
  const off = { rule: undefined, exchanges: undefined, watch: undefined, holds: new Map(), isPaused: false };
  return createBatch({
    replica,
    store,
    window,
    time,
    maxBytes: limits.recordBytes,
    ...off,
    ...options,
  });
}

export function inLegacyFormat(set: RequestSet): RequestSet {
  const { writes, receipts, outcomes, legacyMarks = encodeMarks(set) } = set;
  return { writes, receipts, outcomes, legacyMarks };
}

export function asLegacyLock(lock: Uint8Array): Uint8Array {
  return joinBytes(legacyLockHeader, lock.subarray(1));
}

function asLegacyChange({ position, document }: RowChange): RowChange {
  return { position, document: document !== undefined && isLockEntry(document) ? asLegacyLock(document) : document };
}

/** A fragment's primary. Each call writes one record. */
export class Fragment {
  readonly rows = new Map<string, Uint8Array>();
  readonly holds = new Map<string, readonly RowLock[]>();
  window = memoryWindow();
  readonly replica = emptyReplica(16, 1, { from: new Uint8Array(0), to: undefined });
  /** `legacy` rewrites each record as release 0.2 would have logged it. */
  format: "tagged" | "legacy" = "tagged";
  last: Pick<FragmentRecord, "requests" | "changes"> = { requests: noRequests, changes: [] };
  logged = 0;
  largestRecordBytes = 0;
  exchanges: ClaimRule | undefined;

  record<T>(add: (batch: Batch) => T): T {
    const store = { get: (key: Uint8Array) => this.rows.get(byteText(key)), range: () => [] };
    const batch = plainBatch(this.replica, store, this.window, time, {
      holds: this.holds,
      exchanges: this.exchanges,
    });
    const answer = add(batch);
    if (batch.isEmpty) return answer;
    this.logged++;
    this.largestRecordBytes = Math.max(this.largestRecordBytes, bytesOfChanges(batch.changes));
    const lsn = ++this.replica.lsn;
    const { requests, changes } = batch;
    this.last =
      this.format === "tagged"
        ? { requests, changes }
        : { requests: inLegacyFormat(requests), changes: changes.map(asLegacyChange) };
    this.last.changes.forEach(({ position, document }, at) => {
      const name = byteText(rowKey(1, position));
      if (document === undefined) this.rows.delete(name);
      else this.rows.set(name, rowValue(versionOf(lsn, at), document));
    });
    for (const [row, holds] of batch.updatedLocks) this.holds.set(row, holds);
    this.window.add({ lsn, stampMs: 0, requests: this.last.requests });
    return answer;
  }

  write(...steps: WriteStep[]): OpResult | "full" | "held" {
    const request = { requestId: `w${this.replica.lsn}.${Math.random()}`, steps };
    return this.record((batch) => (batch.isBlocked(request) ? "held" : batch.add(request)));
  }

  again(requestId: string, ...steps: WriteStep[]): OpResult | "full" {
    return this.record((batch) => batch.add({ requestId, steps }));
  }

  tell(phase: Phase, ...steps: WriteStep[]): PhaseReply | "held" {
    const result = this.record((batch) => batch.addPhase(phase, steps));
    if (result === "partial") return this.tell(phase, ...steps);
    if (result === "held") return result;
    assert.ok(typeof result !== "string" && result.op === "write" && result.vote !== undefined);
    return result.vote;
  }

  /** The stored document of a row. */
  read(name: string): unknown {
    const value = this.rows.get(byteText(rowKey(1, positionOf(name))));
    return value === undefined ? undefined : decodeDocument(value.subarray(8));
  }

  version(name: string): number {
    const value = this.rows.get(byteText(rowKey(1, positionOf(name))));
    return value === undefined ? 0 : readRow(value).version;
  }

  get entries(): number {
    return [...this.rows.values()].filter((value) => isLockEntry(value, 8)).length;
  }
}
