import assert from "node:assert/strict";
import { formatDuration, readDuration } from "../../../../src/base/text/duration.js";

describe("durations", () => {
  it("are parsed in common notations", () => {
    const cases: readonly (readonly [string, number])[] = [
      ["500ms", 500],
      ["0.5s", 500],
      ["10 s", 10_000],
      ["30m", 1_800_000],
      ["30 min", 1_800_000],
      ["1h30m", 5_400_000],
      ["2 Hours", 7_200_000],
      ["7 days", 604_800_000],
    ];
    for (const [text, ms] of cases) assert.equal(readDuration(text), ms, text);
    for (const text of ["", "soon", "30", "3 fortnights", "1h 30", "-5s", "h"])
      assert.ok(Number.isNaN(readDuration(text)), text);
  });

  it("are formatted in a unit that suits their size", () => {
    const texts = [0, 250, 90_400, 600_000, 7_200_000, 9_000_000].map(formatDuration);
    assert.deepEqual(texts, ["0 s", "250 ms", "90 s", "10 min", "2 h", "2.5 h"]);
  });
});
