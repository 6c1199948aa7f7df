// Reports a command's failure as a message, a fault code, a hint and an exit code, never as a stack trace.

import { FaultError } from "../../cluster/client/index.js";
import { type Fault, type FaultCode, fault } from "../../src/base/kernel/fault.js";
import { escaped, visible } from "./terminal.js";

export const exitCodes = { ok: 0, fault: 1, usage: 2 } as const;

/** A mistake in how the command was called. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

const nextSteps: { readonly [C in FaultCode]?: string } = {
  UNKNOWN_TABLE: "List tables with: foreshard table list",
  UNKNOWN_NODE: "List nodes with: foreshard nodes",
  BAD_KEY: `Keys that are valid JSON arrays, numbers or objects are parsed. To force text: '"42"'. See: foreshard table describe TABLE`,
  BAD_FILTER: `Try --where "age >= 18", or --filter '{"age": {"ge": 18}}'`,
  TABLE_EXISTS: "See it with: foreshard table describe NAME",
  OVERLOADED: "Try again later or with fewer rows in flight. Find the bottleneck with: foreshard health",
  UNAVAILABLE: "Is the cluster up? See: foreshard doctor",
  DEADLINE_EXCEEDED: "Allow more time with --deadline MS, and check: foreshard doctor",
  UNKNOWN_OUTCOME:
    "Check whether the request took effect. Puts and deletes are safe to retry; a cluster operation may still be running",
  ENGINE: "Is the cluster up, and is this its address? Start one on this machine with: npx foreshard-start",
  FORBIDDEN: "Provide credentials: user and password in the address (--url or FORESHARD_URL), or --creds FILE",
  LOG_FULL: "See: foreshard incidents",
  FRAGMENT_FAULTED: "See: foreshard incidents",
  BAD_CURSOR: "Start again without a cursor",
};

export function faultOf(error: unknown): Fault {
  if (error instanceof FaultError) return fault(error.code, error.message, error.detail);
  if (error instanceof UsageError) return fault("BAD_REQUEST", error.message);
  return fault("INTERNAL", error instanceof Error ? error.message : String(error));
}

/** Prints the error to stderr and returns the exit code. */
export function report(error: unknown, json: boolean): number {
  const why = faultOf(error);
  const words = why.message.split("\n").map(visible).join("\n");
  if (json) process.stderr.write(`${escaped(JSON.stringify({ fault: why }))}\n`);
  else if (error instanceof UsageError) process.stderr.write(`error: ${words}\n`);
  else {
    const next = nextSteps[why.code];
    process.stderr.write(`error ${why.code}: ${words}\n${next === undefined ? "" : `${next}\n`}`);
  }
  return error instanceof UsageError ? exitCodes.usage : exitCodes.fault;
}
