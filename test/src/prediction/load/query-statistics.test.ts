import assert from "node:assert/strict";
import { maxShapes, maxTenantsPerShape, QueryStatistics } from "../../../../src/prediction/load/query-statistics.js";

const table = { id: 1, name: "t" };

describe("query statistics", () => {
  it("keep a costly shape among any number of others, in bounded memory", () => {
    const statistics = new QueryStatistics();
    for (let at = 0; at < 5 * maxShapes; at++) {
      statistics.of({ id: at, name: `t${at % 7}` }, { text: `shape ${at}` }).addWork("", 1, 0);
      if (at >= 2 * maxShapes && at % 10 === 0) statistics.of(table, { text: "costly" }).addWork("", 5, 1);
    }
    const kept = statistics.largestFirst();
    assert.ok(kept.length <= maxShapes);
    assert.deepEqual([kept[0]?.shape.text, kept[0]?.rowsExamined], ["costly", (3 * maxShapes) / 10]);
  });

  it("find the largest of many tenants, and never overstate its share", () => {
    const counters = new QueryStatistics().of(table, { text: "get" });
    for (let at = 0; at < 3000; at++) counters.addWork(at % 3 === 2 ? "tenant:large" : `tenant:${at}`, 1, 0);
    const large = counters.tenants.get("tenant:large") ?? 0;
    assert.ok(counters.tenants.size <= maxTenantsPerShape);
    assert.ok(large <= 1000 && large >= 1000 - 3000 / maxTenantsPerShape, String(large));
  });

  it("start from zero for a table that replaces another", () => {
    const statistics = new QueryStatistics();
    statistics.of(table, { text: "get" }).addWork("", 1, 1);
    assert.equal(statistics.of({ ...table, id: 2 }, { text: "get" }).work, 0);
    assert.equal(statistics.largestFirst().length, 1);
  });
});
