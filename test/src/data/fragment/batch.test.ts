import assert from "node:assert/strict";
import { limits } from "../../../../src/base/config/limits.js";
import type { Batch } from "../../../../src/data/fragment/batch.js";
import { expiryOf, withExpiry } from "../../../../src/data/fragment/expiry.js";
import { rowKey, rowValue } from "../../../../src/data/fragment/layout.js";
import { versionOf } from "../../../../src/data/fragment/record.js";
import { emptyReplica, type Replica } from "../../../../src/data/fragment/replica.js";
import { noRequests } from "../../../../src/data/fragment/request-set.js";
import type { Store } from "../../../../src/data/fragment/store.js";
import { decodeWindowEntry, encodeWindowEntry } from "../../../../src/data/fragment/window.js";
import { decodeChange } from "../../../../src/data/query/change.js";
import { decodeDocument, encodeDocument } from "../../../../src/data/query/document.js";
import type { OpResult } from "../../../../src/data/query/exec.js";
import { decodeFilter } from "../../../../src/data/query/filter.js";
import type { WriteAct, WriteStep } from "../../../../src/data/query/query.js";
import { must } from "../../../results.js";
import { plainBatch } from "./memory-fragment.js";
import { memoryWindow } from "./memory-window.js";

const position = (name: string) => new TextEncoder().encode(name);
const document = (value: unknown) => {
  const encoded = encodeDocument(value);
  assert.ok(encoded.ok);
  return encoded.value;
};
const step = (act: WriteAct, name: string, value?: unknown, ifVersion?: number): WriteStep => ({
  act,
  position: position(name),
  document: value === undefined ? new Uint8Array(0) : document(value),
  ...(ifVersion === undefined ? {} : { ifVersion }),
});

function setUp(rows: Record<string, { version: number; value: unknown }> = {}): { replica: Replica; store: Store } {
  const replica = emptyReplica(16, 1, { from: new Uint8Array(0), to: undefined });
  replica.lsn = 9;
  const kept = new Map<string, Uint8Array>();
  for (const [name, { version, value }] of Object.entries(rows)) {
    kept.set(Buffer.from(rowKey(1, position(name))).toString("hex"), rowValue(version, document(value)));
  }
  return { replica, store: { get: (key) => kept.get(Buffer.from(key).toString("hex")), range: () => [] } };
}
function codeOf(result: OpResult | "full"): string {
  assert.ok(result !== "full" && result.op === "fault", JSON.stringify(result));
  return result.fault.code;
}

/** Rows do not expire unless a test sets a TTL. */
const now = { timeMs: 1_000_000, ttlMs: Number.POSITIVE_INFINITY };

describe("a batch", () => {
  it("changes only rows in the range of its fragment", () => {
    const replica = emptyReplica(16, 1, { from: position("b"), to: position("m") });
    const store: Store = { get: () => rowValue(1, withExpiry(document({}), 5)), range: () => [] };
    const batch = plainBatch(replica, store, memoryWindow(), now);
    batch.deleteExpired(["a", "b", "m", "z"].map(position));
    assert.deepEqual(batch.changes, [{ position: position("b"), document: undefined }]);
    assert.equal(batch.rowsDelta, -1);
    assert.throws(() => batch.add({ requestId: "1", steps: [step("put", "m", {})] }), { name: "InvariantViolation" });
  });

  it("gives every change its own version and sees earlier changes of the same batch", () => {
    const { replica, store } = setUp();
    const batch = plainBatch(replica, store, memoryWindow(), now);
    assert.deepEqual(batch.add({ requestId: "1", steps: [step("put", "k", { n: 1 })] }), {
      op: "write",
      versions: [versionOf(10, 0)],
    });
    assert.equal(codeOf(batch.add({ requestId: "2", steps: [step("insert", "k", { n: 2 })] })), "EXISTS");
    assert.deepEqual(batch.add({ requestId: "3", steps: [step("update", "k", { m: 3 }, versionOf(10, 0))] }), {
      op: "write",
      versions: [versionOf(10, 1)],
    });
    assert.deepEqual(decodeDocument(batch.changes[1]?.document as Uint8Array), { n: 1, m: 3 });
  });

  it("applies all steps of a request or none", () => {
    const { replica, store } = setUp();
    const batch = plainBatch(replica, store, memoryWindow(), now);
    const result = batch.add({ requestId: "1", steps: [step("put", "a", {}), step("update", "missing", {})] });
    assert.equal(codeOf(result), "NOT_FOUND");
    assert.equal(batch.changes.length, 0);
    assert.equal(codeOf(batch.add({ requestId: "2", steps: [step("delete", "a", undefined, 5)] })), "CONFLICT");
  });

  it("reports the row's version when a condition fails, or 0 for a missing row", () => {
    const { replica, store } = setUp({ k: { version: 77, value: {} } });
    const batch = plainBatch(replica, store, memoryWindow(), now);
    const result = batch.add({ requestId: "1", steps: [step("put", "k", {}, 0)] });
    assert.ok(result !== "full" && result.op === "fault");
    assert.deepEqual(result.fault.detail, { held: 77, asked: 0 });
    assert.equal(codeOf(batch.add({ requestId: "2", steps: [step("put", "new", {}, 3)] })), "CONFLICT");
    assert.equal((batch.add({ requestId: "3", steps: [step("put", "new", {}, 0)] }) as OpResult).op, "write");
  });

  it("repeats the original reply for a retry, from the window or the batch", () => {
    const { replica, store } = setUp();
    const window = memoryWindow();
    window.add({
      lsn: 4,
      stampMs: 0,
      requests: { ...noRequests, writes: [{ requestId: "before", first: 2, count: 1 }] },
    });
    const batch = plainBatch(replica, store, window, now);
    assert.deepEqual(batch.add({ requestId: "before", steps: [step("put", "k", {})] }), {
      op: "write",
      versions: [versionOf(4, 2)],
    });
    const first = batch.add({ requestId: "now", steps: [step("put", "k", {})] });
    assert.deepEqual(batch.add({ requestId: "now", steps: [step("put", "k", {})] }), first);
    assert.equal(batch.changes.length, 1);
    assert.equal(
      codeOf(batch.add({ requestId: "now", steps: [step("put", "a", {}), step("put", "b", {})] })),
      "BAD_REQUEST",
    );
  });

  it("rejects a reused request id, in the window and in the batch, and writes nothing", () => {
    const { replica, store } = setUp();
    const steps = [step("put", "k", { n: 1, m: "x" })];
    const others: (readonly WriteStep[])[] = [
      [step("put", "other", { n: 1, m: "x" })],
      [step("put", "k", { n: 2, m: "x" })],
      [step("insert", "k", { n: 1, m: "x" })],
      [step("delete", "k")],
      [...steps, ...steps],
    ];
    const first = plainBatch(replica, store, memoryWindow(), now);
    first.add({ requestId: "r", steps });
    const window = memoryWindow();
    const { requests } = first;
    window.add({ lsn: 10, stampMs: 0, requests });
    const stored = decodeWindowEntry(encodeWindowEntry(0, requests));
    assert.deepEqual(stored?.requests, requests);
    const later = plainBatch({ ...replica, lsn: 10 }, store, window, now);
    for (const batch of [first, later]) {
      const { length } = batch.changes;
      for (const other of others) assert.equal(codeOf(batch.add({ requestId: "r", steps: other })), "BAD_REQUEST");
      const again = [step("put", "k", { m: "x", n: 1 }, 3)];
      assert.deepEqual(batch.add({ requestId: "r", steps: again }), { op: "write", versions: [versionOf(10, 0)] });
      assert.equal(batch.changes.length, length);
    }
  });

  it("is full before a record grows past its limit", () => {
    const { replica, store } = setUp();
    const batch = plainBatch(replica, store, memoryWindow(), now);
    const big = { text: "x".repeat(200_000) };
    assert.equal((batch.add({ requestId: "1", steps: [step("put", "a", big)] }) as OpResult).op, "write");
    assert.equal((batch.add({ requestId: "2", steps: [step("put", "b", big)] }) as OpResult).op, "write");
    assert.equal(batch.add({ requestId: "3", steps: [step("put", "c", big)] }), "full");
    const alone = plainBatch(replica, store, memoryWindow(), now);
    assert.equal(
      codeOf(alone.add({ requestId: "4", steps: ["a", "b", "c"].map((name) => step("put", name, big)) })),
      "TOO_LARGE",
    );
    assert.ok(limits.recordBytes < 1024 * 1024);
  });

  it("applies field operators to the row's state in the batch, and returns documents on request", () => {
    const { replica, store } = setUp({ stock: { version: 7, value: { left: 2 } } });
    const batch = plainBatch(replica, store, memoryWindow(), now);
    const take = { ...step("change", "stock"), change: must(decodeChange({ left: { add: -1, min: 0 } })) };
    const left = ["1", "2", "3"].map((requestId) => {
      const result = batch.add({ requestId, steps: [take], returnDoc: true });
      return result !== "full" && result.op === "write"
        ? decodeDocument(result.documents?.[0] as Uint8Array)
        : codeOf(result);
    });
    assert.deepEqual(left, [{ left: 1 }, { left: 0 }, "CONFLICT"]);
  });

  it("answers a retry with the documents of the first try, though the row has changed since", () => {
    const { replica, store } = setUp();
    const change = must(decodeChange({ n: { add: 1 } }));
    const count = { ...step("change", "n"), change, upsert: true as const };
    const counted = (batch: Batch, requestId: string): unknown => {
      const result = batch.add({ requestId, steps: [count], returnDoc: true });
      assert.ok(result !== "full" && result.op === "write", JSON.stringify(result));
      return [result.versions, result.documents?.map((one) => decodeDocument(one as Uint8Array))];
    };
    const batch = plainBatch(replica, store, memoryWindow(), now);
    const first = counted(batch, "first");
    assert.deepEqual(first, [[versionOf(10, 0)], [{ n: 1 }]]);
    assert.deepEqual(counted(batch, "second"), [[versionOf(10, 1)], [{ n: 2 }]]);
    assert.deepEqual(counted(batch, "first"), first);
    const window = memoryWindow();
    const stored = decodeWindowEntry(encodeWindowEntry(0, batch.requests));
    window.add({ lsn: 10, stampMs: 0, requests: stored?.requests ?? noRequests });
    const later = plainBatch({ ...replica, lsn: 10 }, store, window, now);
    assert.deepEqual(counted(later, "first"), first);
    assert.equal(later.changes.length, 0);
  });

  it("evaluates conditions on the current row and reports its values", () => {
    const { replica, store } = setUp({ book: { version: 7, value: { stock: 0 } } });
    const batch = plainBatch(replica, store, memoryWindow(), now);
    const condition = must(decodeFilter({ stock: { ge: 1 } }));
    const result = batch.add({ requestId: "1", steps: [{ ...step("put", "book", {}), condition }] });
    assert.ok(result !== "full" && result.op === "fault");
    assert.deepEqual([result.fault.code, result.fault.detail], ["CONFLICT", { held: 7, found: [["stock", 0]] }]);
    assert.equal(codeOf(batch.add({ requestId: "2", steps: [{ ...step("delete", "none"), condition }] })), "CONFLICT");
    const absent = must(decodeFilter({ stock: { exists: false } }));
    const made = batch.add({ requestId: "3", steps: [{ ...step("put", "new", {}), condition: absent }] });
    assert.equal((made as OpResult).op, "write");
  });

  it("treats an expired row as absent, but counts it until it is deleted", () => {
    const { replica, store } = setUp();
    const early = plainBatch(replica, store, memoryWindow(), { timeMs: 1000, ttlMs: 50 });
    early.add({ requestId: "1", steps: [step("put", "k", { a: 1 })] });
    assert.equal(early.rowsDelta, 1);
    const [change] = early.changes;
    const row = rowValue(versionOf(10, 0), change?.document as Uint8Array);
    const later = { ...store, get: () => row };
    const alive = plainBatch(replica, later, memoryWindow(), { timeMs: 1049, ttlMs: 50 });
    assert.equal(codeOf(alive.add({ requestId: "2", steps: [step("insert", "k", { a: 2 })] })), "EXISTS");
    const ended = plainBatch(replica, later, memoryWindow(), { timeMs: 1050, ttlMs: 50 });
    assert.equal(codeOf(ended.add({ requestId: "3", steps: [step("update", "k", { b: 2 })] })), "NOT_FOUND");
    assert.equal((ended.add({ requestId: "4", steps: [step("insert", "k", { a: 2 })] }) as OpResult).op, "write");
    assert.equal(ended.rowsDelta, 0);
    const sweep = plainBatch(replica, later, memoryWindow(), { timeMs: 1050, ttlMs: 50 });
    sweep.deleteExpired([position("k")]);
    assert.deepEqual([sweep.changes, sweep.rowsDelta], [[{ position: position("k"), document: undefined }], -1]);
    alive.deleteExpired([position("k")]);
    assert.deepEqual(alive.changes, []);
  });

  it("preserves the expiry time on updates, can change it alone, and rejects one in the past", () => {
    const { replica, store } = setUp();
    const batch = plainBatch(replica, store, memoryWindow(), { timeMs: 1000, ttlMs: Number.POSITIVE_INFINITY });
    const write = (requestId: string, one: WriteStep) => batch.add({ requestId, steps: [one] });
    write("1", { ...step("put", "k", { a: 1 }), expiry: { afterMs: 50 } });
    write("2", step("update", "k", { b: 1 }));
    write("3", { ...step("change", "k"), change: [], expiry: { atMs: 5000 } });
    write("4", step("put", "k", { c: 1 }));
    const ends = batch.changes.map(({ document }) => expiryOf(document as Uint8Array));
    assert.deepEqual(ends, [1050, 1050, 5000, Number.POSITIVE_INFINITY]);
    const rejected = write("5", { ...step("put", "k", {}), expiry: { atMs: 999 } });
    assert.equal(codeOf(rejected), "BAD_REQUEST");
    assert.equal(rejected !== "full" && rejected.op === "fault" && rejected.fault.detail?.expired, true);
  });
});
