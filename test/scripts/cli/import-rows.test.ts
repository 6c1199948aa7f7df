// Tests how import parses files, and that it rejects invalid rows before writing anything.

import assert from "node:assert/strict";
import { UsageError } from "../../../scripts/cli/failure.js";
import { formatOf, sniffed } from "../../../scripts/cli/import-source.js";
import { docs, numberKey, read, refused, sourceOf, twoParts, types } from "./import-support.js";

describe("import: the columns of a CSV file", () => {
  it("hold numbers where all of their cells are numbers", async () => {
    const text = "id,price,zip,n\na,19.99,02134,1\nb,12.50,10115,\nc,7.00,94103,1e-07\nd,100.00,00501,-3\n";
    assert.deepEqual(await docs("csv", text), {
      a: { price: 19.99, zip: "02134", n: 1 },
      b: { price: 12.5, zip: "10115" },
      c: { price: 7, zip: "94103", n: 1e-7 },
      d: { price: 100, zip: "00501", n: -3 },
    });
  });

  it("have the decimal mark of their file", async () => {
    assert.deepEqual(await docs("csv", "id;price;sold\na;19,99;1.234\nb;1.007,00;964\n"), {
      a: { price: 19.99, sold: 1234 },
      b: { price: 1007, sold: 964 },
    });
    assert.deepEqual(await docs("csv", 'id,price\na,"19,99"\nb,"7,00"\n'), { a: { price: 19.99 }, b: { price: 7 } });
  });

  it("accept accounting signs if other cells show that the column is numeric", async () => {
    const text = "id;sum;phone\na;1\u202f234,50;555 123 456\nb;(7,00);555 123 457\nc;1 200;555 123 458\n";
    const cells = { a: 1234.5, b: -7, c: 1200 };
    const { rows } = await read("csv", text);
    assert.deepEqual(
      rows.map(({ key, doc }) => [key, doc]),
      Object.entries(cells).map(([key, sum], at) => [key, { sum, phone: `555 123 45${6 + at}` }]),
    );
    assert.deepEqual(await docs("csv", "id,n\na,１９．９９\nb,\u22125.25\nc,3.5-\n"), {
      a: { n: 19.99 },
      b: { n: -5.25 },
      c: { n: -3.5 },
    });
  });

  it("are imported as text, with a notice, if the decimal mark is ambiguous", async () => {
    const { rows, notes } = await read("csv", "id;sold\na;1.234\nb;964\n");
    assert.deepEqual(
      rows.map(({ doc }) => doc),
      [{ sold: "1.234" }, { sold: "964" }],
    );
    assert.match(notes.join(), /column sold .*as text: "1\.234".*--types/);
  });

  it("preserve long numbers, and report why a column is text", async () => {
    const { rows, notes } = await read("csv", "id,n,ref\na,1,7205759403792793601\nb,2,5\nc,x,6\n");
    assert.deepEqual(rows[0]?.doc, { n: "1", ref: "7205759403792793601" });
    assert.deepEqual(notes, [
      'column n is stored as text, because row 3 has "x"',
      'column ref is stored as text, because row 1 has "7205759403792793601"',
    ]);
    await refused("csv", "id\n5\n7205759403792793601\n", /row 2 .*column id: 7205.*exceeds double precision/, {
      table: numberKey,
    });
    await refused("csv", "id,n\na,9007199254740993\n", /store it as a string/, { types: types("n:number") });
  });

  it("omit missing-value markers, with a notice", async () => {
    const { rows, notes } = await read("csv", "id,n,name\na,1.5,NA\nb,NA,Nan\nc,2,x\n");
    assert.deepEqual(
      rows.map(({ doc }) => doc),
      [{ n: 1.5, name: "NA" }, { name: "Nan" }, { n: 2, name: "x" }],
    );
    assert.match(notes.join(), /column n: 1 cell.* "NA".* missing/);
  });

  it("follow --types and accept other programs' formats", async () => {
    const text = "id,paid,at\na,TRUE,2026-03-01 12:00:00+00:00\nb,f,2026-03-01T13:00:00.123456+0100\nc,,1772366400\n";
    const noon = new Date("2026-03-01T12:00:00Z");
    const { rows, notes } = await read("csv", text, { types: types("PAID:boolean, at:date") });
    assert.deepEqual(
      rows.map(({ doc }) => doc),
      [{ paid: true, at: noon }, { paid: false, at: new Date("2026-03-01T12:00:00.123Z") }, { at: noon }],
    );
    assert.match(notes.join(), /column at: 1 time truncated/);
    const local = "id,at\na,2026-03-01 12:00:00\n";
    await refused("csv", local, /has no time zone.*--types COLUMN:utc/, { types: types("at:date") });
    assert.deepEqual(await docs("csv", local, { types: types("at:utc") }), { a: { at: noon } });
    await refused("csv", "id,n\na,many\n", /row 1 \(line 2\), column n: "many".* number/, {
      types: types("n:number"),
    });
  });

  it("parse dates in the day and month order inferred from the file", async () => {
    const noon = new Date("2026-01-31T12:00:00Z");
    for (const cells of [
      ["3/1/2026", "1/31/2026 12:00 PM"],
      ["1/3/2026", "31/1/2026 12:00"],
      ["01.03.2026", "31.01.2026 12:00"],
      ["1 Mar 2026", "31 Jan 2026 12:00"],
      ["20260301", "2026/01/31 12:00"],
    ])
      assert.deepEqual(
        await docs("csv", `id,at\na,${cells.join("\nb,")}\n`, { types: types("at:utc") }),
        { a: { at: new Date("2026-03-01") }, b: { at: noon } },
        cells.join(),
      );
    const refusals: readonly (readonly [string, RegExp])[] = [
      ["3/4/2026", /"3\/4\/2026" is ambiguous/],
      ["31.1.2026 12:00", /has no time zone/],
      ["46082", /"46082" is not a date/],
    ];
    for (const [cell, why] of refusals) await refused("csv", `id,at\na,${cell}\n`, why, { types: types("at:date") });
    const { rows } = await read("csv", "at,s\n3/4/2026,a\n13/4/2026,a\n", { key: ["s", "at"], table: twoParts });
    assert.deepEqual(rows[0]?.key, ["a", new Date("2026-04-03")]);
  });

  it("are inferred from the first rows of a stream, and reject later mismatches", async () => {
    const many = Array.from({ length: 1200 }, (_, n) => `r${n},${n}.50\n`).join("");
    assert.equal((await read("csv", `id,n\n${many}`, { isFile: false })).rows.length, 1200);
    await refused("csv", `id,n\n${many}z,x\n`, /row 1201 .*column n: "x".* number/, { isFile: false });
    const file = await read("csv", `id,n\n${many}z,x\n`);
    assert.deepEqual(file.rows[0]?.doc, { n: "0.50" });
  });
});

describe("import: CSV header", () => {
  it("is found by the key column, ignoring preceding lines and padding", async () => {
    const wanted = { a: { name: "Ada" } };
    for (const text of [
      "ID, name\na,Ada\n",
      "id, name\na, Ada\n",
      "sep=;\nid;name\na;Ada\n",
      "id\tname\na\tAda\n",
      "Customers of 2026\n\nid,name\na,Ada\n",
      "\ufeffid,name\r\na,Ada\r\n",
      "id,name\ra,Ada",
      "id,name\na,Ada\r\n,\r\n  \r\n",
    ])
      assert.deepEqual(await docs("csv", text), wanted, text);
  });

  it("names each column once", async () => {
    await refused("csv", "id,phone,phone\na,1,2\n", /the file has two columns "phone"/);
    await refused("csv", "name,n\na,1\n", /no column "id".* name, n/);
    await refused("csv", "id,n\na,1\n", /--types .*lacks, "x"/, {
      types: types("x:number"),
    });
    await refused("csv", "id,n\na,1\n", /two parts/, { table: twoParts });
    await refused("csv", "", /f is empty/);
    const { rows, notes } = await read("csv", ",id,n\n0,a,1\n1,b,2\n");
    assert.deepEqual(rows[1]?.doc, { n: 2 });
    assert.match(notes.join(), /without a name.* left out/);
  });
});

describe("import: keys", () => {
  it("are rejected if empty", async () => {
    await refused("csv", "id,name\nc1,Ann\n,Bob\n", /row 2 \(line 3\), column id: .*empty/);
    await refused("ndjson", '{"id":"a"}\n{"n":1}\n', /row 2 has no field id/);
  });

  it("have the types of the table", async () => {
    const at = "2026-01-01T00:00:00Z";
    const { rows } = await read("csv", `at,series,value\n${at},"a, b",1\n`, { key: ["series", "at"], table: twoParts });
    assert.deepEqual(rows[0], { number: 1, key: ["a, b", new Date(at)], doc: { value: 1 } });
    await refused("csv", "at,series\nsoon,a\n", /row 1 .*column at: "soon".* date/, {
      key: ["series", "at"],
      table: twoParts,
    });
    // For string keys, JSON numbers are converted to text, like CSV cells.
    assert.deepEqual(await docs("ndjson", '{"id":7,"n":1}\n{"id":7205759403792793601}\n'), {
      7: { n: 1 },
      "7205759403792793601": {},
    });
  });
});

describe("import: JSON", () => {
  const wanted = { a: { n: 1 }, b: { n: 2, t: "x\u2028y" } };
  const forms: readonly (readonly [string, string])[] = [
    ["a line each", '{"id":"a","n":1}\n\n{"id":"b","n":2,"t":"x\u2028y"}\n'],
    ["an array", '[{"id":"a","n":1},{"id":"b","n":2,"t":"x\u2028y"}]'],
    ["over several lines", '{\n "id": "a",\n "n": 1\n}\n{\n "id": "b", "n": 2, "t": "x\u2028y"\n}\n'],
    ["an array over several lines", '[\n  {"id": "a", "n": 1},\n  {"id": "b",\n "n": 2, "t": "x\u2028y"}\n]\n'],
  ];
  for (const [what, text] of forms)
    it(`is understood as documents: ${what}`, async () => {
      assert.deepEqual(await docs("ndjson", text), wanted);
    });

  it("is rejected with the row and position of the error", async () => {
    await refused("ndjson", '{"id":"a"}\n{"id":"b",}\n', /row 2 .*JSON: line 1, column 11/);
    await refused("ndjson", '[{"id":"a"},{"id":', /ends within/);
    await refused("ndjson", '[{"id":"a"}', /ends.* after value 1/);
    await refused("ndjson", '{"n":1}\n', /--key/, { key: undefined });
    await refused("ndjson", "7\n", /row 1 .*JSON object/);
  });

  it("follows --types", async () => {
    const text = '{"id":"a","at":"2026-03-01 12:00:00","n":"1.5","long":7205759403792793601}\n';
    assert.deepEqual(await docs("ndjson", text, { types: types("at:utc,n:number,long:string") }), {
      a: { at: new Date("2026-03-01T12:00:00Z"), n: 1.5, long: "7205759403792793601" },
    });
  });
});

describe("import: the format", () => {
  it("is inferred from the file name or the first character", async () => {
    assert.deepEqual(
      ["a.csv", "a.TSV", "a.csv.gz", "a.jsonl", "a.json", "a.txt"].map((name) => formatOf(undefined, name)),
      ["csv", "csv", "csv", "ndjson", "ndjson", undefined],
    );
    assert.throws(() => formatOf("xml", "a.csv"), UsageError);
    for (const isFile of [true, false]) {
      const { source, format } = await sniffed(sourceOf('\n {"id":"a"}\n', isFile));
      assert.equal(format, "ndjson");
      let text = "";
      for await (const piece of source.open()) text += piece;
      assert.equal(text, '\n {"id":"a"}\n');
    }
    assert.equal((await sniffed(sourceOf("id,n\n"))).format, "csv");
  });
});
