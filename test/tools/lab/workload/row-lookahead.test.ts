import assert from "node:assert/strict";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { type Operation, type Rules, type State, type Step, successors } from "../../../../tools/lab/workload/model.js";
import { findDeadEnd } from "../../../../tools/lab/workload/serial-order.js";

const table = "t#0";
const always = { startMs: 0, endMs: 1e9 };
const noRules: Rules = { skewMs: 0, defaultTtlMs: new Map(), unique: [], quotas: [] };

function at(startMs: number, endMs: number, parts: Partial<Operation>): Operation {
  return { label: "", startMs, endMs, reads: [], steps: [], outcome: "ok", ...parts };
}

/** Tries every permutation. */
function hasOrder(state: State, left: readonly Operation[], rules: Rules): boolean {
  const mayBeNext = ({ startMs }: Operation): boolean => left.every(({ endMs }) => endMs >= startMs);
  return (
    left.length === 0 ||
    left.filter(mayBeNext).some((operation) => {
      const others = left.filter((other) => other !== operation);
      const states = [...successors(state, operation, rules), ...(operation.outcome === "unknown" ? [state] : [])];
      return states.some((next) => hasOrder(next, others, rules));
    })
  );
}

/** Executes requests one by one, then blurs their times, which may or may not leave a legal history. */
function randomHistory(random: Random, rules: Rules): readonly Operation[] {
  const pick = <T>(values: readonly T[]): T => values[random.below(values.length)] as T;
  let state: State = new Map();
  return Array.from({ length: 8 }, (_, turn) => {
    const steps = Array.from({ length: random.below(3) }, (_, step): Step => {
      const op = pick(["put", "insert", "update", "update", "delete"] as const);
      const doc = { stamp: `${turn}.${step}`, [pick(["mail", "n"])]: random.below(2) };
      const options = pick([{}, { upsert: true }, { upsert: true, ttlMs: 15 }, { if: { n: 0 } }]);
      return { table, key: pick(["a", "b"]), op, ...(op !== "delete" && { doc }), ...options };
    });
    const reads = pick([[], ["a"], ["b"], ["a", "b"]]).map((key) => {
      const { doc, expiry } = state.get(`${table} ${key}`) ?? {};
      const isLive = doc !== undefined && (expiry === undefined || expiry.endMs > 10 * turn);
      return { table, key, row: isLive ? { doc, expiresAtMs: expiry?.endMs } : null };
    });
    const [result] = ["ok", "CONFLICT", "EXISTS", "NOT_FOUND"].flatMap((outcome) =>
      successors(state, at(10 * turn, 10 * turn, { reads, steps, outcome }), rules).map((next) => ({ outcome, next })),
    );
    assert.ok(result);
    const isUnknown = steps.length > 0 && random.next() < 0.3;
    if (!isUnknown || random.next() < 0.5) state = result.next;
    const startMs = 10 * turn - random.below(30);
    const endMs = Math.max(startMs, 10 * turn + random.below(40) - 20);
    return at(startMs, endMs, {
      reads: isUnknown ? [] : reads,
      steps,
      outcome: isUnknown ? "unknown" : result.outcome,
    });
  });
}

describe("serial order: looking ahead in each row", () => {
  it("gives the same verdict as trying every permutation", () => {
    const unique = [{ table, field: "mail", perPartition: false, sure: always, possible: always }];
    const rules = { ...noRules, unique };
    const verdicts = Array.from({ length: 1000 }, (_, seed) => {
      const history = randomHistory(seededRandom(seed), rules);
      const isLegal = hasOrder(new Map(), history, rules);
      assert.equal(findDeadEnd(history, rules)?.isProven, isLegal ? undefined : true, `seed ${seed}`);
      return isLegal;
    });
    const legal = verdicts.filter(Boolean).length;
    assert.ok(legal > 100 && legal < 900, `${legal} of the histories are legal`);
  });

  it("decides each row's delete by a field that is read much later", () => {
    const rows = [..."abcdefghijklmnop"].map((key) => ({ table, key }));
    const upserts = (doc: Record<string, number>) =>
      rows.map((row): Step => ({ ...row, op: "update", upsert: true, doc }));
    const reads = rows.map((row, index) => {
      const doc = { stamp: 3, ...(index % 2 === 0 && { kept: 1 }) };
      return { ...row, row: { doc, expiresAtMs: undefined } };
    });
    const history = [
      at(0, 1, { steps: upserts({ stamp: 1, kept: 1 }) }),
      ...rows.map((row) => at(2, 3, { steps: [{ ...row, op: "delete" }], outcome: "unknown" })),
      at(4, 5, { steps: upserts({ stamp: 2 }) }),
      at(6, 7, { steps: upserts({ stamp: 3 }) }),
      at(8, 9, { reads }),
    ];
    assert.equal(findDeadEnd(history, noRules, 200), undefined);
  });
});
