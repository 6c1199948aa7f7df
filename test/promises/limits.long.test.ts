// The limits of docs/reference/limits.md and of transactions that take more than one request to reach, and limits that
// are reached together.

import assert from "node:assert/strict";
import type { Dispatcher } from "../../actors/router/dispatcher.js";
import { faultIn } from "../../actors/router/faults.js";
import { createRequestTracker } from "../../actors/router/request-tracker.js";
import { limits } from "../../src/base/config/limits.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { seededRandom } from "../../src/base/kernel/random.js";
import { capacityFault } from "../../src/control/ledger/capacity.js";
import { noRequests } from "../../src/data/fragment/request-set.js";
import { maxRowWithClaimsBytes } from "../../src/data/query/claims.js";
import { encodeDocument } from "../../src/data/query/document.js";
import { SimulatedCluster } from "../actors/router/simulated-cluster.js";
import { pageText } from "../project/docs/pages.js";
import { must } from "../results.js";
import { memoryWindow } from "../src/data/fragment/memory-window.js";
import { times } from "../src/data/query/costly.js";

const KiB = 1024;
const page = pageText("docs/reference/limits.md");
const x = (length: number): string => "x".repeat(length);

/** A document of exactly this many encoded bytes. */
function sized(bytes: number, more: Fields = {}): Fields {
  const overhead = must(encodeDocument({ ...more, pad: x(bytes - 16 * KiB) })).length - (bytes - 16 * KiB);
  return { ...more, pad: x(bytes - overhead) };
}

describe("the manual on limits", function () {
  this.timeout(120_000);
  const usual = { ...limits };
  let cluster: SimulatedCluster;
  beforeEach(() => {
    cluster = new SimulatedCluster();
    cluster.create("t");
  });
  afterEach(() => {
    Object.assign(limits, usual);
    cluster.world.close();
  });

  const refusal = (op: string, body: Fields, table = "t") => faultIn(cluster.send(table, op, body)());
  const add = (requestId: string, key = "n"): Fields =>
    cluster.ok("t", "change", { key, change: { n: { add: 1 } }, upsert: true, returnDoc: true, requestId });
  function secondsOf(request: () => void): number {
    const { clock } = cluster.world;
    const startMs = clock.nowMs;
    request();
    return Math.round((clock.nowMs - startMs) / 1000);
  }

  it("replyBytes: a getMany fails beyond it, and a scan returns a cursor", () => {
    const keys = ["a", "b", "c", "d"];
    for (const key of keys) cluster.ok("t", "put", { key, doc: sized(limits.replyBytes / 4) });
    assert.equal(refusal("getMany", { keys }), undefined);
    cluster.ok("t", "put", { key: "d", doc: sized(limits.replyBytes / 4 + 1) });
    const why = refusal("getMany", { keys });
    assert.deepEqual([why?.code, why?.detail?.limit], ["TOO_LARGE", limits.replyBytes]);
    assert.match(why?.message ?? "", /fewer keys/);
    const first = cluster.ok("t", "scan", {});
    const rest = cluster.ok("t", "scan", { cursor: first.cursor ?? assert.fail("all rows in one reply") });
    assert.equal([first.rows, rest.rows].flat().length, 4);
  });

  it("groupsBytes: the values and about 25 bytes for each aggregate", () => {
    const request = { aggregates: times(8, (at) => ({ fn: "count", as: `n${at}` })), groupBy: ["v"] };
    const outcomes = [35, 15].map((bytesPerAggregate) => {
      const length = limits.groupsBytes / 64 - 8 * bytesPerAggregate;
      for (let key = 0; key < 64; key++) cluster.ok("t", "put", { key: `${key}`, doc: { v: `${key}`.padEnd(length) } });
      return refusal("aggregate", request);
    });
    assert.deepEqual([outcomes[0], outcomes[1]?.code], [undefined, "TOO_MANY_GROUPS"]);
    assert.match(outcomes[1]?.message ?? "", RegExp(`${limits.groupsBytes} bytes.*group by fewer`));
  });

  it("defaultDeadlineMs", () => {
    for (const seat of cluster.world.seatsOf("node")) cluster.world.restSeat(seat, "an outage");
    const get = () => assert.ok(refusal("get", { key: "a", deadlineMs: undefined }));
    assert.equal(secondsOf(get), limits.defaultDeadlineMs / 1000);
  });

  it("watchDefaultWaitMs", () => {
    const { cursor } = cluster.ok("t", "watch", { waitMs: 0 });
    const watch = () => assert.deepEqual(cluster.ok("t", "watch", { cursor }).changes, []);
    assert.equal(secondsOf(watch), limits.watchDefaultWaitMs / 1000);
  });

  it("requestWindowMs", () => {
    add("first");
    const counts = [limits.requestWindowMs - 1000, 2000].map((ms) => {
      cluster.pass(ms);
      add(`after ${ms}`.replace(" ", "-"), "other");
      return add("first").doc;
    });
    assert.deepEqual(counts, [{ n: 1 }, { n: 2 }]);
  });

  it("requestWindow", () => {
    Object.assign(limits, { requestWindow: 8 });
    add("first");
    for (let n = 1; n < limits.requestWindow; n++) add(`later-${n}`, "other");
    assert.deepEqual(add("first").doc, { n: 1 });
    // A record evicts what the records before it have displaced.
    for (const id of ["last", "evicting"]) add(id, "other");
    assert.deepEqual(add("first").doc, { n: 2 });
  });

  it("requestWindowItems", () => {
    Object.assign(limits, { requestWindowItems: 8 });
    const window = memoryWindow();
    const isKept = times(limits.requestWindowItems + 2, (at) => {
      const outcomes = [{ id: `t${at}`, isCommitted: false }];
      const requests = { ...noRequests, outcomes, horizon: window.horizonAt(at + 1, 0) };
      window.add({ lsn: at + 1, stampMs: 0, requests });
      return window.stored.has(1);
    });
    assert.deepEqual(isKept.slice(-2), [true, false]);
  });

  it("requestResultBytes", () => {
    Object.assign(limits, { requestResultBytes: 1024 * KiB });
    cluster.ok("t", "put", { key: "n", doc: sized(100 * KiB) });
    for (let n = 1; n <= 10; n++) add(`r${n}`);
    assert.equal(Object(add("r1").doc).n, 1);
    for (const id of ["r11", "r12"]) add(id);
    assert.deepEqual([add("r1").doc, Object(add("r3").doc).n], [null, 3]);
  });

  /** How many requests of the user a router admits, and why it rejects the next. */
  function admitted(user: string): readonly [number, string] {
    const tracker = createRequestTracker({} as Dispatcher);
    const caller = { user, group: user, trace: undefined, arrival: undefined, reserveAccess: 0 };
    const context = { nowMs: 0, wallMs: 0, random: seededRandom(1) };
    const results = times(limits.routerRequests + 1, () => tracker.admit("inbox" as never, caller, context));
    const last = results.at(-1);
    return [results.filter(({ ok }) => ok).length, last?.ok === false ? last.fault.code : "ok"];
  }

  it("routerRequests", () => assert.deepEqual(admitted(""), [limits.routerRequests, "OVERLOADED"]));

  it("userShare", () => assert.deepEqual(admitted("ann"), [limits.routerRequests * limits.userShare, "OVERLOADED"]));

  describe("in combination", () => {
    function createUnique(): void {
      cluster.create("u", ["m"]);
      cluster.ok("_cluster", "createIndex", { table: "u", name: "v", fields: ["v"], unique: true });
      cluster.pass(3000);
    }

    it("limits a unique value to about 1,000 bytes", () => {
      createUnique();
      const codes = [1000, 1030].map((length) => refusal("put", { key: "a", doc: { v: x(length) } }, "u")?.code);
      assert.deepEqual(codes, [undefined, "TOO_LARGE"]);
    });

    it("limits a document and its unique values together, and counts a list member twice", () => {
      assert.ok(page.includes(`${maxRowWithClaimsBytes() / KiB} KiB together`));
      createUnique();
      cluster.ok("_cluster", "createIndex", { table: "u", name: "w", fields: ["w"], unique: true });
      cluster.pass(3000);
      // A member takes about 1 KiB as a unique value.
      const list = (length: number): string[] => times(length, (at) => `${at}`.padEnd(995));
      const put = (key: string, members: number) => {
        const values = { v: list(64), w: list(members - 64) };
        const doc = { ...values, pad: x(255 * KiB - must(encodeDocument(values)).length) };
        return refusal("put", { key, doc }, "u");
      };
      const why = put("a", 127);
      assert.deepEqual([why?.code, why?.detail?.limit, put("a", 122)], ["TOO_LARGE", 504 * KiB, undefined]);
    });

    it("limits the fragments of a control partition, each counted with its bounds", () => {
      const view = cluster.views()[0] ?? assert.fail();
      const [, mib, each] = /may take (\d+) MiB, each counted as (\d+) bytes/.exec(page)?.map(Number) ?? [];
      const room = Number(mib) * KiB * KiB - Number(each) * (view.fragments.size + 1);
      const adding = (bytes: number) =>
        capacityFault(view, [{ from: new Uint8Array(bytes - 5), to: new Uint8Array(5) }]);
      assert.deepEqual([adding(room), adding(room + 1)?.code], [undefined, "NOT_POSSIBLE"]);
    });

    it("writes nothing if a transaction's rows in one fragment exceed 512 KiB after its updates", () => {
      cluster.create("other");
      const keys = ["a", "b", "c"];
      for (const key of keys) cluster.ok("t", "put", { key, doc: sized(168 * KiB) });
      const run = (bytes: number) => {
        const updates = keys.map((key) => ({ table: "t", op: "update", key, patch: { more: x(bytes) } }));
        const ops = [{ table: "other", op: "put", key: "k", doc: { bytes } }, ...updates];
        return refusal("transact", { ops }, "_cluster")?.code;
      };
      assert.deepEqual([run(2 * KiB), run(3 * KiB)], [undefined, "TOO_LARGE"]);
      assert.deepEqual(
        [cluster.get("other", "k")?.doc, cluster.get("t", "a")?.doc.more],
        [{ bytes: 2 * KiB }, x(2 * KiB)],
      );
    });

    it("accepts a row that is at the limits of key, size, depth, elements and names at once", () => {
      createUnique();
      const deep = times(limits.documentDepth - 1, () => 0).reduce<unknown>((inner) => ({ d: inner }), 1);
      const fields = { v: x(1000), [x(limits.fieldNameBytes)]: deep };
      const list = times(limits.documentNodes - limits.documentDepth - 3, () => 0);
      const rest = must(encodeDocument({ ...fields, list, pad: x(100 * KiB) })).length - 100 * KiB;
      const doc = { ...fields, list, pad: x(limits.documentBytes - rest) };
      const row = { key: x(limits.keyBytes - 8), doc, ttlMs: 60_000, requestId: x(limits.requestIdLength) };
      cluster.ok("u", "put", row);
      assert.deepEqual(cluster.get("u", row.key)?.doc, doc);
      assert.equal(refusal("update", { key: row.key, patch: { one: 1 } }, "u")?.code, "TOO_LARGE");
      cluster.ok("u", "delete", { key: row.key });
    });
  });
});
