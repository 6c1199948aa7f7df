import assert from "node:assert/strict";
import * as fc from "fast-check";
import { limits } from "../../../../src/base/config/limits.js";
import { encodeOrReferToChanges, noRequests } from "../../../../src/data/fragment/request-set.js";
import { createWindow, encodeWindowEntry } from "../../../../src/data/fragment/window.js";
import { type MemoryWindow, memoryWindow } from "./memory-window.js";

const one = (lsn: number, stampMs: number, ...ids: string[]) => ({
  lsn,
  stampMs,
  requests: { ...noRequests, writes: ids.map((requestId, first) => ({ requestId, first, count: 1 })) },
});

describe("the request window", () => {
  it("finds a request and its LSN", () => {
    const window = memoryWindow();
    window.add(one(1, 1000, "a", "b"));
    assert.deepEqual(window.find("b"), { lsn: 1, first: 1, count: 1 });
    assert.equal(window.find("c"), undefined);
  });

  it("reads a record once when all of its requests are retried", () => {
    const record = one(1, 0, ...Array.from({ length: 500 }, (_, n) => `id${n}`));
    let reads = 0;
    const get = () => {
      reads++;
      return encodeWindowEntry(0, record.requests);
    };
    const window = createWindow({ get }, 16);
    window.add(record);
    for (const { requestId, first } of record.requests.writes) assert.equal(window.find(requestId)?.first, first);
    assert.equal(reads, 1);
  });

  it("evicts by record timestamps, never by a local clock", () => {
    const window = memoryWindow();
    window.add(one(1, 1000, "old"));
    window.add(one(2, 1000 + limits.requestWindowMs, "young"));
    assert.deepEqual(numbersOf(window), [1, 2]);
    window.add(one(3, 1001 + limits.requestWindowMs, "younger"));
    assert.deepEqual(numbersOf(window), [2, 3]);
    assert.equal(window.find("old"), undefined);
    assert.equal(window.find("young")?.lsn, 2);
  });

  it("holds at most its limit of ids if records have no horizon", () => {
    const window = memoryWindow();
    const each = 512;
    for (let lsn = 1; lsn <= limits.requestWindow / each + 4; lsn++) {
      window.add(one(lsn, 0, ...Array.from({ length: each }, (_, index) => `${lsn}/${index}`)));
      assert.ok(window.stored.size * each <= limits.requestWindow);
    }
    assert.equal(window.find("1/0"), undefined);
  });

  it("is the same window on every replica that saw the same records", async () => {
    const record = fc.tuple(fc.integer({ min: 0, max: 400_000 }), fc.array(fc.nat(50), { maxLength: 4 }));
    await fc.assert(
      fc.property(fc.array(record, { maxLength: 60 }), fc.nat(60), (records, restart) => {
        const first = memoryWindow();
        let second = memoryWindow();
        records.forEach(([stampMs, ids], index) => {
          const next = one(index + 1, stampMs, ...new Set(ids.map(String)));
          first.add(next);
          second.add(next);
          if (index === restart) second = reload(second);
        });
        for (let id = 0; id <= 50; id++) assert.deepEqual(second.find(String(id)), first.find(String(id)));
      }),
    );
  });

  it("remembers its limit of writes whatever their results, receipts and outcomes, and bounds the results", () => {
    const window = memoryWindow();
    const each = 256;
    const records = limits.requestWindow / each;
    const add = (lsn: number) => window.add(withHorizon(window, committing(lsn, 0, each, 300)));
    for (let lsn = 1; lsn <= records + 1; lsn++) add(lsn);
    assert.deepEqual(window.find("1/0"), { lsn: 1, first: 0, count: 1, documents: undefined });
    assert.deepEqual(window.find(`${records}/7`)?.documents, [new Uint8Array(300).fill(7)]);
    add(records + 2);
    assert.deepEqual([window.find("1/0"), window.find("2/0")?.lsn], [undefined, 2]);
  });

  describe("with small limits", () => {
    const usual = { ...limits };
    beforeEach(() => Object.assign(limits, { requestWindow: 20, requestWindowItems: 80, requestResultBytes: 4000 }));
    afterEach(() => Object.assign(limits, usual));

    it("bounds the outcomes of transactions that write nothing", () => {
      const window = memoryWindow();
      for (let lsn = 1; lsn < 200; lsn++) {
        const requests = { ...noRequests, outcomes: [{ id: `t${lsn}`, isCommitted: false }] };
        window.add(withHorizon(window, { lsn, stampMs: 0, requests }));
      }
      assert.equal(window.stored.size, limits.requestWindowItems + 1);
    });

    it("is the same on the primary and on a replica that is copied during writes and a raise of the version", async () => {
      const step = fc.tuple(fc.nat(20_000), fc.nat(4), fc.constantFrom(10, 300, 900));
      const steps = fc.array(step, { minLength: 4, maxLength: 60, size: "max" });
      await fc.assert(
        fc.property(steps, fc.integer({ min: 1, max: 5 }), fc.nat(), (all, perChunk, raise) => {
          assertCopyConverges(all, perChunk, raise % all.length);
        }),
      );
    });
  });

  it("is the same on the primary and on a replica that is copied during writes without a horizon", async () => {
    const steps = fc.array(fc.tuple(fc.nat(60_000), fc.nat(3), fc.constant(10)), { minLength: 4, maxLength: 60 });
    await fc.assert(
      fc.property(steps, fc.integer({ min: 1, max: 5 }), (all, n) => assertCopyConverges(all, n, all.length)),
    );
  });
});

type WindowRecord = Parameters<MemoryWindow["add"]>[0];

/** A record of `count` transactions, each of which returns a document. */
function committing(lsn: number, stampMs: number, count: number, bytes: number): WindowRecord {
  const documents = Array.from({ length: count }, (_, n) => new Uint8Array(bytes).fill(n));
  const writes = documents.map((document, first) => ({
    ...{ requestId: `${lsn}/${first}`, first, count: 1 },
    result: encodeOrReferToChanges([document]),
  }));
  const receipts = writes.map(({ requestId, first }) => ({ tag: requestId, row: 0, first, count: 1 }));
  const outcomes = writes.map(({ requestId }) => ({ id: `t${requestId}`, isCommitted: true }));
  const changes = documents.map((document) => ({ position: document, document }));
  return { lsn, stampMs, changes, requests: { ...noRequests, writes, receipts, outcomes } };
}

function withHorizon(primary: MemoryWindow, record: WindowRecord): WindowRecord {
  return { ...record, requests: { ...record.requests, horizon: primary.horizonAt(record.lsn, record.stampMs) } };
}

/** The copy starts halfway, takes a chunk after each record, and then replays the log. */
function assertCopyConverges(
  steps: readonly (readonly [afterMs: number, writes: number, bytes: number])[],
  perChunk: number,
  raisedAt: number,
): void {
  const [primary, copy] = [memoryWindow(), memoryWindow()];
  const begun = Math.floor(steps.length / 2);
  const log: WindowRecord[] = [];
  for (const [index, [afterMs, writes, bytes]] of steps.entries()) {
    const plain = committing(index + 1, (log.at(-1)?.stampMs ?? 0) + afterMs, writes, index < raisedAt ? 10 : bytes);
    const record = index < raisedAt ? plain : withHorizon(primary, plain);
    primary.add(record);
    log.push(record);
    if (index < begun) continue;
    const cursor = numbersOf(copy).at(-1) ?? 0;
    const left = numbersOf(primary).filter((number) => number > cursor);
    for (const number of index === steps.length - 1 ? left : left.slice(0, perChunk))
      copy.restore(number, primary.stored.get(number) ?? assert.fail());
  }
  for (const record of log.slice(begun + 1)) copy.add(record);
  const contents = ({ stored }: MemoryWindow) => new Map([...stored].map(([number, value]) => [number, value.slice()]));
  assert.deepEqual(contents(copy), contents(primary));
  assert.deepEqual(reload(copy).horizonAt(99, 0), primary.horizonAt(99, 0));
}

function numbersOf({ stored }: MemoryWindow): number[] {
  return [...stored.keys()].sort((a, b) => a - b);
}

/** What a restart does: the window is rebuilt from the stored entries, in key order. */
function reload(before: MemoryWindow): MemoryWindow {
  const window = memoryWindow();
  for (const number of numbersOf(before)) window.restore(number, before.stored.get(number) ?? assert.fail());
  return window;
}
