// Common text encodings are decoded or rejected with a remedy, with any chunk boundaries.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { createDecoder, decodeText } from "../../../../src/base/text/decode.js";

const text = "id;Größe\n1;日本\u2028😀\n";

function utf16(written: string, bigEndian: boolean, mark: boolean): Buffer {
  const bytes = Buffer.from(`${mark ? "\ufeff" : ""}${written}`, "utf16le");
  return bigEndian ? bytes.swap16() : bytes;
}

describe("text: decoding", () => {
  const saved: readonly (readonly [string, Buffer])[] = [
    ["UTF-8", Buffer.from(text)],
    ["UTF-8 with a mark", Buffer.from(`\ufeff${text}`)],
    ["UTF-16LE with a mark", utf16(text, false, true)],
    ["UTF-16BE with a mark", utf16(text, true, true)],
    ["UTF-16LE", utf16(text, false, false)],
    ["UTF-16BE", utf16(text, true, false)],
  ];

  for (const [name, bytes] of saved)
    it(`decodes ${name} with any chunking`, async () => {
      assert.deepEqual(decodeText(bytes, "f"), { ok: true, value: text });
      await fc.assert(
        fc.property(fc.integer({ min: 0, max: bytes.length }), fc.integer({ min: 0, max: bytes.length }), (a, b) => {
          const decoder = createDecoder("f");
          const cuts = [0, Math.min(a, b), Math.max(a, b), bytes.length];
          const parts = cuts.slice(1).map((end, at) => decoder.push(bytes.subarray(cuts[at], end)));
          const all = [...parts, decoder.end()].map((part) => (part.ok ? part.value : assert.fail(part.why)));
          assert.equal(all.join(""), text);
        }),
      );
    });

  it("decodes input shorter than a byte order mark", () => {
    for (const short of ["", "a", "é"])
      assert.deepEqual(decodeText(Buffer.from(short), "f"), { ok: true, value: short });
  });

  it("refuses a code page with its line and the command that converts it", () => {
    const refused = decodeText(Buffer.from("id,n\nOslo,1\nM\xe1laga,1\n", "latin1"), "my file.csv");
    assert.ok(!refused.ok);
    assert.match(refused.why, /^line 3 is not UTF-8.*iconv -f WINDOWS-1252 -t UTF-8 'my file\.csv'/);
    const cut = createDecoder("f");
    assert.ok(cut.push(Buffer.from("a\nb\n")).ok);
    const later = cut.push(Buffer.from("ok\n\xff\n", "latin1"));
    assert.ok(!later.ok && later.why.startsWith("line 4 "));
    assert.ok(!decodeText(Buffer.from("cut off: \xc3", "latin1"), "f").ok);
  });

  it("recognises workbooks and compressed files", () => {
    const zip = decodeText(Buffer.from("PK\x03\x04\x14\x00\x06\x00", "latin1"), "f.csv");
    assert.ok(!zip.ok && /Excel workbook.*save it as "CSV UTF-8"/.test(zip.why));
    const packed = decodeText(Buffer.from([0x28, 0xb5, 0x2f, 0xfd, 1, 2]), "f.csv");
    assert.ok(!packed.ok && /zstd -d/.test(packed.why));
  });
});
