// Version skew: encodings of 0.1 are still read and written, and later additions are either ignored or rejected.

import assert from "node:assert/strict";
import { packageVersion } from "../../cluster/platform/version.js";
import { defaultPolicy } from "../../src/base/config/policy.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { decodeLedgerRecord } from "../../src/control/ledger/record.js";
import { decodeRecord } from "../../src/data/fragment/record.js";
import { testHash } from "../hash.js";
import { must, refused } from "../results.js";
import { type Example, grow } from "./example.js";
import { examples, type Fixture, readFixture, writtenVersion } from "./fixture-file.js";
import { bytes } from "./parts.js";

describe("version skew", () => {
  let kept: Fixture;
  const byName = new Map<string, Uint8Array>();
  before(async () => {
    kept = await readFixture("0.1");
    for (const { name, base64 } of kept) byName.set(name, new Uint8Array(Buffer.from(base64, "base64")));
  });

  function bytesOf(name: string): Uint8Array {
    const found = byName.get(name);
    assert(found !== undefined, `test/compat/fixtures/0.1 has no ${name}`);
    return found;
  }

  function read(example: Example, given: Uint8Array): unknown {
    return plain(must(example.decode(given)));
  }

  it("has a fixture for every kind of message, record and entry", () => {
    assert(examples.length > 100);
    const names = examples.map(({ name }) => name);
    assert.deepEqual(
      kept.map(({ name }) => name),
      names,
    );
    assert.equal(new Set(names).size, names.length);
  });

  it("decodes the fixtures of version 0.1 to their original values", () => {
    for (const example of examples)
      assert.deepEqual(read(example, bytesOf(example.name)), plain(example.value), example.name);
  });

  it("still writes what version 0.1 wrote, byte for byte", () => {
    assert(packageVersion().startsWith(`${writtenVersion}.`), "a new minor version keeps its bytes: see write.ts");
    for (const example of examples)
      assert.equal(
        hex(example.encode()),
        hex(bytesOf(example.name)),
        `${example.name} is written otherwise than before`,
      );
  });

  it("still writes what version 0.4 wrote, byte for byte", async () => {
    const written = new Map(examples.map(({ name, encode }) => [name, Buffer.from(encode()).toString("base64")]));
    const recorded = await readFixture("0.4");
    assert(recorded.length > 100);
    for (const { name, base64 } of recorded) assert.equal(written.get(name), base64, name);
  });

  it("ignores later additions in extensible formats, and rejects them elsewhere", () => {
    const tried = { ignored: 0, refused: 0 };
    for (const example of examples) {
      for (const { at, is } of example.grows) {
        const grown = grow(bytesOf(example.name), at);
        const where = `${example.name} with more at /${at.join("/")}`;
        tried[is]++;
        if (is === "ignored") assert.deepEqual(read(example, grown), plain(example.value), where);
        else assert.equal(codeOf(example, grown), "UNDECODABLE", where);
      }
    }
    assert(tried.ignored > 60 && tried.refused > 15, JSON.stringify(tried));
  });

  it("rejects unknown kinds of events, operations and log records with a clear message", () => {
    const byExample = new Map(examples.map((example) => [example.name, example]));
    const event = pack({ term: 3, member: "c1", nonce: "x", events: [{ kind: "fragmentBlessed", fragment: 16 }] });
    refused(byExample.get("ledger.nodeUp")?.decode(event) ?? assert.fail(), "UNDECODABLE", /not a ledger record/);
    const operation = pack([100, [[16, 3, [[6, 1]]]]]);
    refused(byExample.get("exec.ask.get")?.decode(operation) ?? assert.fail(), "UNDECODABLE", /more than this version/);
    const record = bytesOf("log.data").slice();
    record[4] = 31;
    refused(decodeRecord(sealed(record.subarray(0, -8)), testHash), "UNDECODABLE", /unknown type/);
    const longer = new Uint8Array([...bytesOf("log.data").subarray(0, -8), 0]);
    refused(decodeRecord(sealed(longer), testHash), "UNDECODABLE", /wrong length/);
  });

  it("falls back to the default policy if a policy has unknown settings", () => {
    const policy = { ...defaultPolicy(), mode: "reactive", ofALaterVersion: 1 };
    const record = pack({
      term: 3,
      member: "c1",
      nonce: "x",
      events: [{ kind: "policyChanged", policy, by: "ops", atMs: 1 }],
    });
    const events = [{ kind: "policyChanged", policy: defaultPolicy(), by: "ops", atMs: 1 }];
    assert.deepEqual(must(decodeLedgerRecord(record)).events, events);
  });

  it("maps an unknown error code to a conservative known one", () => {
    const reply = must(unpack(bytesOf("exec.answer.fault")));
    const text = JSON.stringify(reply).replace("CONFLICT", "QUANTUM_ENTANGLED");
    const example = examples.find(({ name }) => name === "exec.answer.fault");
    const found = JSON.stringify(must(example?.decode(pack(JSON.parse(text))) ?? assert.fail()));
    assert.match(found, /"code":"INTERNAL"/);
  });
});

/** Gives a log record a valid checksum. */
function sealed(body: Uint8Array): Uint8Array {
  const sum = bytes(0, 0, 0, 0, 0, 0, 0, 0);
  new DataView(sum.buffer).setBigUint64(0, testHash.h64(body));
  return new Uint8Array([...body, ...sum]);
}

function codeOf(example: Example, given: Uint8Array): string {
  const read = example.decode(given);
  return read.ok ? "it was read" : read.fault.code;
}

function hex(given: Uint8Array): string {
  return Buffer.from(given).toString("hex");
}

/** Normalises a value for comparison: byte arrays become hex, and undefined fields are dropped. */
function plain(value: unknown): unknown {
  if (value instanceof Float32Array) return { floats: [...value] };
  if (value instanceof Uint8Array) return { hex: hex(value) };
  if (value instanceof Map) return { map: [...value].map(plain) };
  if (value instanceof Set) return { set: [...value] };
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  const given = Object.entries(value).filter(([, inner]) => inner !== undefined);
  return Object.fromEntries(given.map(([name, inner]) => [name, plain(inner)]));
}
