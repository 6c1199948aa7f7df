// Tests that import batches rows by fragment, preserves their order per key, and slows down under overload.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { boundsOf } from "../../../cluster/bulk/fragment-map.js";
import type { CheckedRow } from "../../../cluster/bulk/row-check.js";
import { createRowWriter, type RowWriter, type RowWriterOptions } from "../../../cluster/bulk/row-writer.js";
import { createSeenKeys } from "../../../cluster/bulk/seen-keys.js";
import { FaultError, type Table } from "../../../cluster/client/index.js";
import { loadHash } from "../../../cluster/platform/hash.js";
import { UsageError } from "../../../scripts/cli/failure.js";
import { forget, markOf, readProgress, saveRows } from "../../../scripts/cli/resume-file.js";
import { type FaultCode, fault } from "../../../src/base/kernel/fault.js";
import { hashRange, positionOf } from "../../../src/data/table/key.js";
import { must } from "../../results.js";

interface Sent {
  readonly keys: readonly unknown[];
  readonly requestId: string;
  done(): void;
  fail(code: FaultCode): void;
}

const options: RowWriterOptions = { inFlightRows: 1000, deadlineMs: 1000, stallTimeoutMs: 1000, skipped: 0 };
const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** The first character of a key is its fragment. */
function writing(over: Partial<RowWriterOptions> = {}): { readonly sent: Sent[]; readonly writer: RowWriter } {
  const sent: Sent[] = [];
  const send = (keys: readonly unknown[], { requestId }: { requestId: string }): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const fail = (code: FaultCode): void => reject(new FaultError(fault(code, code, { retryAfterMs: 0 })));
      sent.push({ keys, requestId, done: () => resolve({}), fail });
    });
  const table = {
    put: (key: unknown, _doc: unknown, how: { requestId: string }) => send([key], how),
    batch: (ops: readonly { key: unknown }[], how: { requestId: string }) =>
      send(
        ops.map((op) => op.key),
        how,
      ),
  };
  const map = { at: (position: Uint8Array) => position[0] ?? 0, refresh: () => Promise.resolve() };
  return { sent, writer: createRowWriter(table as unknown as Table<object>, map, { ...options, ...over }) };
}

function row(number: number, key: string): CheckedRow {
  return { number, key, doc: new Uint8Array(1), position: Buffer.from(key) };
}

async function addAll(writer: RowWriter, keys: readonly string[]): Promise<void> {
  for (const [at, key] of keys.entries()) await writer.add(row(at + 1, key));
}

describe("import: the row writer", () => {
  it("batches rows by fragment, and reports only contiguous progress", async () => {
    const { sent, writer } = writing();
    await addAll(writer, ["a1", "b1", "a2", "c1"]);
    const end = writer.finish();
    await settled();
    assert.deepEqual(
      sent.map(({ keys }) => keys),
      [["a1", "a2"], ["b1"], ["c1"]],
    );
    sent[2]?.done();
    sent[1]?.done();
    await settled();
    assert.equal(writer.acknowledged, 0);
    sent[0]?.done();
    await end;
    assert.equal(writer.acknowledged, 4);
  });

  it("starts with one row in a table with a unique index, and then grows", async () => {
    const { sent, writer } = writing({ isOrdered: true, deadlineMs: 1e9 });
    const keys = Array.from({ length: 100 }, (_, n) => `a${n}`);
    const end = addAll(writer, keys).then(() => writer.finish());
    while (writer.acknowledged < keys.length) await settled().then(() => sent.at(-1)?.done());
    await end;
    assert.equal(sent[0]?.keys.length, 1);
    assert.ok(sent.length < 10, `${sent.length} batches`);
  });

  it("delays a row while an earlier one with the same key is in flight", async () => {
    const { sent, writer } = writing();
    // Two rows of this size do not fit into one batch.
    const large = (number: number, key: string): CheckedRow => ({ ...row(number, key), doc: new Uint8Array(100_000) });
    await writer.add(large(1, "a1"));
    await writer.add(large(2, "a2"));
    const again = writer.add(large(3, "a1"));
    await settled();
    assert.deepEqual(
      sent.map(({ keys }) => keys),
      [["a1"]],
    );
    sent[0]?.done();
    await again;
    const end = writer.finish();
    await settled();
    for (const one of sent.slice(1)) one.done();
    await end;
    assert.deepEqual(
      sent.map(({ keys }) => keys),
      [["a1"], ["a2"], ["a1"]],
    );
  });

  it("holds a row back when the full batch before it has the same key", async () => {
    const { sent, writer } = writing();
    const large = (number: number): CheckedRow => ({ ...row(number, "a1"), doc: new Uint8Array(100_000) });
    await writer.add(large(1));
    const end = writer.add(large(2)).then(() => writer.finish());
    await settled();
    assert.equal(sent.length, 1);
    sent[0]?.done();
    await settled();
    sent[1]?.done();
    await end;
  });

  it("skips exactly the rows that have expired by the clock of the node, in few requests", async () => {
    const rejection = fault("BAD_REQUEST", "any text", { expired: true });
    const stored: number[] = [];
    let requests = 0;
    const batch = async (steps: readonly { expiresAt: Date }[]): Promise<void> => {
      requests++;
      const times = steps.map(({ expiresAt }) => expiresAt.getTime());
      if (times.some((ms) => ms <= 300)) throw new FaultError(rejection);
      stored.push(...times);
    };
    const table = { batch, put: (_key: unknown, _doc: unknown, step: { expiresAt: Date }) => batch([step]) };
    const writer = createRowWriter(table as unknown as Table<object>, { at: () => 0, refresh: settled }, options);
    for (let n = 1; n <= 400; n++) await writer.add({ ...row(n, `a${n}`), expiresAt: new Date(n) });
    await writer.finish();
    assert.deepEqual([stored.length, writer.expired, writer.acknowledged], [100, 300, 400]);
    assert.ok(requests < 20, `${requests} requests`);
  });

  it("learns of a split without being refused", async () => {
    let refreshes = 0;
    const map = { at: () => 0, refresh: async () => void refreshes++ };
    const writer = createRowWriter({} as Table<object>, map, options);
    const laterMs = performance.now() + 60_000;
    performance.now = () => laterMs;
    const added = writer.add(row(1, "a"));
    Reflect.deleteProperty(performance, "now");
    await added;
    assert.equal(refreshes, 1);
  });

  it("retries indefinitely under overload, with the same request id", async () => {
    const { sent, writer } = writing({ stallTimeoutMs: 0 });
    await addAll(writer, ["a1", "a2"]);
    const end = writer.finish();
    for (let tries = 0; tries < 20; tries++) {
      while (sent.length === tries) await settled();
      sent[tries]?.fail("OVERLOADED");
    }
    while (sent.length === 20) await settled();
    sent[20]?.done();
    await end;
    assert.equal(new Set(sent.map(({ requestId }) => requestId)).size, 1);
    assert.equal(writer.acknowledged, 2);
  });

  it("stops on a persistent or non-retryable error", async () => {
    for (const code of ["FORBIDDEN", "UNAVAILABLE"] as const) {
      const { sent, writer } = writing({ stallTimeoutMs: -1 });
      await addAll(writer, ["a1", "b1"]);
      const end = writer.finish();
      await settled();
      sent[0]?.done();
      sent[1]?.fail(code);
      await assert.rejects(end, (error) => error instanceof FaultError && error.code === code);
      assert.equal(writer.acknowledged, 1);
    }
  });

  it("halves a batch that spans fragments, preserving the order of duplicate keys", async () => {
    const { sent, writer } = writing();
    await addAll(writer, ["a1", "a2", "a1", "a3"]);
    const end = writer.finish();
    await settled();
    sent[0]?.fail("SPANS_FRAGMENTS");
    while (sent.length < 2) await settled();
    await settled();
    assert.deepEqual(sent[1]?.keys, ["a1", "a2"]);
    assert.equal(sent.length, 2);
    sent[1]?.done();
    while (sent.length < 3) await settled();
    assert.deepEqual(sent[2]?.keys, ["a1", "a3"]);
    sent[2]?.done();
    await end;
  });

  it("releases waiting callers after an interrupt", async () => {
    const { writer } = writing();
    await addAll(writer, ["a1"]);
    const end = writer.finish();
    writer.abort(new Error("enough"));
    await assert.rejects(end, /enough/);
  });
});

describe("import: bookkeeping", () => {
  it("maps rows to fragments using the reported bounds", async () => {
    const hash = await loadHash();
    const cuts = hashRange(4).map(({ from }) => from);
    const told = cuts.map((from) => ({ from: from.length === 0 ? null : `0x${Buffer.from(from).toString("hex")}` }));
    assert.deepEqual(
      boundsOf({ partitioning: "hash" }, told, hash),
      cuts.slice(1).map((cut) => Buffer.from(cut)),
    );
    const range = { partitioning: "range", key: { partition: "string", sort: "number" } } as const;
    const [bound] = boundsOf(range, [{ from: null }, { from: "m" }], hash);
    const below = must(positionOf(range, ["lz", 5], hash));
    const above = must(positionOf(range, ["m", 0], hash));
    assert.ok(bound !== undefined && Buffer.compare(below, bound) < 0 && Buffer.compare(bound, above) <= 0);
  });

  it("detects duplicate keys", async () => {
    await fc.assert(
      fc.property(fc.array(fc.bigInt({ min: 0n, max: 5000n }), { maxLength: 9000 }), (hashes) => {
        const seen = createSeenKeys();
        const known = new Set<bigint>();
        for (const hash of hashes.map((one) => one || 1n)) {
          assert.equal(seen.add(hash), known.has(hash));
          known.add(hash);
        }
      }),
      { numRuns: 20 },
    );
  });

  it("saves progress next to the file, and rejects it for other files", async () => {
    const folder = await mkdtemp(join(tmpdir(), "foreshard-cli-"));
    try {
      const file = join(folder, "rows.csv");
      await writeFile(file, "a\n1\n");
      const mark = await markOf(file, "load", ["a"]);
      assert.equal((await readProgress(file, mark)).rows, 0);
      await saveRows(file, mark, 17);
      assert.equal((await readProgress(file, mark)).rows, 17);
      await assert.rejects(readProgress(file, { ...mark, table: "other" }), UsageError);
      await writeFile(file, "a\n1\n2\n");
      await assert.rejects(async () => readProgress(file, await markOf(file, "load", ["a"])), UsageError);
      await forget(file);
      assert.equal((await readProgress(file, mark)).rows, 0);
    } finally {
      await rm(folder, { recursive: true });
    }
  });
});
