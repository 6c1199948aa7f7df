// The costliest legal requests run on one node of a real cluster, while another table is in use.

import assert from "node:assert/strict";
import { FaultError, type Table } from "../../cluster/client/index.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { subjects } from "../../src/base/names/subjects.js";
import {
  costlyAggregates,
  costlyChanges,
  costlyFilters,
  costlyIndexes,
  costlySchema,
  indexedRow,
  schemaRow,
  times,
} from "../src/data/query/costly.js";
import { GuardedCluster } from "./guarded-cluster.js";

const patient = { deadlineMs: 60_000 };

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "ok",
    (error) => (error instanceof FaultError ? error.code : Promise.reject(error)),
  );
}

describe("costly requests", function () {
  this.timeout(300_000);
  const guarded = new GuardedCluster();
  let tables = 0;
  let epochs: unknown;

  /** A node that loses its lease has its fragments reassigned, which raises their epochs. */
  async function readEpochs(): Promise<unknown> {
    const { fragments } = await guarded.json(subjects.cluster("table"), { name: "other" });
    assert.ok(Array.isArray(fragments) && fragments.every(({ epoch }) => epoch > 0));
    return fragments.map(({ epoch, primary }) => [epoch, primary]);
  }

  before(async () => {
    await guarded.begin({ nodes: 2 });
    await guarded.client.admin.createTable({ name: "other", fragments: 2, replicas: 2 });
    for (let at = 0; at < 8; at++) await guarded.client.table("other").put(`k${at}`, { n: 0 }, patient);
  });
  beforeEach(async () => {
    epochs = await readEpochs();
  });
  after(() => guarded.close());

  async function newTable(options: Fields = {}): Promise<Table> {
    const name = `t${++tables}`;
    await guarded.client.admin.createTable({ name, fragments: 1, replicas: 2, ...options });
    return guarded.client.table(name);
  }

  /** Uses the other table, with default deadlines, for as long as `costly` runs. */
  async function meanwhile<T>(costly: Promise<T>): Promise<T> {
    let isOver = false;
    const ended = Promise.allSettled([costly]).then(() => {
      isOver = true;
    });
    const other = guarded.client.table("other");
    for (let n = 1; !isOver; n++) {
      await other.put(`k${n % 8}`, { n });
      assert.equal((await other.get(`k${n % 8}`))?.doc.n, n);
      assert.equal((await other.page({})).rows.length, 8);
    }
    await ended;
    assert.deepEqual(await readEpochs(), epochs);
    return costly;
  }

  it("filters in scans and conditions", async () => {
    const table = await newTable();
    for (const [name, [row, filter]] of Object.entries(costlyFilters)) {
      for (let at = 0; at < 4; at++) await table.put(`k${at}`, row, patient);
      const page = table.page({ filter: Object(filter), ...patient });
      const write = outcomeOf(table.delete("k0", { if: Object(filter), ...patient }));
      const [{ rows }, outcome] = await meanwhile(Promise.all([page, write]));
      assert.deepEqual([rows, outcome], [[], "CONFLICT"], name);
    }
  });

  it("changes, alone and repeated in a batch", async () => {
    const table = await newTable();
    for (const [name, [row, change]] of Object.entries(costlyChanges)) {
      await table.put("k", row, patient);
      assert.equal(await meanwhile(outcomeOf(table.change("k", Object(change), patient))), "ok", name);
    }
    const batch = table.batch(
      times(1000, () => ({ op: "change", key: "k", change: { n: { add: 1 } } })),
      patient,
    );
    await assert.rejects(meanwhile(batch), { code: "TOO_LARGE", message: /too much work/ });
  });

  it("aggregates", async () => {
    const table = await newTable();
    const outcomes: string[] = [];
    for (const [row, query] of Object.values(costlyAggregates)) {
      for (let at = 0; at < 4; at++) await table.put(`k${at}`, row, patient);
      outcomes.push(await meanwhile(outcomeOf(table.aggregate({ ...Object(query), ...patient }))));
    }
    assert.deepEqual(outcomes, ["ok", "TOO_LARGE", "TOO_MANY_GROUPS"]);
  });

  it("a schema", async () => {
    const table = await newTable({ schema: costlySchema });
    const puts = times(40, (at) => ({ op: "put", key: `k${at}`, doc: schemaRow }) as const);
    assert.equal(await meanwhile(outcomeOf(table.batch(puts, patient))), "TOO_LARGE");
    await meanwhile(Promise.all(puts.map(({ key, doc }) => table.put(key, doc, patient))));
  });

  it("indexes", async () => {
    const table = await newTable();
    for (const index of costlyIndexes) await guarded.client.admin.createIndex({ table: `t${tables}`, ...index });
    const puts = times(1000, (at) => ({ op: "put", key: `k${at}`, doc: indexedRow }) as const);
    const calls = [puts, puts.slice(0, 110)].map((steps) => outcomeOf(table.batch(steps, patient)));
    assert.deepEqual(await meanwhile(Promise.all(calls)), ["TOO_LARGE", "ok"]);
  });
});
