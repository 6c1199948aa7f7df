// The lists and promises of docs/develop/import-export.md that need no cluster.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { createRowCheck } from "../../../cluster/bulk/row-check.js";
import { lossSince } from "../../../cluster/bulk/table-identity.js";
import { createTableRule } from "../../../cluster/bulk/table-rules.js";
import { loadHash } from "../../../cluster/platform/hash.js";
import { textOfStream } from "../../../cluster/platform/text-file.js";
import { openCsvRows } from "../../../scripts/cli/csv-rows.js";
import { cellTypes } from "../../../scripts/cli/csv-typing.js";
import { UnreachableNames, withNestedFields } from "../../../scripts/cli/import-names.js";
import { sniffed } from "../../../scripts/cli/import-source.js";
import { openJsonRows } from "../../../scripts/cli/json-rows.js";
import { limits } from "../../../src/base/config/limits.js";
import { skippedEpochs } from "../../../src/base/kernel/lost-versions.js";
import { filterIn } from "../../../src/data/query/decode-parts.js";
import { codeIn, pageText, rowsUnder } from "../../project/docs/pages.js";
import { docs, refused, textKey, types } from "./import-support.js";

const page = pageText("docs/develop/import-export.md");

describe("import: the manual's lists", () => {
  it("of formats, separators, encodings and compression can be combined", async () => {
    const row = JSON.stringify({ id: "a", city: "Tromsø" });
    const csv = [",", ";", "\t", "|"].map((mark) => `id${mark}city\na${mark}Tromsø\n`);
    for (const text of [...csv, `${row}\n`, `[${row}]`]) {
      const utf16 = (): Buffer => Buffer.from(`\ufeff${text}`, "utf16le");
      for (const bytes of [Buffer.from(text), utf16(), utf16().swap16()].flatMap((one) => [one, gzipSync(one)])) {
        const open = () => textOfStream(Readable.from([bytes]), "f");
        const { source, format } = await sniffed({ name: "f", isFile: true, open });
        const shape = { key: ["id"], types: new Map(), dropKey: true };
        const opened = await (format === "csv" ? openCsvRows : openJsonRows)(source, shape, textKey);
        const found: object[] = [];
        for await (const rows of opened.rows()) found.push(...rows.map(({ doc }) => doc));
        assert.deepEqual(found, [{ city: "Tromsø" }], text);
      }
    }
  });

  it("of types are those of the code, and each reads its example", async () => {
    const noon = new Date("2027-01-31T12:00:00Z");
    const values = { auto: 17, string: "02134", number: 19.99, boolean: true, date: noon, utc: noon, json: [1] };
    const rows = rowsUnder(page, "Types").filter((cells) => cells.length === 2 && /^`[a-z]+`$/.test(cells[0] ?? ""));
    assert.deepEqual(
      rows.map(([type]) => codeIn(type)[0]),
      cellTypes,
    );
    for (const [at, type] of cellTypes.entries()) {
      const text = `id;v\na;${codeIn(rows[at]?.[1])[0]}\n`;
      assert.deepEqual(await docs("csv", text, { types: types(`v:${type}`) }), { a: { v: values[type] } });
    }
  });
});

describe("import: field names", () => {
  function notesOn(doc: object): string {
    const names = new UnreachableNames();
    names.add(doc);
    return names.notes.join("\n");
  }

  it("are reported exactly if a filter does not take them for that field", () => {
    for (const name of ["a", "a b", "a$", "@a", "_id", "0", "é", "a.b", "$a", "$$a", "$or", "", "a.", ".a"]) {
      const filter = filterIn({ [name]: 1 });
      const path = filter.ok && filter.value !== undefined && "field" in filter.value ? filter.value.field : [];
      assert.equal(notesOn({ [name]: 1 }).includes(JSON.stringify(name)), path[0] !== name, name);
    }
  });

  it("are examined in nested objects and lists", () => {
    assert.match(notesOn({ a: [{ b: { "example.org": 1 } }] }), /"example.org"/);
    assert.equal(notesOn({ owner: { $ref: "users" }, at: new Date(), bytes: Uint8Array.of(1) }), "");
  });

  it("become nested objects with --nest, unless two of them collide", () => {
    const nested = (doc: object): object => withNestedFields({ number: 3, key: "k", doc }, "f").doc;
    const doc = { "a.b": 1, a: { c: 2 }, "a.d.e": 3, list: [{ "x.y": 4 }], "z.": 5 };
    assert.deepEqual(nested(doc), { a: { b: 1, c: 2, d: { e: 3 } }, list: [{ x: { y: 4 } }], "z.": 5 });
    assert.throws(() => nested({ a: 1, "a.b": 2 }), /row 3: --nest .* a\.b/);
  });
});

describe("import: DynamoDB JSON", () => {
  it("names a malformed attribute in the first row", async () => {
    for (const item of ['{"id":{"S":"a"},"n":{"X":1}}', '{"id":{"S":"a"},"n":7}'])
      for (const line of [item, `{"Item":${item}}`]) await refused("ndjson", line, /row 1, field n: .*DynamoDB/);
    await refused("ndjson", '{"Item":{"id":"a"}}', /row 1, field id: .*DynamoDB/);
  });
});

describe("a bulk writer", () => {
  it("refuses a row whose unique values do not fit into a record", async () => {
    const check = createRowCheck(textKey, await loadHash(), "f");
    const indexes = Array.from({ length: 16 }, (_, n) => ({ name: `i${n}`, fields: ["v"], unique: "table" as const }));
    const rule = createTableRule({ ...textKey, fragments: 2 }, indexes);
    const row = (length: number) =>
      check({
        number: 1,
        key: "k",
        doc: { v: Array.from({ length }, (_, n) => `${n}`.padEnd(limits.keyBytes - 100)) },
      });
    assert.equal(rule(row(2)), undefined);
    assert.match(rule(row(64))?.message ?? "", /document and its unique values/);
  });

  it("continues after a failover, but not in another cluster or table, or after a forced recovery", () => {
    const then = { clusterCreatedMs: 5, fragment: 16, epoch: 2 };
    assert.equal(lossSince(then, { ...then, epoch: 9 }), undefined);
    for (const other of [{ clusterCreatedMs: 6 }, { fragment: 32 }, { epoch: 2 + skippedEpochs }])
      assert.ok(lossSince(then, { ...then, ...other }));
  });
});
