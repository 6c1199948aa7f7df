import assert from "node:assert/strict";
import { checkAtomicity } from "../../../../tools/lab/workload/backups.js";
import type { Operation } from "../../../../tools/lab/workload/model.js";

const table = "t#0";

function write(stamp: string, keys: readonly string[], startMs: number, outcome: string): Operation {
  const steps = keys.map((key) => ({ op: "update", table, key, doc: { stamp } }) as const);
  return { label: stamp, startMs, endMs: startMs + 1, reads: [], steps, outcome };
}

function accepts(writes: readonly Operation[], stamps: Readonly<Record<string, string>>): boolean | undefined {
  const history = [write("old", ["a", "b"], 0, "ok"), ...writes];
  const reads = Object.entries(stamps).map(([key, stamp]) => ({
    table,
    key,
    row: { doc: { stamp }, expiresAtMs: undefined },
  }));
  const verdicts: boolean[] = [];
  checkAtomicity({ expect: (_check, holds) => void verdicts.push(holds) }, "backup", { history }, reads);
  return verdicts[0];
}

describe("the atomicity check of backups", () => {
  for (const outcome of ["ok", "unknown"])
    it(`requires all or nothing of a transaction whose outcome is ${outcome}`, () => {
      const writes = [write("new", ["a", "b"], 10, outcome)];
      assert.equal(accepts(writes, { a: "new", b: "new" }), true);
      assert.equal(accepts(writes, { a: "old", b: "old" }), true);
      assert.equal(accepts(writes, { a: "new", b: "old" }), false);
      assert.equal(accepts(writes, { a: "old", b: "new" }), false);
    });

  it("accepts either row of an updateFirst whose outcome is unknown", () => {
    const alternatives = ["a", "b"].map((key) => write("new", [key], 10, "unknown"));
    assert.equal(accepts(alternatives, { a: "new", b: "old" }), true);
    assert.equal(accepts(alternatives, { a: "old", b: "new" }), true);
  });
});
