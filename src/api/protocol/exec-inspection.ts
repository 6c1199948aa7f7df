// Lets observers inspect one operation or result of an encoded batch without decoding the rest.
// Never throws: input that does not match `exec-codec.ts` yields undefined.

import { type FaultCode, isFaultCode } from "../../base/kernel/fault.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { Op } from "../../data/query/exec.js";
import { opCode } from "./exec-codec.js";

/** Index of the part in its message, and of the operation in the part. */
export type Place = readonly [part: number, index: number];

const names: ReadonlyMap<unknown, Op["op"]> = new Map([
  [opCode.get, "get"],
  [opCode.write, "write"],
  [opCode.scan, "scan"],
  [opCode.aggregate, "aggregate"],
  [opCode.changes, "changes"],
]);

/** Inspects an operation of an encoded `ExecRequest`. */
export function operationAt(
  request: unknown,
  [part, index]: Place,
): { readonly op: Op["op"]; readonly fragment: FragmentId } | undefined {
  const ops = at(at(request, 1), part);
  const fragment = at(ops, 0);
  const op = names.get(at(at(at(ops, 2), index), 0));
  return op === undefined || typeof fragment !== "number" ? undefined : { op, fragment };
}

/** Inspects an encoded `ExecReply`. Returns undefined if the operation succeeded or does not exist. */
export function faultCodeAt(reply: unknown, [part, index]: Place): FaultCode | undefined {
  const result = at(at(at(reply, 1), part), index);
  const code = at(result, 0) === opCode.fault ? at(result, 1) : undefined;
  return isFaultCode(code) ? code : undefined;
}

function at(given: unknown, index: number): unknown {
  return Array.isArray(given) ? given[index] : undefined;
}
