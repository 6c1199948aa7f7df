// Parsing of numbers without loss of digits, of booleans, and of JSON with error positions.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { readBoolean } from "../../../../src/base/text/boolean.js";
import { readJson } from "../../../../src/base/text/json.js";
import { createNumberColumn, losesDigits, readNumber } from "../../../../src/base/text/number.js";

function formats(...cells: readonly string[]): readonly string[] {
  const column = createNumberColumn();
  for (const cell of cells) column.see(cell);
  return column.formats().map(({ decimal, grouping }) => decimal + grouping);
}

describe("text: numbers", () => {
  it("have their format inferred per column", () => {
    assert.deepEqual(formats("19.99", "7.00", "100", "1e-07", "-0.5", ".5"), ["."]);
    assert.deepEqual(formats("19,99", "7,00"), [",", ",."]);
    assert.deepEqual(formats("1,234.50", "7"), [".,"]);
    assert.deepEqual(formats("1.234,50", "964"), [",."]);
    assert.deepEqual(formats("1.234", "964"), [".", ".,", ",."]);
    for (const text of ["02134", "+49", "12E4", "n/a", "1.2.3", "", "-", "0x1f", "7205759403792793601"])
      assert.deepEqual(formats("10115", text), [], text);
  });

  it("are read in their format", () => {
    assert.equal(readNumber("1.234,5", { decimal: ",", grouping: "." }), 1234.5);
    assert.equal(readNumber("1,234.5", { decimal: ".", grouping: "," }), 1234.5);
    assert.equal(readNumber("19,99", { decimal: ",", grouping: "" }), 19.99);
    for (const text of ["", " ", "0x10", "1e999", "1.5,5", "NaN"])
      assert.equal(readNumber(text, { decimal: ",", grouping: "" }), undefined, text);
  });

  it("lose digits only beyond double precision", async () => {
    for (const text of ["9007199254740993", "-7205759403792793601", "7205759403792793600", "9007199254740993.0"])
      assert.ok(losesDigits(text), text);
    for (const text of ["9007199254740992", "1.23e100", "0.1234567890123456789", "1000000000000000000000000", "42"])
      assert.ok(!losesDigits(text), text);
    await fc.assert(
      fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (value) => !losesDigits(String(value))),
    );
  });
});

describe("text: booleans", () => {
  it("have the spellings of JSON, Excel, pandas and PostgreSQL", () => {
    for (const text of ["true", "TRUE", "True", "t", "1", "yes", " on "]) assert.equal(readBoolean(text), true, text);
    for (const text of ["false", "FALSE", "f", "0", "No", "off"]) assert.equal(readBoolean(text), false, text);
    for (const text of ["", "2", "maybe"]) assert.equal(readBoolean(text), undefined, text);
  });
});

describe("text: JSON", () => {
  it("is parsed like JSON.parse, or rejected at the first invalid position", async () => {
    await fc.assert(
      fc.property(fc.json(), fc.nat(), fc.constantFrom("", ",", "x", '"', "}", "]", "1"), (text, place, more) => {
        const at = place % (text.length + 1);
        const changed = text.slice(0, at) + more + text.slice(at);
        let value: unknown;
        try {
          value = JSON.parse(changed);
        } catch {
          const refused = readJson(changed);
          assert.ok(
            !refused.ok &&
              /^line \d+, column \d+: (invalid JSON|JSON does not allow)|: trailing comma|more digits/.test(
                refused.why,
              ),
            changed,
          );
          return;
        }
        const read = readJson(changed);
        if (read.ok) assert.deepEqual(read.value, value);
        else assert.match(read.why, /more digits.* 64-bit float/);
      }),
    );
  });

  it("reports the error position but never the contents", () => {
    const refused = readJson('{"user": "shop",\n "pass": s3cret}');
    assert.deepEqual(refused, { ok: false, why: "line 2, column 10: invalid JSON, expected a value" });
    const comma = readJson('{"a": 1,}');
    assert.deepEqual(comma, { ok: false, why: "line 1, column 9: trailing comma before this bracket" });
  });

  it("rejects numbers that would be rounded, and accepts them in strings", () => {
    const refused = readJson('{"id": -9007199254740993}');
    assert.ok(!refused.ok && refused.why.startsWith("-9007199254740993 has more digits"));
    assert.ok(readJson('{"9007199254740993": "9007199254740993 \\" 9007199254740993", "n": 1.23e100}').ok);
  });
});
