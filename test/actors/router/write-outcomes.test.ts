// What the router reports when nodes refuse or lose parts of a write: never a refusal for what may have been applied.

import assert from "node:assert/strict";
import { type FaultCode, fault } from "../../../src/base/kernel/fault.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import type { PhaseReply } from "../../../src/data/query/phase.js";
import { ScriptedWorld } from "./scripted-world.js";

type WriteOp = Extract<Op, { op: "write" }>;

const told = (answer: PhaseReply): OpResult => ({ op: "write", versions: [], vote: answer });
const refusal = (code: FaultCode): OpResult => ({ op: "fault", fault: fault(code, "no") });

function agree({ phase, steps }: WriteOp): OpResult {
  if (phase === undefined || phase.kind === "result") return { op: "write", versions: steps.map(() => 7) };
  if (phase.kind === "end") return told({ state: phase.committed ? "committed" : "refused" });
  return told({ state: phase.kind === "forget" ? "done" : "held" });
}

describe("router: outcomes of writes", () => {
  let world: ScriptedWorld;
  const options = { requestId: "mine", deadlineMs: 20_000 };
  const put = (): number => world.ask("foreshard.query.t.put", { key: "a", doc: {}, ...options });
  const batch = (...keys: string[]): number =>
    world.ask("foreshard.query.t.batch", { ops: keys.map((key) => ({ op: "put", key, doc: {} })), ...options });
  const transact = (...keys: string[]): number =>
    world.ask("foreshard.query._cluster.transact", {
      ops: keys.map((key) => ({ table: "t", op: "put", key, doc: {} })),
      ...options,
    });

  function run(forMs: number, node: (op: WriteOp, fragment: number) => OpResult): void {
    for (let ms = 0; ms < forMs; ms += 50) {
      world.serveAll((op, fragment) => node(op as WriteOp, fragment));
      world.pass(50);
    }
  }

  function assertUnknown(id: number): void {
    const { code, detail } = world.fault(id);
    assert.deepEqual([code, detail], ["UNKNOWN_OUTCOME", { requestId: "mine" }]);
  }

  beforeEach(() => {
    world = new ScriptedWorld().begin();
    world.table({ name: "t", partitioning: "range", splitAt: ["m"] });
  });

  for (const code of ["UNAVAILABLE", "OVERLOADED", "LOG_FULL", "FRAGMENT_FAULTED", "FORBIDDEN"] as const) {
    it(`reports UNKNOWN_OUTCOME when ${code} follows a lost answer`, () => {
      const ids = [put(), transact("b", "c"), transact("d", "x"), batch("e", "y")];
      for (const ask of [...world.asks]) world.answer(ask, { kind: "timeout" });
      run(21_000, () => refusal(code));
      ids.forEach(assertUnknown);
    });

    it(`reports UNKNOWN_OUTCOME when ${code} keeps it from fetching the versions of a commit`, () => {
      const id = batch("a", "x");
      run(21_000, (op) => (op.phase?.kind === "result" ? refusal(code) : agree(op)));
      assertUnknown(id);
    });
  }

  it("finds the outcome after a lost answer as long as the deadline allows", () => {
    const [single, several] = [put(), transact("b", "x")];
    for (const ask of [...world.asks]) world.answer(ask, { kind: "timeout" });
    run(15_000, () => refusal("UNAVAILABLE"));
    run(1000, agree);
    assert.deepEqual([world.body(single), world.body(several)], [{ version: 7 }, { committed: true }]);
  });

  it("does not repeat a write that may have been applied in a new table of the same name", () => {
    const id = put();
    world.answer(world.onlyAsk, { kind: "timeout" });
    world.append({ kind: "tableDropped", table: 1 });
    world.table({ name: "t" });
    run(500, agree);
    assertUnknown(id);
  });

  it("invents no version when a node answers without one", () => {
    const id = put();
    run(50, () => ({ op: "write", versions: [] }));
    assertUnknown(id);
  });

  it("resends a commit that is refused as too large in pieces, and never takes the refusal for an abort", () => {
    transact("a", "b", "c", "x", "y", "z");
    const ended: boolean[] = [];
    run(1000, (op) => {
      if (op.phase?.kind !== "end") return agree(op);
      if (op.steps.length > 1) return told({ state: "refused", why: fault("TOO_LARGE", "no") });
      ended.push(op.phase.committed);
      return agree(op);
    });
    assert.deepEqual(ended, Array(6).fill(true));
  });

  it("lets home remember a commit while another fragment refuses it", () => {
    transact("a", "x");
    const kinds = new Set<string | undefined>();
    run(2000, (op, fragment) => {
      kinds.add(op.phase?.kind);
      return op.phase?.kind === "end" && fragment > 0
        ? told({ state: "refused", why: fault("TOO_LARGE", "no") })
        : agree(op);
    });
    assert.deepEqual([...kinds], ["prepare", "end"]);
  });

  it("retries a prepare that is refused for the moment", () => {
    const id = transact("a", "x");
    const later = told({ state: "refused", why: fault("UNAVAILABLE", "room in the quota is being shared out") });
    run(3000, (op) => (op.phase?.kind === "prepare" ? later : agree(op)));
    run(500, agree);
    assert.deepEqual(world.body(id), { committed: true });
  });

  it("reports a forbidden home row at once, and unlocks the other rows", () => {
    const id = transact("a", "x");
    const kinds: unknown[] = [];
    run(50, (op, fragment) => {
      if (fragment > 0) kinds.push(op.phase?.kind);
      return fragment === 0 ? refusal("FORBIDDEN") : agree(op);
    });
    assert.deepEqual([world.fault(id).code, kinds], ["FORBIDDEN", ["prepare", "end"]]);
  });
});
