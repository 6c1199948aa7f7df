// What docs/develop/queries.md promises about the deadlines, retries and cancellation of long queries.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { faultIn } from "../../actors/router/faults.js";
import { createCall, type Fields } from "../../cluster/client/call.js";
import { createClient } from "../../cluster/client/client.js";
import type { Table } from "../../cluster/client/index.js";
import { limits } from "../../src/base/config/limits.js";
import { fault } from "../../src/base/kernel/fault.js";
import { hash } from "../actors/router/scripted-world.js";
import { SimulatedCluster } from "../actors/router/simulated-cluster.js";
import { simulate } from "../cluster/backup/simulated.js";
import { codeIn, pageText, rowsUnder } from "../project/docs/pages.js";
import { realCast } from "../sim/actors.js";
import { times } from "../src/data/query/costly.js";

/** A table whose requests are answered by a function. */
function scripted(answer: (body: Fields) => Promise<Fields>): Table {
  const call = createCall((_subject, body, done) => void answer(body).then(done));
  return createClient(call, async () => undefined).table("t");
}

describe("the manual on long queries", function () {
  this.timeout(120_000);

  it("applies deadlineMs to the whole call or to each step, as listed", () =>
    simulate(async () => {
      const deadlineMs = 10_000;
      const calls: Readonly<Record<string, (table: Table) => Promise<unknown>>> = {
        count: (table) => table.count({ deadlineMs }),
        aggregate: (table) => table.aggregate({ aggregates: [{ fn: "count" }], deadlineMs }),
        scan: (table) => table.scan({ deadlineMs }).next(),
        deleteRange: (table) => table.deleteRange({ deadlineMs }),
      };
      const listed = rowsUnder(pageText("docs/develop/queries.md"), "Long queries").flatMap(([names, scope]) =>
        codeIn(names).map((name) => [name, scope === "each step"] as const),
      );
      assert.equal(listed.length, Object.keys(calls).length);
      for (const [name, isEachStep] of listed) {
        const deadlines: unknown[] = [];
        const table = scripted((body) => {
          const cursor = deadlines.push(body.deadlineMs) < 5 ? "more" : null;
          return sleep(4000, { cursor, rows: [], rowsSeen: 1, deleted: 1, ...(cursor === null && { groups: [] }) });
        });
        const code = await calls[name]?.(table).then(
          () => "done",
          (error) => error.code,
        );
        assert.equal(code, isEachStep ? "done" : "DEADLINE_EXCEEDED", name);
        assert.equal(deadlines.at(-1) === deadlineMs, isEachStep, name);
      }
    }));

  it("retries a failure for as long as the call has run, up to two minutes", () =>
    simulate(async () => {
      for (const [ranS, retriedS] of [
        [20, 20],
        [150, 120],
      ] as const) {
        const startMs = performance.now();
        const table = scripted(async ({ cursor }) =>
          cursor === undefined ? sleep(1000 * ranS, { cursor: "c", rowsSeen: 1 }) : { fault: fault("UNAVAILABLE", "") },
        );
        await assert.rejects(table.count(), { code: "UNAVAILABLE" });
        assert.equal(Math.round((performance.now() - startMs) / 1000), ranS + retriedS);
      }
    }));

  it("lets a cancelled range delete finish its step of up to 10,000 rows", () =>
    simulate(
      async ({ db }) => {
        await db.admin.createTable({ name: "t", fragments: 1 });
        const table = db.table("t");
        for (let batch = 0; batch < 11; batch++)
          await table.batch(times(1000, (at) => ({ op: "put", key: `${batch}/${at}`, doc: {} })));
        const stop = new AbortController();
        const deletion = table.deleteRange({ signal: stop.signal, deadlineMs: 60_000 });
        stop.abort(new Error("cancelled"));
        await assert.rejects(deletion, /cancelled/);
        assert.equal(await table.count(), 1000);
      },
      { routerRequests: limits.routerRequests },
    ));

  describe("on slow disks", () => {
    const { sliceRows } = limits;
    let cluster: SimulatedCluster;
    before(() => {
      cluster = new SimulatedCluster(realCast(hash), {}, { keepMs: 50, hitRate: 0, slowestMs: 200 });
      cluster.create("t");
      cluster.ok("t", "batch", { ops: times(900, (n) => ({ op: "put", key: `${n}`, doc: { n } })) });
      cluster.pass(1000);
      Object.assign(limits, { sliceRows: 3 });
    });
    after(() => {
      Object.assign(limits, { sliceRows });
      cluster.world.close();
    });

    // A cancelled call sends no further step, so the nodes read only until its last step has ended.
    for (const [name, op, body] of [
      ["an aggregate", "aggregate", { aggregates: [{ fn: "sum", field: "n" }] }],
      ["a filtered scan", "scan", { filter: { n: -1 } }],
      ["an ordered scan", "scan", { orderBy: { field: "n" } }],
    ] as const)
      it(`ends a step of ${name} within about two seconds, however long its deadline is`, () => {
        const { clock } = cluster.world;
        const startMs = clock.nowMs;
        const reply = cluster.send("t", op, { ...body, partial: true, deadlineMs: limits.deadlineMs })();
        assert.deepEqual([faultIn(reply), typeof reply.cursor], [undefined, "string"]);
        assert.ok(clock.nowMs - startMs < 2500, `${clock.nowMs - startMs} ms`);
      });

    it("counts the wait for the disk in a shape's p99, but not in its total time", () => {
      cluster.ok("_cluster", "queries", { reset: true });
      for (let key = 0; key < 900; key += 100) cluster.get("t", `${key}`);
      const [{ shape, totalMs, p99Ms } = {}] = cluster.ok("_cluster", "queries", {}).queries as Fields[];
      assert.ok(shape === "get" && Number(totalMs) < 10 && Number(p99Ms) > 50, `${[shape, totalMs, p99Ms]}`);
    });
  });
});
