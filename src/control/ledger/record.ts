// Encodes and decodes ledger records. Invalid bytes yield a fault, never an exception.
// New fragments and primary changes are encoded as tuples, so that thousands fit in one record.

import * as z from "zod";
import type { Bytes } from "../../base/kernel/bytes.js";
import { unpackerOf } from "../../base/kernel/decoder.js";
import type { Result } from "../../base/kernel/fault.js";
import { pack } from "../../base/kernel/msgpack.js";
import type { TableDef } from "../../data/table/table.js";
import type { Profile } from "../../prediction/forecast/profile.js";
import { type LedgerEvent, type LedgerRecord, recordSchema } from "./event.js";

/** Fields in one fixed order: equal tables have equal bytes. */
export function tableWire(table: TableDef): unknown {
  const { id, name, partitioning, key, replicas, ttlMs, firstLsn, history, valuesOf, tenantKey, schema } = table;
  const wire = { id, name, partitioning, key: { partition: key.partition, sort: key.sort ?? null }, replicas };
  return {
    ...wire,
    ...(ttlMs !== undefined && { ttlMs }),
    ...(firstLsn !== undefined && { firstLsn }),
    ...(history !== undefined && { history }),
    ...(valuesOf !== undefined && { valuesOf }),
    ...(tenantKey !== undefined && { tenantKey }),
    ...(schema !== undefined && { schema }),
    ...(table.partitionSplits && { partitionSplits: true }),
  };
}

/** Fields in one fixed order: equal profiles have equal bytes. */
export function profileWire(profile: Profile): unknown {
  const { name, group, targets, schedule, timeZone, durationMs, rates, factor, expiresMs } = profile;
  const sorted = Object.fromEntries(Object.entries(rates).sort(([a], [b]) => (a < b ? -1 : 1)));
  const tables = targets.map(({ table, positions }) => ({ table, positions }));
  const { atMs, tenant } = profile;
  const added = { ...(atMs !== undefined && { atMs }), ...(tenant !== undefined && { tenant }) };
  return { name, group, targets: tables, schedule, timeZone, durationMs, rates: sorted, factor, expiresMs, ...added };
}

export function encodeLedgerRecord(value: LedgerRecord): Bytes {
  return pack({ ...value, events: value.events.map(eventWire) });
}

/** Encoded size of `events`, without the record header. */
export function eventsBytes(events: readonly LedgerEvent[]): number {
  return pack(events.map(eventWire)).length;
}

export const decodeLedgerRecord: (bytes: Bytes) => Result<LedgerRecord> = unpackerOf(recordSchema, "a ledger record");

const decodeKinds = unpackerOf(
  z.object({ events: z.array(z.object({ kind: z.string(), version: z.unknown().optional() })) }),
  "a ledger record",
);

/** The cluster version that a record sets, even if its other events are unknown to this build; 0 if it sets none. */
export function versionRaisedBy(bytes: Bytes): number {
  const record = decodeKinds(bytes);
  return Number((record.ok && record.value.events.find(({ kind }) => kind === "clusterVersionRaised")?.version) || 0);
}

function eventWire(value: LedgerEvent): unknown {
  switch (value.kind) {
    case "tableCreated": {
      const fragments = value.fragments.map(({ id, from, to, group, replicas }) => [
        id,
        from,
        to ?? null,
        group,
        replicas,
      ]);
      return { kind: value.kind, table: tableWire(value.table), fragments };
    }
    case "splitStarted":
      return { ...value, at: value.at ?? null };
    case "primariesChanged":
      return { ...value, changes: value.changes.map(({ fragment, epoch, primary }) => [fragment, epoch, primary]) };
    default:
      return value;
  }
}
