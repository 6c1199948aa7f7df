// Files that other databases export keep their types, and different values stay different or are reported.

import assert from "node:assert/strict";
import { toExactJson } from "../../../src/data/query/json.js";
import { docs, numberKey, read, refused, types } from "./import-support.js";

const long = "9007199254740993";

describe("import: mongoexport", () => {
  const id = "65f000000000000000000001";
  const values: readonly (readonly [string, unknown, RegExp?])[] = [
    ['{"$numberInt":"7"}', 7],
    ['{"$numberLong":"-8"}', -8],
    [`{"$numberLong":"${long}"}`, long, /field v: .* as text/],
    [long, long, /stored as text/],
    ['{"$numberDouble":"1.2345678921232E+18"}', 1.2345678921232e18],
    ['{"$numberDouble":"-Infinity"}', "-Infinity", /NaN and infinities/],
    ['{"$numberDecimal":"19.90"}', 19.9],
    ['{"$numberDecimal":"99999999999999.99"}', "99999999999999.99", /stored as text/],
    ['{"$numberDecimal":"1E-6000"}', "1E-6000", /stored as text/],
    ['{"$date":{"$numberLong":"-16000000000"}}', new Date(-16e9)],
    ['{"$date":"1970-01-01T00:00:01.5Z"}', new Date(1500)],
    ['{"$date":1500}', new Date(1500)],
    ['{"$binary":{"base64":"AQI=","subType":"00"}}', Uint8Array.of(1, 2)],
    ['{"$binary":"AQI=","$type":"80"}', Uint8Array.of(1, 2), /subtype 128/],
    ['{"$binary":{"base64":"AAAAAAAAAAAAAAAAAAAAAQ==","subType":"04"}}', "00000000-0000-0000-0000-000000000001"],
    ['{"$timestamp":{"t":5,"i":1}}', { t: 5, i: 1 }],
    ['{"$regularExpression":{"pattern":"^a","options":"i"}}', { pattern: "^a", options: "i" }],
    [`[{"$ref":"users","$id":{"$oid":"${id}"}},{"$minKey":1}]`, [{ $ref: "users", $id: id }, { $minKey: 1 }]],
  ];

  it("keeps every type, in lines and in an array", async () => {
    for (const [json, v, note = /^$/] of values) {
      const line = `{"_id":{"$oid":"${id}"},"v":${json}}`;
      for (const text of [`${line}\n`, `[${line}]`]) {
        const { rows, notes } = await read("ndjson", text, { key: ["_id"] });
        assert.deepEqual(toExactJson(rows), toExactJson([{ number: 1, key: id, doc: { v } }]), json);
        assert.match(notes.join(), note, json);
      }
    }
  });

  it("finds the key by default, by its wrapper and by a path", async () => {
    for (const key of [undefined, ["_id.$oid"]])
      assert.deepEqual(await docs("ndjson", `{"_id":{"$oid":"${id}"}}`, { key }), { [id]: {} });
    assert.deepEqual(await docs("ndjson", '{"_id":{"a":"x"}}', { key: ["_id.a"] }), { x: { _id: { a: "x" } } });
  });
});

describe("import: DynamoDB", () => {
  const item = {
    id: { S: "p3" },
    map: { M: { S: { L: [{ NULL: true }, { BOOL: false }, { S: '],"\\' }, { N: "17" }, { B: "AQ==" }] } } },
    texts: { SS: [""] },
    numbers: { NS: ["1.5", long] },
    bytes: { BS: ["Ag=="] },
  };
  const doc = {
    map: { S: [null, false, '],"\\', 17, { $bytes: "AQ==" }] },
    texts: [""],
    numbers: [1.5, long],
    bytes: [{ $bytes: "Ag==" }],
  };

  it("keeps every type, from an export, a scan and bare items", async () => {
    for (const value of [{ Item: item }, { Items: [item], Count: 1 }, { Count: 1, Items: [item] }, item, [item]])
      for (const indent of [0, 4]) {
        const { rows, notes } = await read("ndjson", `${JSON.stringify(value, null, indent)}\n`);
        assert.deepEqual(toExactJson(rows), [{ number: 1, key: "p3", doc }]);
        assert.match(notes.join(), /^field numbers: .* stored as text$/);
      }
    assert.equal((await read("ndjson", JSON.stringify({ Item: item }), { key: ["Item.id.S"] })).rows[0]?.key, "p3");
  });

  it("reads scans of any size, and reports one that is incomplete", async () => {
    const Items = Array.from({ length: 45 }, () => ({ id: item.id, text: { S: "x".repeat(100_000) } }));
    const more = JSON.stringify({ Items: [{ id: item.id }], LastEvaluatedKey: { id: item.id } });
    const { rows, notes } = await read("ndjson", `${more}\n${JSON.stringify({ Items })}`);
    assert.deepEqual([rows.length, notes], [46, []]);
    assert.match((await read("ndjson", more)).notes.join(), /further pages/);
    assert.deepEqual(await docs("ndjson", '{"Items":[],"Count":0,"ScannedCount":0}'), {});
    await refused("ndjson", more.slice(0, 26), /unexpected end/);
  });

  it("names what it cannot read, and leaves similar JSON alone", async () => {
    await refused("ndjson", '{"Item":{"id":{"S":"a"}}}\n{"Item":{"id":{"X":1}}}', /row 2, field id: .*DynamoDB/);
    await refused("ndjson", '{"Metadata":{"WriteTimestampMicros":"1"},"Keys":{"id":{"S":"a"}}}', /incremental/);
    await refused("ndjson", '$ion_1_0 {Item:{id:"a"}}\n', /Amazon Ion/);
    assert.deepEqual(await docs("ndjson", '{"Items":[],"id":"a","v":{"S":"x"}}'), { a: { Items: [], v: { S: "x" } } });
  });
});

describe("import: CSV of SQL databases", () => {
  it("keeps NULL apart from text that looks like it", async () => {
    for (const [none, cell, v] of [
      ["", '""', ""],
      ["\\N", "", ""],
      ["\\N", '""', ""],
      ["\\N", '"\\N"', "\\N"],
      ["NULL", '"NULL"', "NULL"],
      ["NULL", '""', ""],
    ])
      for (const how of [{}, { isFile: false }, { types: types("v:string") }])
        assert.deepEqual(await docs("csv", `id,v\na,${none}\nb,${cell}\n`, how), { a: {}, b: { v } }, cell);
    assert.deepEqual(await docs("csv", '"id","v"\n"a",""\n'), { a: {} });
    await refused("csv", "id,v\n\\N,1\n", /the key is NULL/);
  });

  it("reports values that become the same, also late in a stream", async () => {
    const many = "k,5.5\n".repeat(2000);
    for (const [a, b, note] of [
      ["99999999999999.98", "99999999999999.99", /rounded/],
      ["0", "1e-400", /rounded/],
      ["1.1", "1.10", /1\.1 and 1\.10 .*same number/],
      ["", '""', /both read as missing/],
      ["", "NaN", /"NaN" read as missing/],
      ["7", "007", /"007"/],
    ] as const)
      for (const isFile of [true, false])
        assert.match((await read("csv", `id,v\n${many}a,${a}\nb,${b}\n`, { isFile })).notes.join(), note);
    await refused("csv", "id\n99999999999999.99\n", /exceeds double precision/, { table: numberKey });
  });
});

describe("import: spellings of numbers", () => {
  it("reads thousands with a no-break space", async () => {
    assert.deepEqual(await docs("csv", "id,n\na,1\u00a0200\nb,3\u202f400\n"), { a: { n: 1200 }, b: { n: 3400 } });
  });

  it("names NaN and Infinity in JSON", async () => {
    for (const word of ["NaN", "-Infinity"]) await refused("ndjson", `{"id":"a","n":${word}}\n`, /NaN or Infinity/);
  });
});
