// Transaction phases for the shard of `replica-world.ts`.

import type { Op } from "../../../src/data/query/exec.js";
import type { Phase } from "../../../src/data/query/phase.js";
import { idOf } from "../../src/data/fragment/memory-fragment.js";
import { at, type Node } from "./replica-world.js";

function withPhase(phase: Phase, writes: readonly Op[]): Op {
  return {
    op: "write",
    requestId: phase.id,
    steps: writes.flatMap((op) => (op.op === "write" ? op.steps : [])),
    phase,
  };
}

export function prepare(transaction: number, ...writes: Op[]): Op {
  return withPhase(
    { kind: "prepare", id: idOf(transaction), home: { table: "u", tableId: 2, position: at("h") } },
    writes,
  );
}

export function end(transaction: number, committed: boolean, ...writes: Op[]): Op {
  return withPhase({ kind: "end", id: idOf(transaction), committed }, writes);
}

/** An error code, the state of a transaction, `written` or `waiting`. */
export function outcomeOf(node: Node, job: number): string {
  const result = node.result(job);
  if (result?.op !== "write") return String(node.outcome(job));
  const { vote } = result;
  return (vote?.state === "refused" ? vote.why?.code : undefined) ?? vote?.state ?? "written";
}
