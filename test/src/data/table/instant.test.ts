// Which timestamp formats are accepted, and which are ambiguous.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { instantOfEpoch, parseInstant, readInstant } from "../../../../src/data/table/instant.js";

describe("instants", () => {
  it("read back every ISO string", async () => {
    await fc.assert(
      fc.property(fc.date({ noInvalidDate: true }), (date) => {
        assert.equal(parseInstant(date.toISOString())?.getTime(), date.getTime());
      }),
    );
  });

  it("take zones, bare dates and zeros beyond the millisecond", () => {
    const spellings = [
      "2024-02-29",
      "2024-02-29T00:00Z",
      "2024-02-29T01:30:00+01:30",
      "2024-02-28T19:00:00.000000-05:00",
      "2024-02-29 00:00:00+00:00",
      "2024-02-29 00:00:00+00",
      "2024-02-29T01:00:00+0100",
      "2024-02-29 00:00:00 UTC",
    ];
    for (const text of spellings) assert.equal(parseInstant(text)?.toISOString(), "2024-02-29T00:00:00.000Z", text);
  });

  it("refuse everything else", () => {
    const wrong = [
      "",
      "yesterday",
      "2024-02-29T00:00:00",
      "2023-02-29",
      "2024-13-01",
      "2024-00-10",
      "2024-01-32",
      "2024-01-01T24:00Z",
      "2024-01-01T00:60Z",
      "2024-01-01T00:00:60Z",
      "2024-01-01T00:00Z ",
      "1714512600",
      "2024-01-01T00:00:00+25:00",
      "+999999-01-01",
      "-000000-01-01",
      "24-01-01",
      "2024/01/01",
    ];
    for (const text of wrong) assert.equal(parseInstant(text), undefined, text);
  });

  it("report a missing zone or truncated precision", () => {
    const instant = new Date("2024-02-29T08:30:00.123Z");
    assert.deepEqual(readInstant("2024-02-29 08:30:00.123"), { instant, zoned: false, finer: false });
    assert.deepEqual(readInstant("2024-02-29T08:30:00.123456Z"), { instant, zoned: true, finer: true });
  });

  it("are read from Unix timestamps in any common unit", () => {
    const instant = new Date("2026-03-01T00:00:00Z");
    for (const unit of [1e-3, 1, 1e3, 1e6])
      assert.equal(instantOfEpoch(instant.getTime() * unit)?.getTime(), instant.getTime());
    for (const value of [0, 42, -5, Number.NaN, 1e30]) assert.equal(instantOfEpoch(value), undefined);
  });
});
