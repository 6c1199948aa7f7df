// Streaming of plain and compressed text files.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { linesOf, readWholeText, textOfFile, textOfStream } from "../../../cluster/platform/text-file.js";
import { openCsv } from "../../../scripts/cli/csv-file.js";
import { must, refused } from "../../results.js";

describe("text: files", () => {
  let folder = "";
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-text-"));
  });
  after(() => rm(folder, { recursive: true }));

  async function file(name: string, content: string | Uint8Array): Promise<string> {
    await writeFile(join(folder, name), content);
    return join(folder, name);
  }

  it("are read completely up to a size limit, and rejected by name above it", async () => {
    assert.equal(must(await readWholeText(await file("a.json", "\ufeff{}"))), "{}");
    refused(await readWholeText(await file("b.json", "123"), 2), "CONFIG", /b\.json: .* 3 bytes.* limit is 2/);
    refused(await readWholeText(await file("c.json", Buffer.from([0x7b, 0xe9]))), "CONFIG", /line 1 is not UTF-8/);
    refused(await readWholeText(join(folder, "absent")), "CONFIG", /absent: .*cannot be read/);
    refused(await readWholeText(folder), "CONFIG", /cannot be read/);
  });

  it("are split into lines, whether compressed or not", async () => {
    const lines: string[] = [];
    const packed = await file("a.gz", gzipSync("one\ntwo\u2028\r\nthree"));
    for await (const some of linesOf(textOfFile(packed), "a.gz", 100)) lines.push(...some);
    assert.deepEqual(lines, ["one", "two\u2028", "three"]);
    const broken = textOfFile(await file("b.gz", gzipSync("one\ntwo").subarray(0, 15)));
    await assert.rejects(async () => {
      for await (const _ of broken);
    }, /b\.gz: the file cannot be read/);
  });

  it("are closed when the reader stops early", async () => {
    const source = Readable.from([Buffer.from("some text"), Buffer.from("more")]);
    for await (const _ of textOfStream(source, "it")) break;
    assert.ok(source.destroyed);
  });

  async function csv(text: string): Promise<{ head: readonly string[]; rows: (readonly string[])[] }> {
    const isHead = (cells: readonly string[]): boolean => cells.includes("id");
    const options = { name: "f", isHead, maxRecordChars: 1000 };
    const { head, records } = await openCsv(textOfStream(Readable.from([Buffer.from(text)]), "f"), options);
    const rows: (readonly string[])[] = [];
    for await (const some of records) rows.push(...some.map(({ cells }) => cells));
    return { head, rows };
  }

  it("are parsed as CSV after any title lines, with the width of the header", async () => {
    assert.deepEqual(await csv("Customers\n\n id ;n\n1;2;\n;;\n3;4\n"), {
      head: ["id", "n"],
      rows: [
        ["1", "2"],
        ["3", "4"],
      ],
    });
    assert.deepEqual(await csv(""), { head: [], rows: [] });
    await assert.rejects(csv("id,n\n1\n"), /line 2 has 1 column.* header has 2/);
    await assert.rejects(csv("id,n\n1,2,3\n"), /line 2 has 3 columns/);
  });
});
