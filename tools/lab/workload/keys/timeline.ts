// Per-key timelines of writes, used to check stale reads, scans and counts.
// Only acknowledged writes must be visible. Writes with unknown outcomes may be visible, as may rejected writes if
// delayed duplicates are possible.

import type { Entry, Fields, Key, Row } from "./history.js";

export interface WriteFact {
  readonly id: number;
  readonly invokeNs: number;
  /** Infinity if the write was never acknowledged. */
  readonly returnNs: number;
  readonly version: number | undefined;
  readonly deletes: boolean;
  readonly fields: Fields;
}

export type Timeline = ReadonlyMap<Key, readonly WriteFact[]>;

export function timelineOf(history: readonly Entry[], lateTries = false): Timeline {
  const facts = new Map<Key, WriteFact[]>();
  for (const { id, input, output, ending, invokeNs, returnNs } of history) {
    if (input.op !== "write" || (ending === "fail" && !lateTries)) continue;
    input.steps.forEach((step, at) => {
      const fact: WriteFact = {
        id,
        invokeNs,
        returnNs: ending === "ok" ? returnNs : Number.POSITIVE_INFINITY,
        version: output.op === "versions" ? output.versions[at] : undefined,
        deletes: step.act === "delete",
        fields: step.fields,
      };
      const list = facts.get(step.key);
      if (list === undefined) facts.set(step.key, [fact]);
      else list.push(fact);
    });
  }
  return facts;
}

/** A read may reflect the row's state at any time in [fromNs, toNs]. */
export interface Span {
  readonly fromNs: number;
  readonly toNs: number;
}

/** Explains why a read in `span` cannot return `row` (undefined: no row). Returns undefined if the read is valid. */
export function contradiction(facts: readonly WriteFact[], row: Row | undefined, span: Span): string | undefined {
  return row === undefined ? mustExist(facts, span) : mayNotBe(facts, row, span);
}

/** Describes an acknowledged write that requires the row to exist throughout `span`, if there is one. */
export function mustExist(facts: readonly WriteFact[], span: Span): string | undefined {
  for (const write of facts) {
    if (write.deletes || write.version === undefined || write.returnNs >= span.fromNs) continue;
    const { version } = write;
    const gone = facts.some((other) => other.deletes && other.invokeNs <= span.toNs && follows(other, version));
    if (!gone) return `write ${write.id} (v${version}) was acknowledged before and nothing deleted it`;
  }
  return undefined;
}

/** True if the row cannot exist during `span`: it was not yet written, or was deleted and not rewritten. */
export function mustBeAbsent(facts: readonly WriteFact[], span: Span): boolean {
  const writes = facts.filter((fact) => !fact.deletes && fact.invokeNs <= span.toNs);
  if (writes.length === 0) return true;
  return facts.some((gone) => {
    const { version } = gone;
    if (!gone.deletes || version === undefined || gone.returnNs >= span.fromNs) return false;
    return !writes.some((write) => follows(write, version));
  });
}

function mayNotBe(facts: readonly WriteFact[], row: Row, span: Span): string | undefined {
  for (const write of facts) {
    if (write.version !== undefined && write.version > row.version && write.returnNs < span.fromNs)
      return `saw v${row.version}, but write ${write.id} (v${write.version}) was acknowledged before`;
    const early = Object.entries(write.fields).some(([field, text]) => row.fields[field] === text);
    if (early && write.invokeNs > span.toNs) return `saw the value of write ${write.id} before that write began`;
  }
  return undefined;
}

function follows(write: WriteFact, version: number): boolean {
  return write.version === undefined || write.version > version;
}
