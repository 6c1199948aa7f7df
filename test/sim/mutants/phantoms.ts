// Injected bugs in the range conditions of transactions. The combined workload must catch each of them.

import { type Fields, type Mutant, onMessages, onOps } from "./tools.js";

export const phantoms: readonly Mutant[] = [
  {
    name: "phantomBeforeCommit",
    what: "a transaction that scans and writes checks only the rows that it saw, so a new row goes unnoticed",
    features: ["functions"],
    tamper: onMessages("router", (message) => {
      const body = message.body as Fields | undefined;
      if (message.kind !== "request" || !Array.isArray(body?.ops)) return message;
      return { ...message, body: { ...body, ops: body.ops.flatMap(asRowChecks) } };
    }),
  },
  {
    name: "phantomDuringCommit",
    what: "a reserved range admits writers while its transaction commits",
    features: ["functions"],
    tamper: onOps((op) => {
      const phase = op.phase as Fields | undefined;
      return phase?.kind === "reserve" ? { ...op, phase: { ...phase, ranges: [] } } : op;
    }),
  },
];

function asRowChecks(op: Fields): readonly Fields[] {
  if (op.op !== "checkRange" || !Array.isArray(op.rows)) return [op];
  return op.rows.map(({ key, version }: Fields) => ({ table: op.table, op: "check", key, ifVersion: version }));
}
