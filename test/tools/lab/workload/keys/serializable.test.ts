import assert from "node:assert/strict";
import { checkSerializable, type ListTransaction } from "../../../../../tools/lab/workload/keys/serializable.js";

let moment = 0;
/** Creates a transaction that starts after all earlier ones have finished. */
function made(
  name: string,
  reads: Readonly<Record<string, readonly string[]>>,
  appends: Readonly<Record<string, string>>,
  more: Partial<ListTransaction> = {},
): ListTransaction {
  moment += 2;
  const [read, appended] = [new Map(Object.entries(reads)), new Map(Object.entries(appends))];
  return { name, reads: read, appends: appended, begunMs: moment, endedMs: moment + 1, ending: "ok", ...more };
}
const violationsOf = (transactions: readonly ListTransaction[], lists: Readonly<Record<string, readonly string[]>>) =>
  checkSerializable(transactions, new Map(Object.entries(lists)), 1).violations;
const together = { begunMs: 0, endedMs: 1e9 };

describe("list-append serializability checker", () => {
  it("accepts a serializable history", () => {
    const one = made("one", {}, { x: "1", y: "1" });
    const two = made("two", { x: ["1"] }, { y: "2" });
    const three = made("three", { x: ["1"], y: ["1", "2"] }, {});
    const lost = made("lost", {}, { x: "9" }, { ending: "fail" });
    assert.deepEqual(violationsOf([one, two, three, lost], { x: ["1"], y: ["1", "2"] }), []);
  });

  it("detects write skew", () => {
    const one = made("one", { y: [] }, { x: "1" }, together);
    const two = made("two", { x: [] }, { y: "2" }, together);
    assert.match(violationsOf([one, two], { x: ["1"], y: ["2"] })[0] ?? "", /no serial order explains/);
  });

  it("detects fractured and stale reads", () => {
    const write = made("write", {}, { x: "1", y: "1" }, together);
    const half = made("half", { x: ["1"], y: [] }, {}, together);
    assert.match(violationsOf([write, half], { x: ["1"], y: ["1"] })[0] ?? "", /no serial order explains/);
    const ended = made("ended", {}, { x: "1" });
    const late = made("late", { x: [] }, {});
    assert.match(violationsOf([ended, late], { x: ["1"] })[0] ?? "", /no serial order explains/);
  });

  it("detects transactions applied partly, twice, or despite rejection", () => {
    const torn = made("torn", {}, { x: "1", y: "1" }, { ending: "unknown" });
    assert.deepEqual(violationsOf([torn], { x: ["1"], y: [] }), ["torn was partly applied: 1 of 2 writes"]);
    const twice = made("twice", {}, { x: "2" });
    assert.match(violationsOf([twice], { x: ["2", "2"] })[0] ?? "", /occurs twice/);
    const refused = made("refused", {}, { x: "3" }, { ending: "fail" });
    assert.deepEqual(violationsOf([refused], { x: ["3"] }), ["refused was rejected but applied"]);
  });
});
