import assert from "node:assert/strict";
import { limits } from "../../../../src/base/config/limits.js";
import type { Document } from "../../../../src/data/query/query.js";
import { decodeSchema, SchemaCheck } from "../../../../src/data/validation/table-schema.js";
import { costlySchema } from "../query/costly.js";

function turnOf(given: object): () => SchemaCheck {
  const schema = decodeSchema(given);
  assert.ok(schema.ok, schema.ok ? "" : schema.fault.message);
  return () => new SchemaCheck(given, schema.value);
}

function checkOf(given: object): SchemaCheck["check"] {
  const turn = turnOf(given);
  return (document) => turn().check(document);
}

/** The keyword that each value of the field `v` violates. */
function verdicts(v: object, values: readonly Document[string][]): readonly unknown[] {
  const check = checkOf({ properties: { v } });
  return values.map((value) => check({ v: value })?.detail?.keyword ?? "ok");
}

const times = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));

describe("a table's schema", function () {
  this.timeout(60_000);

  it("names the field that violates it", () => {
    const room = { type: "object", required: ["beds"], properties: { beds: { minimum: 1 }, "a/b": false } };
    const check = checkOf({
      $defs: { room },
      additionalProperties: false,
      properties: {
        price: { type: "number", multipleOf: 0.01, "x-unit": "EUR" },
        state: { enum: ["open", { valueOf: 1 }] },
        rooms: { items: { $ref: "#/$defs/room" } },
        best: { anyOf: [{ $ref: "#/$defs/room" }, { type: "null" }] },
      },
    });
    assert.equal(check({ price: 19.99, state: { valueOf: 1 }, rooms: [{ beds: 1 }], best: null }), undefined);
    const cases: readonly (readonly [Document, string])[] = [
      [{ price: "cheap" }, "price must be number"],
      [{ state: { valueOf: 2 } }, 'state must be one of ["open",{"valueOf":1}]'],
      [{ rooms: [{ beds: 1 }, { beds: 0 }] }, "rooms[1].beds must be >= 1"],
      [{ rooms: [{}] }, "rooms[0].beds is required"],
      [{ best: { beds: 1, "a/b": 1 } }, "best.a/b is not allowed"],
      [{ toString: 1 }, "toString is not allowed"],
    ];
    for (const [document, problem] of cases) {
      const why = check(document);
      assert.equal(`${why?.code}: ${why?.message}`, `BAD_DOCUMENT: the table's schema is violated: ${problem}`);
      assert.equal(why?.detail?.field, problem.split(" ")[0]);
    }
  });

  it("sees dates and bytes as text, unless storedAs tells them apart", () => {
    const values = [new Date(0), "1970-01-01T00:00:00Z", Uint8Array.of(1, 2), 5];
    assert.deepEqual(verdicts({ type: "string", format: "date-time" }, values), ["ok", "ok", "format", "type"]);
    assert.deepEqual(verdicts({ storedAs: "date" }, values), ["ok", "storedAs", "storedAs", "storedAs"]);
    assert.deepEqual(verdicts({ items: { storedAs: "bytes", const: "AQI=" } }, [[Uint8Array.of(1, 2)], ["AQI="]]), [
      "ok",
      "storedAs",
    ]);
  });

  it("has the rules of the draft that it names", () => {
    const tuple = { properties: { v: { items: [{ type: "number" }] } } };
    const check = checkOf({ $schema: "http://json-schema.org/draft-07/schema#", ...tuple });
    assert.equal(check({ v: ["x"] })?.detail?.field, "v[0]");
    assert.equal(decodeSchema(tuple).ok, false);
    const closed = checkOf({
      $ref: "#/$defs/a",
      $defs: { a: { properties: { a: true } } },
      unevaluatedProperties: false,
    });
    assert.deepEqual([closed({ a: 1 }), closed({ b: 1 })?.detail?.field], [undefined, "b"]);
  });

  it("has the same text in any order of its keywords", () => {
    assert.deepEqual(decodeSchema({ type: "object", required: [] }), decodeSchema({ required: [], type: "object" }));
  });

  it("is rejected with the reason if it is invalid, or could fetch or run without end", () => {
    const doubling = Object.fromEntries(
      times(30, (at) => [at, { allOf: times(2, () => ({ $ref: `#/$defs/${at + 1}` })) }]),
    );
    const cases: readonly (readonly [unknown, RegExp])[] = [
      ["{}", /must be an object/],
      [{ type: "array" }, /type must be "object"/],
      [{ properties: { a: { type: "numbr" } } }, /schema\/properties\/a\/type/],
      [{ requird: ["a"] }, /unknown keyword: "requird"/],
      [{ properties: { a: { format: "colour" } } }, /unknown format "colour"/],
      [{ properties: { a: { storedAs: "time" } } }, /storedAs must be/],
      [{ $schema: "urn:other" }, /draft 2020-12/],
      [{ $ref: "other.json" }, /nothing is fetched/],
      [{ $ref: "#/$defs/none" }, /does not point/],
      [{ properties: { child: { $ref: "#" } } }, /recursive/],
      [{ $dynamicRef: "#a" }, /not supported/],
      [{ $async: true }, /not supported/],
      [{ $ref: "#/$defs/0", $defs: { ...doubling, 30: {} } }, /more than 512 subschemas/],
      [{ propertyNames: { pattern: "(a)\\1" } }, /backreferences/],
      [{ patternProperties: { "(?<=a)": true } }, /lookbehind/],
      [{ propertyNames: { pattern: ".{1,1000}".repeat(6) } }, /patterns are too large/],
      [{ propertyNames: { pattern: `(${"a.".repeat(500)}){1000}` } }, /patterns are too large/],
      [{ description: "x".repeat(limits.schemaBytes) }, /limited to 32768 bytes/],
    ];
    for (const [schema, reason] of cases) {
      const decoded = decodeSchema(schema);
      assert.match(decoded.ok ? "accepted" : decoded.fault.message, reason);
    }
  });

  it("may have as many subschemas as the limit allows", () => {
    const properties = Object.fromEntries(times(limits.subschemas - 1, (at) => [`f${at}`, { type: "number" }]));
    assert.equal(checkOf({ properties })({ f99: "x" })?.detail?.field, "f99");
  });

  it("needs no backtracking and no comparison of pairs", () => {
    assert.deepEqual(verdicts({ pattern: "^(a+)+$" }, ["aaa", `${"a".repeat(10_000)}!`]), ["ok", "pattern"]);
    const name = `${"a".repeat(100)}!`;
    assert.equal(
      checkOf({ properties: { [name]: true }, patternProperties: { "^(a+)+$": false } })({ [name]: 1 }),
      undefined,
    );
    const list = times(8000, (n) => ({ n }));
    assert.deepEqual(verdicts({ uniqueItems: true }, [list, [...list, { n: 0 }], [1, "1"]]), [
      "ok",
      "uniqueItems",
      "ok",
    ]);
  });

  it("accepts long text if its pattern begins with ^ and has few alternatives at a time", () => {
    const pattern = "^data:image/(png|jpeg);base64,[A-Za-z0-9+/=]+$";
    assert.deepEqual(verdicts({ pattern }, [`data:image/png;base64,${"A".repeat(200_000)}`]), ["ok"]);
    assert.deepEqual(verdicts({ pattern: "^.{1,1000}$" }, ["a".repeat(1000), "a".repeat(1001)]), ["ok", "pattern"]);
    for (const wide of ["^.*a[ab]{900}c", "^(a{400}|a{401})*$"])
      assert.deepEqual(verdicts({ pattern: wide }, ["a".repeat(20_000)]), ["cost"]);
  });

  it("limits the work of one request, and of one turn of the event loop", () => {
    const turn = turnOf({ properties: { v: { not: { pattern: "[ab]{400}c" } } } })();
    const codes = times(30, () => turn.check({ v: "a".repeat(400) })?.code);
    assert.deepEqual([codes[0], codes.at(-1), turn.shouldYield], [undefined, "TOO_LARGE", true]);
    turn.beginRequest();
    assert.equal(turn.check({ v: "a" }), undefined);
  });

  it("gives the compilation of a large schema its own turn", () => {
    const yields = (turn: SchemaCheck): boolean => {
      turn.prepare();
      return turn.shouldYield;
    };
    const large = turnOf(costlySchema);
    assert.deepEqual([large(), large(), turnOf({ required: ["v"] })()].map(yields), [true, false, false]);
  });

  it("rejects a document that would take too much work", () => {
    assert.deepEqual(verdicts({ pattern: "[ab]{900}c" }, ["ab", "ab".repeat(100_000)]), ["pattern", "cost"]);
    const items = { anyOf: times(400, (at) => ({ maximum: at })) };
    assert.deepEqual(verdicts({ items }, [[399], times(16_000, () => 399)]), ["ok", "cost"]);
  });
});
