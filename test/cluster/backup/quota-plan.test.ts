// How the quotas of a backup combine with those in force.

import assert from "node:assert/strict";
import { planQuotas, type QuotaInputs, type QuotaPlan } from "../../../cluster/backup/quota-plan.js";
import { limits } from "../../../src/base/config/limits.js";

const acme = { group: "acme", rows: 100, keys: ["a:acme/*"] };
const used = { rows: 10, bytes: 0 };

function plan(inputs: Partial<QuotaInputs>): QuotaPlan {
  const usage = new Map([["acme", used]]);
  const names = new Map([["a", "b"]]);
  return planQuotas({ saved: [acme], inForce: [], names, existing: new Set(), usage, isWholeBackup: true, ...inputs });
}

describe("quotas of a restore", () => {
  it("include a rate alone only when the whole backup is restored", () => {
    const saved = [{ group: "rated", perSecond: 5, keys: [] }];
    assert.deepEqual(plan({ saved }).quotas, saved);
    assert.deepEqual(plan({ saved, isWholeBackup: false }).quotas, []);
  });

  it("keep the current limits and the keys of dropped tables", () => {
    const { quotas, notes } = plan({ inForce: [{ ...acme, rows: 7, used }] });
    assert.deepEqual(quotas, [{ group: "acme", keys: ["a:acme/*", "b:acme/*"] }]);
    assert.match(notes.join(), /--rows 7\) are kept; the backup has --rows 100/);
  });

  it("omit dropped tables for an older router, or to make room", () => {
    const expected = [{ group: "acme", keys: ["b:acme/*"] }];
    assert.deepEqual(plan({ inForce: [{ ...acme, used }], omitsDroppedTables: true }).quotas, expected);
    const keys = Array.from({ length: limits.quotaKeys }, (_, at) => `dropped${at}`);
    assert.deepEqual(plan({ inForce: [{ ...acme, keys, used }] }).quotas, expected);
  });

  it("cover a copy beside its original, unless that would block the original", () => {
    const beside = (rows: number) => plan({ inForce: [{ ...acme, used: { rows, bytes: 0 } }], existing: new Set("a") });
    assert.deepEqual(beside(10).quotas, [{ group: "acme", keys: ["a:acme/*", "b:acme/*"] }]);
    assert.deepEqual(beside(95).quotas, []);
    assert.match(beside(95).notes.join(), /would fill the quota/);
  });

  it("take no keys from another group", () => {
    const { quotas, notes } = plan({ inForce: [{ group: "other", keys: ["b:acme/*"], used }] });
    assert.deepEqual(quotas, []);
    assert.match(notes.join(), /now counts for other/);
  });
});
