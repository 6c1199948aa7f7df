// A fragment's part of a transaction behaves like a batch, and commits whatever its size.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { limits } from "../../../../src/base/config/limits.js";
import { digestOf } from "../../../../src/data/fragment/request-digest.js";
import type { Phase, PhaseReply } from "../../../../src/data/query/phase.js";
import { Fragment, idOf, placeOf, stepOf } from "./memory-fragment.js";
import { memoryWindow } from "./memory-window.js";

const id = idOf(1);
const prepare = { kind: "prepare", id, home: placeOf("j") } as const;
const staged = { ...prepare, staged: true } as const;
const end = (committed: boolean): Phase => ({ kind: "end", id, committed });
const keysOf = (count: number, bytes: number, prefix = "k"): string[] =>
  Array.from({ length: count }, (_, n) => `${prefix}${n}`.padEnd(bytes, "."));
const textOf = (bytes: number) => ({ t: "x".repeat(bytes) });
const puts = (keys: readonly string[], bytes: number) => keys.map((key) => stepOf("put", key, textOf(bytes)));
const checks = (keys: readonly string[]) => keys.map((key) => stepOf("check", key));
const outcome = (told: PhaseReply | "held"): string =>
  told === "held" ? "waits" : ((told.state === "refused" ? told.why?.code : undefined) ?? told.state);

function assertWritten(fragment: Fragment, keys: readonly string[], bytes: number): void {
  for (const key of keys) assert.deepEqual(fragment.read(key), textOf(bytes));
  assert.deepEqual([...fragment.holds.values()].flat(), []);
  assert.ok(fragment.largestRecordBytes < 1_000_000, "each record fits a NATS message");
}

describe("a large part of a transaction", () => {
  it("commits although the commit is larger than the prepare", () => {
    const fragment = new Fragment();
    const keys = keysOf(900, 100);
    assert.equal(outcome(fragment.tell(prepare, ...puts(keys, 390))), "held");
    assert.equal(outcome(fragment.tell(end(true), ...checks(keys))), "committed");
    assertWritten(fragment, keys, 390);
  });

  it("commits or aborts after a merge has joined it with others", () => {
    for (const isCommitted of [true, false]) {
      const fragment = new Fragment();
      const parts = ["a", "b", "c", "d", "e"].map((prefix) => keysOf(900, 150, prefix));
      for (const keys of parts) assert.equal(outcome(fragment.tell(prepare, ...puts(keys, 300))), "held");
      const told = fragment.tell(end(isCommitted), ...checks(parts.flat()));
      assert.deepEqual(told, { state: isCommitted ? "committed" : "refused" });
      assertWritten(fragment, isCommitted ? parts.flat() : [], 300);
      assert.equal(fragment.rows.size, isCommitted ? 4500 : 0);
    }
  });

  it("commits at the limits of a request, and remembers the true versions", () => {
    for (const [count, keyBytes] of [
      [1000, 8],
      [1000, 380],
      [380, 1024],
      [2, 8],
    ] as const) {
      const fragment = new Fragment();
      const keys = keysOf(count, keyBytes);
      const bytes = Math.floor(limits.batchBytes / count) - keyBytes - 8;
      const steps = puts(keys, bytes);
      const [home, ...others] = keys.map((key) => ({ ...placeOf(key), table: "t".repeat(limits.nameLength) }));
      assert.ok(home !== undefined);
      const once = { requestId: "r", digest: digestOf("r", steps), writes: count };
      assert.equal(outcome(fragment.tell({ ...staged, home, others, once }, ...steps)), "held");
      assert.equal(outcome(fragment.tell(end(true), ...checks(keys))), "committed");
      assertWritten(fragment, keys, bytes);
      assert.deepEqual(fragment.again("r", ...steps), {
        op: "write",
        versions: keys.map((key) => fragment.version(key)),
      });
    }
  });

  it("stays committed when its commit is interrupted for longer than the request window", () => {
    const fragment = new Fragment();
    const keys = keysOf(1000, 300);
    fragment.tell({ ...staged, others: keys.map(placeOf) }, ...puts(["j", ...keys], 10));
    const rows = checks([...keys, "j"]);
    assert.equal(
      fragment.record((batch) => batch.addPhase(end(true), rows)),
      "partial",
    );
    fragment.window = memoryWindow();
    assert.equal(outcome(fragment.tell(end(false), ...rows)), "committed");
    assertWritten(fragment, ["j", ...keys], 10);
  });

  it("does not count as prepared before its last record", () => {
    const fragment = new Fragment();
    const keys = keysOf(1000, 100);
    assert.equal(
      fragment.record((batch) => batch.addPhase(staged, puts(keys, 400))),
      "partial",
    );
    assert.equal(outcome(fragment.tell({ kind: "ask", id }, ...checks(keys))), "refused");
    assert.equal(outcome(fragment.tell(staged, ...puts(keys, 400))), "refused");
    fragment.tell(end(false), ...checks(keys));
    assert.equal(fragment.rows.size, 0);
  });

  it("is refused at prepare, permanently, if it is too large", () => {
    for (const [phase, bytes] of [
      [prepare, 400],
      [staged, 600],
    ] as const) {
      const fragment = new Fragment();
      const keys = keysOf(1000, 100);
      assert.equal(outcome(fragment.tell(phase, ...puts(keys, bytes))), "TOO_LARGE");
      assert.equal(outcome(fragment.tell(phase, ...puts(keys, 1))), "refused");
      assert.equal(fragment.rows.size, 0);
    }
  });
});

describe("steps of a transaction on one key", () => {
  it("have the same result as in a batch", async () => {
    const step = fc.tuple(
      fc.constantFrom(...(["insert", "put", "update", "delete", "check"] as const)),
      fc.constantFrom(undefined, undefined, 0, limits.recordWrites),
    );
    const property = fc.property(fc.boolean(), fc.array(step, { minLength: 2, maxLength: 3 }), (exists, drawn) => {
      const steps = drawn.map(([act, ifVersion], n) => stepOf(act, "k", { [`f${n}`]: n }, ifVersion));
      const [batch, part] = [new Fragment(), new Fragment()];
      for (const fragment of [batch, part]) fragment.write(stepOf("put", exists ? "k" : "other", {}));
      const result = batch.write(...steps);
      assert.ok(typeof result !== "string");
      assert.equal(outcome(part.tell(prepare, ...steps)), result.op === "fault" ? result.fault.code : "held");
      part.tell(end(true), stepOf("check", "k"));
      assert.deepEqual(part.read("k"), batch.read("k"));
    });
    await fc.assert(property, {
      seed: 1,
      numRuns: 500,
      examples: [
        [
          false,
          [
            ["insert", undefined],
            ["insert", undefined],
          ],
        ],
      ],
    });
  });
});
