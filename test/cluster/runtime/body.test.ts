// Request bodies: an integer that a double cannot represent is rejected with its position, never rounded.

import assert from "node:assert/strict";
import { loadHash } from "../../../cluster/platform/hash.js";
import { type BodyEncoding, decodeBody } from "../../../cluster/runtime/body.js";
import type { FaultCode } from "../../../src/base/kernel/fault.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { decodeQuery } from "../../../src/data/query/decode.js";
import type { KeyType, TableDef } from "../../../src/data/table/table.js";
import { must, refused } from "../../results.js";

const long = 9007199254740993n;

function tableOf(partition: KeyType): TableDef {
  return { id: 1, name: "t", partitioning: "hash", key: { partition }, replicas: 1 };
}

/** JSON as a client of another language writes it, with all digits. */
function jsonOf(body: unknown): Uint8Array {
  const text = JSON.stringify(body, (_name, value) => (typeof value === "bigint" ? `<${value}>` : value));
  return new TextEncoder().encode(text.replace(/"<(\d+)>"/g, "$1"));
}

const encoders: readonly (readonly [BodyEncoding, (body: unknown) => Uint8Array])[] = [
  ["json", jsonOf],
  ["msgpack", pack],
];

describe("bodies of requests", () => {
  for (const [form, encode] of encoders)
    it(`with unsafe integers are rejected in ${form}`, async () => {
      const hash = await loadHash();
      const cases: readonly (readonly [string, object, FaultCode])[] = [
        ["get", { key: long }, "BAD_KEY"],
        ["delete", { key: long }, "BAD_KEY"],
        ["put", { key: 1, doc: { a: [{ b: long }] } }, "BAD_DOCUMENT"],
        ["update", { key: 1, patch: { a: long } }, "BAD_DOCUMENT"],
        ["batch", { ops: [{ op: "put", key: long, doc: {} }] }, "BAD_KEY"],
        ["scan", { filter: { id: long } }, "BAD_FILTER"],
        ["scan", { partition: long }, "BAD_KEY"],
      ];
      for (const partition of ["number", "any"] as const)
        for (const [op, body, code] of cases)
          refused(
            decodeQuery(op, must(decodeBody(encode(body), form)), tableOf(partition), hash),
            code,
            /store it as a string/,
          );
    });

  it("keep large numbers that a double represents exactly", () => {
    const text = '{"a": 1.23e100, "b": 9007199254740992, "c": "9007199254740993", "d": 0.1}';
    assert.deepEqual(must(decodeBody(new TextEncoder().encode(text), "json")), {
      a: 1.23e100,
      b: 2 ** 53,
      c: "9007199254740993",
      d: 0.1,
    });
  });

  it("with invalid JSON are rejected with the error position", () => {
    refused(decodeBody(new TextEncoder().encode('{"key": x}'), "json"), "UNDECODABLE", /not JSON: line 1, column 9/);
    refused(decodeBody(Buffer.from('{"key": "\xe9"}', "latin1"), "json"), "UNDECODABLE", /not UTF-8/);
  });
});

describe("binary values in a msgpack body", () => {
  it("have one type, whichever kind of array the NATS client delivered", () => {
    const packed = pack({ bytes: Uint8Array.of(1, 2, 3) });
    for (const body of [Buffer.from(packed), Uint8Array.of(0, ...packed).subarray(1)])
      assert.deepEqual(must(decodeBody(body, "msgpack")), { bytes: Buffer.of(1, 2, 3) });
  });
});
