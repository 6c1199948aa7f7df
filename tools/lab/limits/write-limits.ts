// Writes of a given size, for the limits on keys, documents and requests.

import type { Key, WriteOptions } from "../../../cluster/client/index.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { Attempt, Boundary, Probe } from "./boundary.js";
import { type Contents, contentsOfSize, type Doc, keyText, noContents, unicodeText } from "./documents.js";
import { nested, times } from "./sequences.js";
import { deadline } from "./testbed.js";
import type { Send } from "./tracked-table.js";
import { expectEqual, type StoredRow } from "./verdicts.js";

type Write = (probe: Probe, rows: readonly StoredRow[]) => Promise<unknown>;

function send<T>(probe: Probe, rows: readonly StoredRow[], request: Send<T>): Promise<T> {
  probe.addNeighbours();
  return probe.table.write(rows, request, probe.client);
}

function put(probe: Probe, row: StoredRow, more: WriteOptions = {}): Promise<unknown> {
  return send(probe, [row], (table, options) => table.put(row.key, row.doc, { ...options, ...more }));
}

const batch: Write = (probe, rows) =>
  send(probe, rows, (table, options) =>
    table.batch(
      rows.map((row) => ({ op: "put", ...row })),
      options,
    ),
  );

const transaction: Write = (probe, rows) =>
  send(probe, rows, ({ name }, options) =>
    probe.client.transact(
      rows.map((row) => ({ table: name, op: "put", ...row })),
      options,
    ),
  );

/** Adds rows so that the write almost certainly spans fragments. */
function spanning({ table }: Probe, row: StoredRow): readonly StoredRow[] {
  return [row, ...times(6, () => table.row())];
}

function keys(keyOf: (random: Random, size: number) => Key): Boundary {
  const rowOf = ({ table, random }: Probe, size: number) => table.row(noContents, {}, keyOf(random, size));
  return {
    group: "keys",
    attempts: {
      put: (probe, size) => put(probe, rowOf(probe, size)),
      transaction: (probe, size) => transaction(probe, spanning(probe, rowOf(probe, size))),
    },
  };
}

function documents(contentsOf: (random: Random, size: number) => Contents): Boundary {
  const rowOf = ({ table, random }: Probe, size: number) => table.row(contentsOf(random, size));
  const inTwoWrites =
    (addTail: (row: StoredRow, tail: readonly unknown[]) => Send<{ version: number; doc?: Doc }>): Attempt =>
    async (probe, size) => {
      const { head, tail } = contentsOf(probe.random, size);
      const row = probe.table.row({ head, tail });
      await probe.table.put(probe.table.row({ head, tail: [] }, {}, row.key));
      const { doc = row.doc } = await send(probe, [row], addTail(row, tail));
      expectEqual("the returned document", doc, row.doc);
    };
  const change = (operator: (tail: readonly unknown[]) => { set: unknown } | { append: unknown }): Attempt =>
    inTwoWrites(
      ({ key, doc }, tail) =>
        (table, options) =>
          table.change(key, { checksum: { set: doc.checksum }, tail: operator(tail) }, options),
    );
  return {
    group: "documents",
    attempts: {
      put: (probe, size) => put(probe, rowOf(probe, size)),
      transaction: (probe, size) => transaction(probe, spanning(probe, rowOf(probe, size))),
      update: inTwoWrites(
        ({ key, doc }, tail) =>
          (table, options) =>
            table.update(key, { checksum: doc.checksum, tail }, options),
      ),
      set: change((tail) => ({ set: tail })),
      append: change(([element]) => ({ append: element })),
    },
  };
}

function batches(rowsOf: (probe: Probe, size: number) => readonly StoredRow[]): Boundary {
  return {
    group: "requests",
    attempts: {
      batch: (probe, size) => batch(probe, rowsOf(probe, size)),
      transaction: (probe, size) => transaction(probe, rowsOf(probe, size)),
    },
  };
}

function option(optionsOf: (size: number, random: Random) => WriteOptions): Boundary {
  return {
    group: "requests",
    attempts: { put: (probe, size) => put(probe, probe.table.row(), optionsOf(size, probe.random)) },
  };
}

/** What a default key takes in a hash table: the hash, a type, 16 characters and a terminator. */
const positionBytes = 22;

function rowsOfTotalSize({ table, random }: Probe, bytes: number): readonly StoredRow[] {
  const count = 2 + random.below(30);
  return times(count, (index) => table.rowOfSize(Math.floor((bytes + index) / count) - positionBytes));
}

/** Only a plain request has an exact size, because the library does not encode the request as a whole. */
async function requestOfSize({ bed, table, random }: Probe, bytes: number): Promise<void> {
  const keys = times(Math.floor(bytes / 603) - 1, () => keyText(random, 602));
  while (bytes - pack({ keys, ...deadline }).length > 1000) keys.push(keyText(random, 300));
  keys.push("k".repeat(bytes - pack({ keys, ...deadline }).length - 3));
  const { rows } = await bed.retry(() => bed.request(subjects.query(table.name, "getMany"), { keys, ...deadline }));
  expectEqual(
    "the result",
    rows,
    keys.map(() => null),
  );
}

export const writeLimits = {
  keyBytes: keys(keyText),
  keyDepth: keys((random, size) => [nested<Key>(size, keyText(random, 20), (inner) => [inner])]),
  documentBytes: documents(contentsOfSize),
  // The document and its tail are two levels.
  documentDepth: documents((_, size) => ({ head: "", tail: [nested<unknown>(size - 2, 1, (inner) => ({ inner }))] })),
  // The document has three fields, and its tail one element.
  documentNodes: documents((random, size) => ({ head: times(size - 4, () => random.below(100)), tail: [0] })),
  fieldNameBytes: documents((random, size) => ({ head: "", tail: [{ [unicodeText(random, size)]: 1 }] })),
  batchOps: batches(({ table }, size) => times(size, () => table.row())),
  batchBytes: batches(rowsOfTotalSize),
  requestBytes: { group: "requests", attempts: { getMany: requestOfSize } },
  requestIdLength: option((size, random) => ({
    requestId: String.fromCharCode(...times(size, () => 32 + random.below(95))),
  })),
  ttlMs: option((ttlMs) => ({ ttlMs })),
  latestExpiryMs: option((size) => ({ expiresAt: new Date(size) })),
  deadlineMs: option((deadlineMs) => ({ deadlineMs })),
} as const satisfies Record<string, Boundary>;
