// Round trip: what export writes, import reads back as the same rows, with every kind of value and key.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import * as fc from "fast-check";
import type { SourceRow } from "../../../cluster/bulk/row-check.js";
import { createRowCheck } from "../../../cluster/bulk/row-check.js";
import type { KeyTypeName, Row, TableInfo } from "../../../cluster/client/index.js";
import { loadHash } from "../../../cluster/platform/hash.js";
import { textOfStream } from "../../../cluster/platform/text-file.js";
import { openCsvRows } from "../../../scripts/cli/csv-rows.js";
import { csvLines, type Lines } from "../../../scripts/cli/export-csv.js";
import { arrayLines, ndjsonLines } from "../../../scripts/cli/export-json.js";
import { openJsonRows } from "../../../scripts/cli/json-rows.js";
import type { Source } from "../../../scripts/cli/source-rows.js";
import { decodeDocument, encodeDocument } from "../../../src/data/query/document.js";
import type { Document } from "../../../src/data/query/query.js";
import type { KeyValue } from "../../../src/data/table/table.js";
import { must } from "../../results.js";
import { documents } from "../../src/data/query/values.js";

const plainTable: TableInfo = {
  name: "t",
  partitioning: "hash",
  key: { partition: "string" },
  replicas: 1,
  fragments: 1,
  serving: 1,
};
const words = fc.oneof(
  fc.string({ unit: "binary", maxLength: 8 }),
  fc.constantFrom(
    "",
    "null",
    "true",
    "7",
    "007",
    "1.50",
    " a ",
    "a,b",
    'say "so"',
    "a\tb",
    "x\ny",
    "x\r",
    "\u2028",
    "-",
  ),
  fc.constantFrom("2026-03-01T12:00:00.000Z", '{"a":1}', '{"a":1} ', "[1]  ", "9007199254740993", "=1+1", "NA", ";|"),
);
const partOf: { readonly [T in KeyTypeName]: fc.Arbitrary<KeyValue> } = {
  string: words,
  number: fc.oneof(fc.integer(), fc.double({ noNaN: true, noDefaultInfinity: true }), fc.constant(2 ** 60)),
  date: fc.date({ noInvalidDate: true }),
  bytes: fc.uint8Array({ maxLength: 5 }),
  tuple: fc.array(fc.oneof(words, fc.integer(), fc.date({ noInvalidDate: true })), { maxLength: 3 }),
  any: fc.oneof(words, fc.integer(), fc.date({ noInvalidDate: true }), fc.uint8Array({ maxLength: 3 })),
};
const keyTypes = Object.keys(partOf) as KeyTypeName[];
const texts = fc.dictionary(fc.constantFrom("a", "key", "b c", ""), words, { maxKeys: 3, noNullPrototype: true });

interface Case {
  readonly table: TableInfo;
  readonly rows: readonly Row<Document>[];
}

const cases: fc.Arbitrary<Case> = fc
  .tuple(fc.constantFrom(...keyTypes), fc.option(fc.constantFrom(...keyTypes), { nil: undefined }))
  .chain(([partition, sort]) => {
    const key = sort === undefined ? { partition } : { partition, sort };
    const table: TableInfo = { name: "t", partitioning: "hash", key, replicas: 1, fragments: 1, serving: 1 };
    const one = partOf[partition].map((part): KeyValue => (Array.isArray(part) ? [part] : part));
    const keys = sort === undefined ? one : fc.tuple(partOf[partition], partOf[sort]);
    const ends = fc.date({ min: new Date(0), max: new Date("9999-01-01T00:00:00Z"), noInvalidDate: true });
    const row = fc.record(
      { key: keys, version: fc.constant(1), doc: fc.oneof(documents, texts), expiresAt: ends },
      { requiredKeys: ["key", "version", "doc"], noNullPrototype: true },
    );
    return fc.record({ table: fc.constant(table), rows: fc.array(row, { maxLength: 5 }) }, { noNullPrototype: true });
  });

function textOf(lines: Lines, rows: Case["rows"]): string {
  return rows.map((row) => lines.next(row)).join("") + lines.end();
}

async function rowsIn(text: string, table: TableInfo, isCsv: boolean, isFile: boolean): Promise<SourceRow[]> {
  const open = (): AsyncGenerator<string> => textOfStream(Readable.from([Buffer.from(text)]), "f");
  const source: Source = { name: "f", isFile, open };
  const shape = { key: undefined, types: new Map(), dropKey: false };
  const opened = isCsv ? await openCsvRows(source, shape, table) : openJsonRows(source, shape, table);
  const rows: SourceRow[] = [];
  for await (const some of opened.rows()) rows.push(...some);
  return rows;
}

describe("export, then import", () => {
  const forms: readonly (readonly [string, (table: TableInfo) => Lines])[] = [
    ["CSV", (table) => csvLines(table, { separator: "," })],
    ["TSV", (table) => csvLines(table, { separator: "\t" })],
    ["NDJSON", ndjsonLines],
    ["a JSON array", arrayLines],
  ];
  for (const [form, linesFor] of forms)
    it(`gives the same rows through ${form}`, async () => {
      const hash = await loadHash();
      await fc.assert(
        fc.property(cases, fc.boolean(), async ({ table, rows }, isFile) => {
          const check = createRowCheck(table, hash, "f");
          const stored = rows.map((row) => ({ ...check({ ...row, number: 1 }), doc: row.doc }));
          const read = await rowsIn(textOf(linesFor(table), rows), table, /CSV|TSV/.test(form), isFile);
          const checked = read.map(check);
          assert.deepEqual(
            checked.map(({ position }) => Buffer.from(position).toString("hex")),
            stored.map(({ position }) => Buffer.from(position).toString("hex")),
          );
          assert.deepEqual(
            checked.map(({ expiresAt }) => expiresAt),
            stored.map(({ expiresAt }) => expiresAt),
          );
          assert.deepEqual(
            checked.map(({ doc }) => decodeDocument(doc)),
            stored.map(({ doc }) => decodeDocument(must(encodeDocument(doc)))),
          );
        }),
        { numRuns: 400 },
      );
    });

  for (const [form, linesFor] of forms)
    it(`keeps permanent rows permanent through ${form}, with or without a default TTL`, async () => {
      const withTtl = { ...plainTable, ttlMs: 1000 };
      const check = createRowCheck(withTtl, await loadHash(), "f");
      for (const table of [plainTable, withTtl]) {
        const text = textOf(linesFor(table), [{ key: "a", version: 1, doc: { n: { $numberInt: "1" } } }]);
        const rows = await rowsIn(text, withTtl, /CSV|TSV/.test(form), true);
        assert.deepEqual(
          rows.map((row) => [row.doc, check(row).expiresAt]),
          [[{ n: { $numberInt: "1" } }, null]],
        );
      }
    });

  it("adds columns for the fields of later rows on a second pass", () => {
    const rows: Row<Document>[] = Array.from({ length: 1001 }, (_, n) => ({ key: `${n}`, version: 1, doc: { n } }));
    rows.push({ key: "z", version: 1, doc: { late: true }, expiresAt: new Date(0) });
    const first = csvLines(plainTable, { separator: "," });
    assert.match(textOf(first, rows), /^"key",n\n/);
    assert.deepEqual(first.leftOut(), ['"late" of 1 row', "the expiry time of 1 row"]);
    const second = csvLines(plainTable, first.wider());
    assert.match(textOf(second, rows), /^"key","expiresAt",n,late\n[\s\S]*\nz,1970-01-01T00:00:00\.000Z,,true\n$/);
    assert.deepEqual(second.leftOut(), []);
  });

  it("writes plain tables as standard CSV", () => {
    const doc = { name: "Ada", n: 1.5, note: "a\tb", none: "", at: new Date(0), tags: ["x"] };
    assert.equal(
      textOf(csvLines(plainTable, { separator: "," }), [{ key: "a", version: 1, doc }]),
      '"key",name,n,note,none,at,tags\na,Ada,1.5,"a\tb","",1970-01-01T00:00:00.000Z,"[""x""] "\n',
    );
  });
});
