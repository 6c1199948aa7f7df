// CSV from common programs must parse to the original cells, in any layout and with any chunk boundaries.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { type CsvRecord, createCsvParser } from "../../../../src/base/text/csv.js";
import { layoutOf } from "../../../../src/base/text/csv-layout.js";
import { createLineSplitter } from "../../../../src/base/text/lines.js";

function parse(pieces: readonly string[], separator = ",", maxChars = 1000): readonly CsvRecord[] | string {
  const parser = createCsvParser({ separator, maxChars });
  const all: CsvRecord[] = [];
  for (const read of [...pieces.map((piece) => () => parser.push(piece)), () => parser.end()]) {
    const records = read();
    if (!records.ok) return records.why;
    all.push(...records.value);
  }
  return all;
}

function cellsOf(pieces: readonly string[], separator?: string): unknown {
  const records = parse(pieces, separator);
  return typeof records === "string" ? records : records.map(({ cells }) => cells);
}

describe("text: CSV", () => {
  it("round-trips cells with any quoting, separator, line ending and chunking", async () => {
    const cell = fc.string({ unit: fc.constantFrom("a", "1", " ", ",", ";", "\t", '"', "\n", "\r", "ß", "\u2028") });
    const table = fc
      .integer({ min: 1, max: 4 })
      .chain((columns) => fc.array(fc.array(cell, { minLength: columns, maxLength: columns }), { minLength: 1 }));
    await fc.assert(
      fc.property(
        table,
        fc.constantFrom(",", ";", "\t"),
        fc.iterator(fc.constantFrom("\n", "\r\n", "\r"), { minLength: Infinity }),
        fc.array(fc.nat(200), { maxLength: 4 }),
        (rows, separator, ends, places) => {
          const text = rows
            .map((cells) => cells.map((one) => `"${one.replaceAll('"', '""')}"`).join(separator) + ends.next().value)
            .join("");
          const cuts = [0, ...places.filter((at) => at < text.length).sort((a, b) => a - b), text.length];
          const pieces = cuts.slice(1).map((end, at) => text.slice(cuts[at], end));
          assert.deepEqual(cellsOf(pieces, separator), rows);
        },
      ),
    );
  });

  it("skips blank lines, and reports the line number of each record", () => {
    const records = parse(['a,b\n\n  \n,,\r\n"x\ny",1\r2,"",\n']);
    assert.deepEqual(
      typeof records === "string" ? records : records.map(({ line, cells, quoted }) => [line, cells, quoted]),
      [
        [1, ["a", "b"], undefined],
        [5, ["x\ny", "1"], new Set([0])],
        [7, ["2", "", ""], new Set([1])],
      ],
    );
  });

  it("keeps quotes inside a cell, and ignores spaces before a quoted cell", () => {
    assert.deepEqual(cellsOf(['5" pipe, "a, b" ,c\n']), [['5" pipe', "a, b", "c"]]);
  });

  it("rejects an unclosed quote early, with its line number", () => {
    assert.match(String(parse(['a\n"b\nc\n'])), /^line 2: .*never closed/);
    assert.match(String(parse(["a\n", `"${"x".repeat(2000)}`])), /^line 2: .* 1000 characters/);
    assert.match(String(parse(['a\n"b"c\n'])), /^line 2: .*closing quote/);
  });
});

describe("text: the layout of a CSV file", () => {
  const layouts: readonly (readonly [string, string, string, number])[] = [
    ["commas", "id,name\n1,a;b\n2,c;d\n", ",", 1],
    ["semicolons and decimal commas", "id;price\n1;19,99\n2;7,00\n", ";", 1],
    ["tabs", "id\tname\n1\tAda, Countess\n", "\t", 1],
    ["a separator line", "sep=;\nid;name\n1;a\n", ";", 2],
    ["a separator line that was saved again", "sep=,,,\nid,name,n\n1,a,2\n", ",", 2],
    ["titles", "Customers, Q1\n\nid,name,city\n1,a,b\n", ",", 3],
    ["titles as a spreadsheet pads them", "Customers;;\n2026;;\nid;name;city\n1;a;b\n", ";", 3],
    ["one column", "id\n1\n2\n", ",", 1],
    ["blanks around the head", "﻿ id , name\n1,a\n".slice(1), ",", 1],
    ["no known head", "x;y\n1;2\n", ";", 1],
  ];
  for (const [what, text, separator, headLine] of layouts)
    it(`is detected from the header: ${what}`, () => {
      assert.deepEqual(
        layoutOf(text, (cells) => cells.includes("id")),
        { ok: true, value: { separator, headLine } },
      );
    });

  it("reports unrecognised lines above the header", () => {
    const refused = layoutOf("Customers\n2026\nnr,name,city\n1,a,b\n", (cells) => cells.includes("id"));
    assert.ok(!refused.ok && /^line 1 has 1 column, line 3 has 3: delete the lines above/.test(refused.why));
  });
});

describe("text: lines", () => {
  it("end at \\n, \\r\\n and \\r, and nowhere else", async () => {
    await fc.assert(
      fc.property(fc.array(fc.constantFrom("a", "\u2028", "\n", "\r", "\r\n"), { maxLength: 12 }), (pieces) => {
        const splitter = createLineSplitter(100);
        const lines = pieces.flatMap((piece) => {
          const read = splitter.push(piece);
          return read.ok ? read.value : assert.fail(read.why);
        });
        const text = pieces.join("");
        const wanted = text.split(/\r\n|\n|\r/);
        if (wanted.at(-1) === "") wanted.pop();
        assert.deepEqual([...lines, ...splitter.end()], wanted);
      }),
    );
  });

  it("are refused as soon as they are too long", () => {
    const splitter = createLineSplitter(10);
    assert.ok(splitter.push("a\nbcdef").ok);
    const refused = splitter.push("ghijkl");
    assert.ok(!refused.ok && refused.why === "line 2 has more than 10 characters");
  });
});
