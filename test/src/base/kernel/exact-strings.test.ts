import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { unpackExactly } from "../../../../src/base/kernel/exact-strings.js";
import { pack, unpack } from "../../../../src/base/kernel/msgpack.js";
import { decodeKey, encodeKey } from "../../../../src/data/table/key.js";
import { must } from "../../../results.js";

const texts = [0, 12, 28, 61, 62, 300, 70_000].flatMap((size) =>
  ["\uFEFF", "\uFEFF\uFEFF"].map((start) => start + "x".repeat(size)),
);
const numbers = [0, -1, -100, 200, -200, 40_000, -70_000, 2 ** 31, 2 ** 40, 0.5];
const dates = [1000, 1001, -1].map((ms) => new Date(ms));
const binary = [0, 300, 70_000].map((size) => Buffer.alloc(size, "\uFEFF"));
const sample = pack([
  ...[...numbers, ...dates, ...binary, null, true, false, texts],
  Object.fromEntries([...texts, "a", "b"].map((text) => [text, { [text]: [text] }])),
]);
const decode = (bytes: Uint8Array): unknown => unpackExactly(bytes, (scalar) => must(unpack(scalar)));

describe("a leading U+FEFF", () => {
  for (const isDisabled of [false, true])
    it(`is kept in field names and values ${isDisabled ? "without" : "with"} the native addon`, () => {
      const module = JSON.stringify(new URL("../../../../src/base/kernel/msgpack.js", import.meta.url).href);
      const script = `import { readFileSync } from "node:fs";
        import "msgpackr";
        import { pack, unpack, unpackInPlace } from ${module};
        const bytes = readFileSync(0);
        const shared = new Uint8Array(new SharedArrayBuffer(bytes.length));
        shared.set(bytes);
        const decoded = [unpack(bytes), unpackInPlace(bytes), unpack(shared)];
        console.log(decoded.map(({ value }) => bytes.equals(pack(value))).join());`;
      const env = { ...process.env, MSGPACKR_NATIVE_ACCELERATION_DISABLED: String(isDisabled) };
      const output = execFileSync(process.execPath, ["--input-type=module", "--eval", script], { input: sample, env });
      assert.equal(String(output).trim(), "true,true,true");
    });

  it("is kept in keys", () => {
    for (const text of texts.filter(({ length }) => length < 400))
      assert.deepEqual(must(decodeKey(must(encodeKey([text, [text]])))), [text, [text]]);
  });

  it("is decoded without trusting lengths or field names", () => {
    assert.ok(Buffer.from(sample).equals(pack(decode(sample))));
    assert.throws(() => decode(Uint8Array.of(0xdd, 0xff, 0xff, 0xff, 0xff)), RangeError);
    assert.deepEqual(decode(pack(JSON.parse('{"__proto__": {"a": 1}}'))), { __proto_: { a: 1 } });
  });
});
