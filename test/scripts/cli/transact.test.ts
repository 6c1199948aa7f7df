import assert from "node:assert/strict";
import { operationsIn } from "../../../scripts/cli/transact.js";

describe("foreshard transact", () => {
  const put = { table: "users", op: "put", key: "ann", doc: { n: 1 } };
  const text = JSON.stringify(put);

  it("understands an array, one operation, and one on each line", () => {
    for (const given of [`[${text}]`, text]) assert.deepEqual(operationsIn(given), [put]);
    assert.deepEqual(operationsIn(`${text}\r\n\n${text}\n`), [put, put]);
  });

  it("says what is wrong with anything else", () => {
    for (const given of ["", "[]", "[1]", "{}", "[null]", '[{"op": "put"}]'])
      assert.throws(() => operationsIn(given), /must name its table|must be JSON/, given);
    assert.throws(() => operationsIn(`[${text}`), /must be JSON/);
  });
});
