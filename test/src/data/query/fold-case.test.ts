import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { foldCase, foldedPrefix } from "../../../../src/data/query/fold-case.js";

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
      assert.equal(foldCase(`É${letter}`), `é${folded}`.normalize());
      assert.equal(foldCase(`a${letter}a`), `a${folded}a`.normalize());
    }
  });

  it("equates composed and combining accents, but keeps the accents", () => {
    const groups = [
      ["rené", "RENE\u0301"],
      ["rene"],
      ["\u212b", "å", "A\u030a"],
      ["ệ", "E\u0302\u0323", "ê\u0323"],
      ["한", "\u1112\u1161\u11ab"],
      ["ᾴ", "α\u0345\u0301", "Α\u0301Ι"],
    ];
    for (const group of groups) assert.equal(new Set(group.map(foldCase)).size, 1, group[0]);
    assert.equal(new Set(groups.flat().map(foldCase)).size, groups.length);
  });

  it("gives equivalent strings one form, which begins with the folded form of each prefix", () => {
    const letters = [..."aEıİßΣᾳǰ하😀\u0958\u0301\u0323\u0344\u0345\u1112\u1161\u11ab\u0b47\u0b3e\uFEFF"];
    const random = seededRandom(1);
    for (let round = 0; round < 3000; round++) {
      const chosen = Array.from({ length: 5 }, () => letters[Math.floor(random.next() * letters.length)]);
      const text = chosen.join("");
      const folded = foldCase(text);
      for (const same of [text.normalize("NFC"), text.normalize("NFD"), folded]) assert.equal(foldCase(same), folded);
      for (const end of chosen.keys())
        assert.ok(folded.startsWith(foldedPrefix({ op: "prefix", value: chosen.slice(0, end).join("") })), text);
    }
  });

  it("does not sort a very long run of combining marks", () => {
    const marks = "\u0301\u0323".repeat(60_000);
    assert.ok(foldCase(`Q${marks}E\u0301`) === `q${marks}é`);
  });
});
