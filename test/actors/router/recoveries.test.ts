import assert from "node:assert/strict";
import { subjects } from "../../../src/base/names/subjects.js";
import { encodeRowRef, type PhaseReply, type RowRef } from "../../../src/data/query/phase.js";
import { hashRange } from "../../../src/data/table/key.js";
import { serveFrom } from "./scripted-votes.js";
import { type Ask, execOf, ScriptedWorld } from "./scripted-world.js";

const id = "01a2ce24447afc1b0cefa6ac505c";
/** One row on each of three nodes. */
const [home, healthy, stalled] = hashRange(3).map(
  ({ from }): RowRef => ({ table: "t", tableId: 1, position: Uint8Array.of(...from, 1) }),
) as [RowRef, RowRef, RowRef];

/** A router whose requests to the third node time out while `isStalled`. */
class Cluster {
  private readonly world = new ScriptedWorld().begin();
  private readonly fragments = this.world.table({ name: "t", fragments: 3 });
  private readonly timeouts = new Map<Ask, number>();
  /** The phases sent to each node. */
  readonly sent: string[][] = [[], [], []];
  isStalled = true;

  constructor(private readonly atHome: PhaseReply) {}

  reportOverdue(row: RowRef): void {
    this.world.ask(subjects.settle, { id, home: encodeRowRef(home), rows: [encodeRowRef(row)] });
    this.pass(500);
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 10) {
      for (const ask of [...this.world.asks]) this.answer(ask);
      this.world.pass(10);
    }
  }

  private answer(ask: Ask): void {
    const { world, timeouts } = this;
    const [part] = execOf(ask).parts;
    assert.ok(part !== undefined);
    const node = this.fragments.indexOf(part.fragment);
    const timeoutAtMs = timeouts.get(ask) ?? world.nowMs() + ask.timeoutMs;
    if (!timeouts.has(ask)) for (const op of part.ops) this.sent[node]?.push(`${op.op === "write" && op.phase?.kind}`);
    timeouts.set(ask, timeoutAtMs);
    if (node < 2 || !this.isStalled)
      world.serve(ask, (op) =>
        op.op === "write" && op.phase?.kind === "ask"
          ? { op: "write", versions: [], vote: this.atHome }
          : serveFrom(() => undefined, op),
      );
    else if (world.nowMs() >= timeoutAtMs) world.answer(ask, { kind: "timeout" });
  }
}

describe("recovery of a transaction while a participant does not answer", () => {
  const others = [healthy, stalled];
  const committed: PhaseReply = { state: "committed", others };

  for (const atHome of [committed, { state: "held", others, needsDecision: true } as const])
    it(`delivers the outcome once, however often primaries ask (${atHome.state})`, () => {
      const cluster = new Cluster(atHome);
      for (let second = 0; second < 8; second++) for (const row of [home, stalled]) cluster.reportOverdue(row);
      assert.deepEqual(cluster.sent.slice(1), [["end"], Array(8).fill("end")]);
    });

  it("gives up at the deadline, and starts again when a primary asks", () => {
    const cluster = new Cluster(committed);
    cluster.reportOverdue(home);
    cluster.pass(30_000);
    assert.deepEqual(cluster.sent, [["ask"], ["end"], Array(10).fill("end")]);
    cluster.isStalled = false;
    cluster.reportOverdue(home);
    cluster.pass(1000);
    assert.deepEqual(cluster.sent, [["ask", "ask", "forget"], ["end", "end"], Array(11).fill("end")]);
  });

  it("unlocks rows that the delivery in progress does not include", () => {
    const cluster = new Cluster({ state: "refused" });
    for (const row of [stalled, healthy, stalled]) cluster.reportOverdue(row);
    assert.deepEqual(cluster.sent, [["ask", "ask"], ["end"], ["end", "end"]]);
  });
});
