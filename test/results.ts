// Assertions that unwrap a successful result or check an expected error.

import assert from "node:assert/strict";
import type { Fault, FaultCode, Result } from "../src/base/kernel/fault.js";

export function must<T>(result: Result<T>): T {
  if (!result.ok) throw new Error(`${result.fault.code}: ${result.fault.message}`);
  return result.value;
}

export function refused(result: Result<unknown>, code: FaultCode, words = /./): void {
  if (result.ok) throw new Error(`expected ${code}, got a value`);
  assert.equal(result.fault.code, code, result.fault.message);
  assert.match(result.fault.message, words);
}

export function faultOf(result: Result<unknown>): Fault {
  if (result.ok) throw new Error("expected a fault, got a value");
  return result.fault;
}
