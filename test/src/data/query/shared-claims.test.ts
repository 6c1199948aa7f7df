import assert from "node:assert/strict";
import { type Bytes, emptyBytes } from "../../../../src/base/kernel/bytes.js";
import { executeStep } from "../../../../src/data/fragment/step.js";
import { freeFor, ownersIn, valueDocument } from "../../../../src/data/query/claims.js";
import { decodeDocument, encodeDocument } from "../../../../src/data/query/document.js";
import type { WriteStep } from "../../../../src/data/query/query.js";
import { withSharedClaims } from "../../../../src/data/query/shared-claims.js";

const position = Uint8Array.of(9);
const time = { timeMs: 0, ttlMs: Number.POSITIVE_INFINITY };
const rowOf = (row: number): Bytes => Uint8Array.of(row);

function claimOf([first, ...rest]: readonly number[]): Bytes | undefined {
  if (first === undefined) return undefined;
  const document = encodeDocument(valueDocument(rowOf(first), rest.length === 0 ? undefined : rest.map(rowOf)));
  assert.ok(document.ok);
  return document.value;
}

function stepOf(act: "delete" | "put", row: number): WriteStep {
  const document = (act === "put" && claimOf([row])) || emptyBytes;
  return { act, position, document, condition: freeFor(rowOf(row)) };
}

/** The claim's owners after one transaction, or undefined if it is rejected. */
function ownersAfter(stored: readonly number[], releasing: readonly number[], taking: readonly number[]) {
  let document = claimOf(stored);
  const steps = [...releasing.map((row) => stepOf("delete", row)), ...taking.map((row) => stepOf("put", row))];
  for (const step of withSharedClaims({ valuesOf: "t" }, steps, { read: () => ({ document }) })) {
    const result = executeStep(step, { version: document === undefined ? 0 : 1, document }, time);
    if (!result.ok) return undefined;
    document = result.value;
  }
  return document === undefined ? [] : ownersIn(decodeDocument(document)).map(([row]) => row);
}

/** Every selection of the rows, in every order. */
function selections(rows: readonly number[]): number[][] {
  const rest = (row: number): number[][] => selections(rows.filter((other) => other !== row));
  return [[], ...rows.flatMap((row) => rest(row).map((others) => [row, ...others]))];
}

describe("a claim with several owners", () => {
  it("lets an owner release and retake it", () => {
    assert.deepEqual(ownersAfter([1, 2], [1], [1]), [2, 1]);
  });

  it("ends with one new owner, or only with earlier ones, in any order of steps", () => {
    for (const stored of selections([1, 2, 3]))
      for (const releasing of selections(stored))
        for (const taking of selections([...releasing, 4, 5])) {
          const wanted = [...stored.filter((row) => !releasing.includes(row)), ...taking];
          const isAllowed = wanted.length === 1 || wanted.every((row) => stored.includes(row));
          assert.deepEqual(
            ownersAfter(stored, releasing, taking)?.sort(),
            isAllowed ? wanted.sort() : undefined,
            JSON.stringify({ stored, releasing, taking }),
          );
        }
  });
});
