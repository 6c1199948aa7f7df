// Adds the step and the row to the errors of transactions.

import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { boundText, keyOfPosition } from "../../../src/data/table/key.js";
import type { Position, TableDef } from "../../../src/data/table/table.js";
import type { Request } from "./request.js";

interface NamedRow {
  /** For messages: `row "a" of table t`. */
  readonly text: string;
  /** `key` is for display, and `rowKey` is as `get` takes it. */
  readonly detail: NonNullable<Fault["detail"]>;
}

export function namedRow(def: TableDef, position: Position): NamedRow {
  const parts = keyOfPosition(def, position);
  const key = boundText(def, position);
  const [first] = parts.ok ? parts.value : [];
  const rowKey = parts.ok && (parts.value.length > 1 || Array.isArray(first)) ? parts.value : first;
  return { text: `row ${key} of table ${def.name}`, detail: { table: def.name, key, rowKey: rowKey ?? null } };
}

/** A unique violation keeps its own `key`, which names the row that has the value. */
export function atRow(def: TableDef, position: Position, { code, message, detail }: Fault): Fault {
  const row = namedRow(def, position);
  const named = detail?.key === undefined ? row.detail : { table: def.name };
  return fault(code, `${message} (${row.text})`, { ...named, ...detail });
}

/** Adds the failed step to the message, as `ops[i]` for a transaction or `step i of n` for a batch. */
export function inStep({ steps, purpose, opIndexes, anchor }: Request, step: number, why: Fault): Fault {
  const { step: _inPart, ...rest } = why.detail ?? {};
  const plain = fault(why.code, why.message, rest);
  if (purpose === "write") {
    if (steps.length === 1 || step >= steps.length) return plain;
    return fault(why.code, `step ${step + 1} of ${steps.length}: ${why.message}`, { ...rest, step });
  }
  const failed = steps[step];
  const named = failed === undefined ? plain : atRow(failed.table.def, failed.step.position, plain);
  return anchor === undefined ? inOp(opIndexes?.[step] ?? step, named) : named;
}

export function inOp(index: number, { code, message, detail }: Fault): Fault {
  return fault(code, `ops[${index}]: ${message}`, { ...detail, step: index });
}

/** Like `inStep`, for a transaction that one fragment has rejected as a batch. */
export function inBatch(request: Request, why: Fault): Fault {
  const step = request.steps.length === 1 ? 0 : why.detail?.step;
  if (typeof step !== "number" || !["CONFLICT", "EXISTS", "NOT_FOUND", "BAD_DOCUMENT"].includes(why.code)) return why;
  return inStep(request, step, { ...why, message: why.message.replace(/^step \d+ of \d+: /, "") });
}

/** Whether the row was deleted or no longer meets its conditions. A counter's bound also fails with CONFLICT. */
export function isNoMatch({ code, detail }: Fault): boolean {
  return code === "NOT_FOUND" || (code === "CONFLICT" && (detail?.found ?? detail?.asked) !== undefined);
}
