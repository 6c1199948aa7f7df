import { deepStrictEqual, match, strictEqual } from "node:assert";
import type { InjectionResult } from "../../../../tools/lab/chaos/injector.js";
import { failureReasons, type Outcome } from "../../../../tools/lab/chaos/report.js";
import type { ReceiptCount } from "../../../../tools/lab/workload/keys/receipts.js";

const receipts: ReceiptCount = { acknowledged: 5, failed: 0, unknown: 0, lost: 0, strange: 0, examples: [] };
const healed: InjectionResult = { kinds: ["node"], beganMs: 0, lastedMs: 0, recoveredMs: 900, unheard: [] };
const good: Outcome = {
  seed: 1,
  history: [],
  receipts,
  flood: { ...receipts, acknowledged: 0 },
  verdicts: [{ checker: "linearizable", unit: "operations", judged: 10, needed: 5, violations: [] }],
  lost: [],
  asked: ["node"],
  impossible: new Map(),
  healed: [healed],
  incidents: [],
};

describe("chaos: report", () => {
  it("passes a run with enough evidence and no violations", () => {
    deepStrictEqual(failureReasons(good), []);
  });

  it("fails a run in which a requested fault was never injected, unless it is unsupported", () => {
    const asked = ["node", "disk"];
    match(failureReasons({ ...good, asked }).join(), /disk was requested but never injected/);
    deepStrictEqual(failureReasons({ ...good, asked, impossible: new Map([["disk", "no root"]]) }), []);
  });

  const wrong: readonly (readonly [string, Partial<Outcome>, RegExp])[] = [
    ["a lost row", { lost: ["k: gone"] }, /1 rows lost or unexpected/],
    ["a lost receipt", { receipts: { ...receipts, lost: 2 } }, /2 rows lost/],
    ["an unexpected row after an overload", { flood: { ...receipts, strange: 1 } }, /1 rows lost or unexpected/],
    ["nothing written", { receipts: { ...receipts, acknowledged: 0 } }, /nothing was written/],
    ["no recovery", { healed: [{ ...healed, recoveredMs: undefined }] }, /no recovery: node/],
    ["a missing alarm", { healed: [{ ...healed, unheard: ["storeRolledBack"] }] }, /not reported: store/],
    [
      "too little to judge",
      { verdicts: [{ checker: "linearizable", unit: "operations", judged: 1, needed: 5, violations: [] }] },
      /only 1 operations/,
    ],
  ];
  for (const [name, change, words] of wrong)
    it(`fails a run with ${name}`, () => {
      const found = failureReasons({ ...good, ...change });
      strictEqual(found.length, 1);
      match(found.join(), words);
    });
});
