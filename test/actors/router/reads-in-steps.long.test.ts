// Reads that take many deadlines, in a simulated cluster with slow disks and tiny slices.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { tenantUserOf } from "../../../src/api/tenant/credential.js";
import { limits } from "../../../src/base/config/limits.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { encodeStepCursor } from "../../../src/data/query/cursor.js";
import { decodeQuery } from "../../../src/data/query/decode.js";
import { must } from "../../results.js";
import { realCast } from "../../sim/actors.js";
import { hash } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

/** Some rows have no value to sort by. */
const rows = Array.from({ length: 300 }, (_, n) => {
  const value = (n * 37) % 101;
  const doc = { n, rare: n % 10 === 3, ...(n % 7 > 0 && { plain: value, indexed: value }) };
  return { key: `${n < 200 ? "rival" : "zeta"}/${1000 + n}`, doc };
});
const layout = { name: "t", partitioning: "range", key: { partition: "any" }, tenantKey: "prefix:/" } as const;
const sum = { aggregates: [{ fn: "count" }, { fn: "sum", field: "n" }] };
const total = [{ group: {}, count: 300, sum_n: 44_850 }];
const step = { partial: true, deadlineMs: 200 };

describe("router: reads in steps", function () {
  this.timeout(60_000);
  const { sliceRows } = limits;
  let cluster: SimulatedCluster;
  before(() => {
    cluster = new SimulatedCluster(realCast(hash), {}, { keepMs: 50, hitRate: 0, slowestMs: 60 });
    cluster.ok("_cluster", "createTable", { ...layout, splitAt: ["rival/1150"] });
    cluster.ok("_cluster", "createIndex", { table: "t", name: "i", fields: ["indexed"] });
    cluster.ok("t", "batch", { ops: rows.map((row) => ({ op: "put", ...row })) });
    cluster.pass(1000);
    Object.assign(limits, { sliceRows: 3 });
  });
  after(() => {
    Object.assign(limits, { sliceRows });
    cluster.world.close();
  });

  /** Follows the cursors, and repeats a step that timed out. Each of `events` happens while a step is running. */
  function replies(op: string, body: Fields, events: (() => unknown)[] = []): Fields[] {
    const all: Fields[] = [];
    for (let sent = 0; all.at(-1)?.cursor !== null; sent++) {
      assert.ok(sent < 300, "no progress");
      const answer = cluster.send("t", op, { ...body, ...step, cursor: all.at(-1)?.cursor });
      if (sent > 0) events.shift()?.();
      const why = faultIn(answer());
      if (why === undefined) all.push(answer());
      else assert.equal(why.code, "DEADLINE_EXCEEDED", why.message);
    }
    assert.equal(events.length, 0, "the read ended before all events");
    return all;
  }
  const keysIn = (pages: Fields[]) => pages.flatMap((page) => (page.rows as Fields[]).map(({ key }) => key));
  const split = () =>
    cluster.ok("_cluster", "split", { table: "t", fragment: cluster.fragments("t")[0], at: "rival/1075" });
  function merge(): void {
    const [left, right] = cluster.fragments("t");
    cluster.ok("_cluster", "merge", { table: "t", left, right });
  }

  it("gives a request without partial the whole result or an error", () => {
    assert.equal(faultIn(cluster.send("t", "aggregate", { ...sum, deadlineMs: 200 })())?.code, "DEADLINE_EXCEEDED");
    assert.deepEqual(cluster.ok("t", "aggregate", sum), { groups: total, rowsSeen: 300 });
  });

  for (const field of ["plain", "indexed"] as const)
    for (const [direction, sign] of [
      ["asc", 1],
      ["desc", -1],
    ] as const)
      it(`returns each row once in the order ${field}:${direction}, across a split and a merge`, () => {
        const body = { orderBy: { field, direction }, filter: { rare: true }, limit: 14 };
        const pages = replies("scan", body, [split, merge]);
        const rank = ({ doc }: (typeof rows)[number]) => sign * ((doc[field] ?? sign * 1000) * 1000 + doc.n);
        const expected = rows.filter(({ doc }) => doc.rare).sort((a, b) => rank(a) - rank(b));
        assert.deepEqual(
          keysIn(pages),
          expected.map(({ key }) => key),
        );
        assert.ok(
          pages.some(({ rowsExamined }) => Number(rowsExamined) > 0),
          "no search was interrupted",
        );
      });

  it("shows a tenant no key of another in its cursors", () => {
    const { users } = cluster.world.network;
    const user = tenantUserOf({
      tenant: "zeta",
      id: "c",
      issuedAtMs: 1,
      expiresAtMs: 4e12,
      role: "reader",
      tables: [],
    });
    const before = users.get("u0") ?? "";
    users.set("u0", user);
    const scans = [{}, { reverse: true }, { orderBy: { field: "indexed" } }].map((body) => replies("scan", body));
    const counted = replies("aggregate", sum);
    users.set("u0", before);
    assert.deepEqual([...scans.map((pages) => keysIn(pages).length), counted.at(-1)?.rowsSeen], [100, 100, 100, 100]);
    for (const all of [...scans, counted]) {
      assert.ok(all.length > 1);
      for (const { cursor } of all) assert.doesNotMatch(Buffer.from(String(cursor), "base64url").toString(), /rival/);
    }
  });

  it("rejects the cursor of another query, and one with malformed contents", () => {
    const codeOf = (op: string, body: Fields) => faultIn(cluster.send("t", op, { ...body, ...step })())?.code;
    const { cursor } = cluster.ok("t", "aggregate", { ...sum, ...step });
    assert.equal(codeOf("aggregate", { ...sum, groupBy: ["rare"], cursor }), "BAD_CURSOR");
    const junk = Uint8Array.of(0xc1);
    for (const [op, body] of [
      ["aggregate", sum],
      ["scan", { orderBy: { field: "n" } }],
    ] as const) {
      const query = must(decodeQuery(op, body, { ...layout, id: 1, replicas: 3 }, hash));
      assert.ok("fingerprint" in query);
      for (const found of [
        [junk, 1],
        [null, [[junk, junk], 1, junk]],
      ]) {
        const malformed = encodeStepCursor(query.fingerprint, { unread: [], found }, hash);
        assert.equal(codeOf(op, { ...body, cursor: malformed }), "BAD_CURSOR");
      }
    }
  });

  it("counts each row once across a split, a merge, a move and a failover, and shows no groups before the end", () => {
    const first = () => (cluster.ok("_cluster", "table", { name: "t" }).fragments as Fields[])[0] ?? {};
    const nodes = cluster.world.seatsOf("node");
    const move = (): void => {
      const { id, primary } = first();
      const to = nodes.find(({ name }) => name !== primary)?.name;
      cluster.ok("_cluster", "move", { table: "t", fragment: id, to, strategy: "leader-only" });
    };
    const crash = (): void => {
      const { primary } = first();
      cluster.world.crash(nodes.find(({ name }) => name === primary) ?? assert.fail(), "by the test");
    };
    const all = replies("aggregate", sum, [split, merge, move, crash]);
    assert.deepEqual(all.pop(), { groups: total, rowsSeen: 300, cursor: null });
    assert.ok(all.every((reply) => !("groups" in reply)));
  });
});
