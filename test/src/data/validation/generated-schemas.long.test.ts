// Schemas as Zod and Pydantic write them are accepted, and a rejection names the place and the remedy.

import assert from "node:assert/strict";
import * as z from "zod";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import type { Value } from "../../../../src/data/query/query.js";
import { descriptiveFormats, uuidFormats } from "../../../../src/data/validation/formats.js";
import { compilePattern } from "../../../../src/data/validation/pattern.js";
import { decodeSchema, isExtendedSchema, SchemaCheck } from "../../../../src/data/validation/table-schema.js";
import { must } from "../../../results.js";
import { times } from "../query/costly.js";
import { pydanticModels } from "./pydantic-models.js";

/** The keyword that a value of the field `v` violates. */
function checkOf(schema: object): (v: Value) => unknown {
  const text = must(decodeSchema(schema));
  return (v) => new SchemaCheck(schema, text).check({ v })?.detail?.keyword;
}
const field = (v: object): object => ({ properties: { v } });

const uuid = "3e4666bf-d5e5-4aa7-b8ce-cefe41c7568a";
const pet = (kind: string) => z.object({ kind: z.literal(kind) });
const zodFields: Readonly<Record<string, readonly [z.ZodType, Value, Value]>> = {
  email: [z.email(), "kim@example.org", "kim"],
  uuid: [z.uuidv4(), uuid, "1"],
  url: [z.url(), "https://example.org/a", "example"],
  hostname: [z.hostname(), "example.org", "a_b"],
  datetime: [z.iso.datetime(), "2026-01-01T00:00:00Z", "2026-01-01"],
  time: [z.iso.time(), "09:30", "25:00"],
  duration: [z.iso.duration(), "P1DT2H", "P1W1D"],
  cidr: [z.cidrv4(), "192.0.2.0/24", "192.0.2.0"],
  base64: [z.base64(), "YQ==", "Y"],
  nanoid: [z.nanoid(), "a".repeat(21), "a"],
  ulid: [z.ulid(), "01ARZ3NDEKTSV4RRFFQ69G5FAV", "a"],
  phone: [z.e164(), "+4712345678", "123"],
  jwt: [z.jwt(), "a.b.c", 1],
  startsWith: [z.string().startsWith("a"), "ab", "ba"],
  "two checks": [z.string().startsWith("a").endsWith("b"), "ab", "aa"],
  lowercase: [z.string().lowercase(), "ab", "Ab"],
  password: [z.string().regex(/^(?=.*[A-Z])(?=.*\d).{8,}$/), "Secret123", "secret123"],
  cents: [z.number().multipleOf(0.01), 19.99, 19.999],
  union: [z.discriminatedUnion("kind", [pet("cat"), pet("dog")]), { kind: "dog" }, { kind: "cow" }],
  tuple: [z.tuple([z.int(), z.string()]), [1, "a"], ["a", 1]],
  record: [z.record(z.string(), z.int()), { a: 1 }, { a: "b" }],
  described: [
    z
      .string()
      .nullable()
      .meta({ id: "Name", examples: ["a"], deprecated: true })
      .readonly(),
    null,
    1,
  ],
};

describe("generated schemas", function () {
  this.timeout(60_000);

  for (const [name, [v, valid, invalid]] of Object.entries(zodFields))
    it(`Zod: ${name}`, () => {
      for (const target of ["draft-2020-12", "draft-7"] as const) {
        const check = checkOf(z.toJSONSchema(z.object({ v }), { target }));
        assert.deepEqual([check(valid), typeof check(invalid)], [undefined, "string"]);
      }
    });

  for (const [name, [schema, valid, invalid]] of Object.entries(pydanticModels))
    it(`Pydantic: ${name}`, () => {
      const check = checkOf(JSON.parse(schema));
      assert.deepEqual([check(valid), typeof check(invalid)], [undefined, "string"]);
    });

  it("may have any descriptive format, and a UUID of any version", () => {
    for (const format of descriptiveFormats) assert.equal(checkOf(field({ format }))("?"), undefined);
    for (const format of uuidFormats) {
      const own = uuid.replace("-4", `-${format.at(-1)}`);
      assert.deepEqual([own, uuid.replace("-4", "-2")].map(checkOf(field({ format }))), [undefined, "format"]);
    }
  });

  it("are rejected with the place and the remedy", () => {
    const node = { properties: { next: { $ref: "#/$defs/node" } } };
    const cases: readonly (readonly [object, RegExp])[] = [
      [field({ type: "strng" }), /schema\/properties\/v\/type: .* array, boolean, .*string/],
      [field({ items: { type: ["strng"] } }), /schema\/properties\/v\/items\/type\/0: .* array/],
      [field({ example: 1 }), /at schema\/properties\/v: unknown keyword: "example"; .*"x-example"/],
      [{ $jsonSchema: {} }, /at schema: .*"\$jsonSchema".* its value/],
      [field({ bsonType: "int" }), /at schema\/properties\/v: .*write type/],
      [
        field({ anyOf: [{}, { format: "emial" }] }),
        /at schema\/properties\/v\/anyOf\/1: unknown format "emial"; .*email/,
      ],
      [
        { $defs: { a: { pattern: "(?<=a)b" } }, ...field({ $ref: "#/$defs/a" }) },
        /at schema\/\$defs\/a: .*without lookbehind/,
      ],
      [field({ if: { type: "string" } }), /at schema\/properties\/v: "if" without .*; remove the keyword/],
      [{ $defs: { node }, $ref: "#/$defs/node" }, /schema\/\$defs\/node: .*recursive/],
    ];
    for (const [schema, message] of cases) {
      const decoded = decodeSchema(schema);
      assert.match(decoded.ok ? "accepted" : decoded.fault.message, message);
    }
  });

  it("need cluster version 5 for what release 0.4 cannot compile", () => {
    const isExtended = (v: object) => isExtendedSchema(must(decodeSchema(field(v))));
    const nested = { $id: "a", $defs: { b: {} }, $ref: "#/$defs/b" };
    for (const v of [
      { pattern: "(?!a)" },
      { pattern: "\\p{Letter}" },
      { format: "uuid4" },
      { format: "path" },
      { discriminator: {} },
      nested,
    ])
      assert.equal(isExtended(v), true, JSON.stringify(v));
    assert.equal(isExtended({ format: "email", pattern: "[(?=]\\p{L}" }), false);
  });

  it("compare multipleOf in decimal", () => {
    const verdicts = (multipleOf: number, values: number[]) => new Set(values.map(checkOf(field({ multipleOf }))));
    for (const [step, value] of [
      [1e6, 1_000_001],
      [2 ** 20, 2 ** 20 + 1],
      [86_400_000, 86_400_050],
      [0.01, 0.0100001],
      [0.1, 1e-300],
    ] as const)
      assert.deepEqual(verdicts(step, [value]), new Set(["multipleOf"]));
    for (const [step, digits, from] of [
      [0.01, 2, 586_035_417],
      [1e-6, 6, 1e4],
      [0.25, 2, -3],
      [1e21, 0, 0],
    ] as const)
      assert.deepEqual(
        verdicts(
          step,
          times(500, (at) => Number((from + at * step).toFixed(digits))),
        ),
        new Set([undefined]),
      );
  });

  it("resolve references from the nearest $id", () => {
    const inner = { $id: "https://example.org/address", $defs: { code: { type: "string" } } };
    const $defs = { code: { type: "integer" }, inner: { ...inner, items: { $ref: "#/$defs/code" } } };
    const cases = [{ ...inner, $ref: "#/$defs/code" }, { $ref: "#/$defs/inner/items" }];
    for (const v of cases) assert.deepEqual(["AB1", 7].map(checkOf({ $defs, ...field(v) })), [undefined, "type"]);
    assert.deepEqual(["AB1", 7].map(checkOf({ $defs, ...field({ $id: "#", $ref: "#/$defs/code" }) })), [
      "type",
      undefined,
    ]);
  });

  it("match patterns as JavaScript does", () => {
    const random = seededRandom(3);
    const alphabet = ["a", "b", "1", "0", ".", " ", "\n", "\r", "\u00a0", "é", "α", "😀", "W", "T", "P", "-"];
    const texts = times(1500, (at) =>
      [...random.hex(8).slice(0, at % 6)].map((digit) => alphabet[Number.parseInt(digit, 16)]).join(""),
    );
    for (const source of [
      ...[
        "^.+$",
        "^\\S+$",
        "^\\p{Letter}+$",
        "^[\\p{Script=Greek}a]",
        "[.]",
        "a(?=b)",
        "(?!a)\\w\\b",
        "^(?:(?!ab|\\.)[^ ])*$",
      ],
      ...[
        "^(?=.*\\d)(?!.*(?=W)).{2,}$",
        "^a|(?=1)\\B",
        "(?=a)b|1(?!$)",
        "^(?!^[-+.]*$)[+-]?0*\\d*\\.?\\d*$",
        "^(?=.$)",
        "^(?:(?=[ab]).){2}",
      ],
    ]) {
      const [ours, theirs] = [compilePattern(source), new RegExp(source, "u")];
      const verdicts = texts.map((text) => {
        assert.equal(
          ours.test(text, () => {}),
          theirs.test(text),
          `${source} on ${JSON.stringify(text)}`,
        );
        return theirs.test(text);
      });
      assert.equal(new Set(verdicts).size, 2, source);
    }
  });

  it("count the work of lookahead", () => {
    const check = checkOf(field({ pattern: "(?=(?:(?=.*b).)*c)" }));
    assert.deepEqual(["bc b", `${"a".repeat(5000)}b`].map(check), [undefined, "cost"]);
  });
});
