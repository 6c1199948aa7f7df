import assert from "node:assert/strict";
import { foldCase } from "../../../src/query/fold-case.js";

describe("case folding", () => {
  it("has fixed results, because indexes store them", () => {
    const given = ["Ada@X", "STRAẞE", "straße", "ΟΔΟΣ", "οδος", "İıI", "ǅ", "ﬁ", "É"];
    const folded = ["ada@x", "strasse", "strasse", "οδοσ", "οδοσ", "i̇ıi", "ǆ", "fi", "é"];
    assert.deepEqual(given.map(foldCase), folded);
  });

  it("is idempotent and independent of the neighbouring letters", () => {
    for (let code = 0; code < 0x2200; code++) {
      const letter = String.fromCodePoint(code);
      const folded = foldCase(letter);
      assert.equal(foldCase(folded), folded);
      assert.equal(foldCase(`É${letter}`), `é${folded}`);
      assert.equal(foldCase(`a${letter}a`), `a${folded}a`);
    }
  });
});
