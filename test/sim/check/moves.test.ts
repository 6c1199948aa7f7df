import assert from "node:assert/strict";
import { streams } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import type { MovePhase } from "../../../src/control/ledger/move.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import { testHash } from "../../hash.js";
import { checkMoves } from "./moves.js";

const on = (node: string) => [{ fragment: 0, node }];
const removed = (node: string, cause = "move"): LedgerEvent => ({ kind: "replicasRemoved", replicas: on(node), cause });
const added = (node: string): LedgerEvent => ({ kind: "replicasAdded", replicas: on(node), cause: "repair" });
const advanced = (phase: MovePhase): LedgerEvent => ({
  kind: "moveAdvanced",
  move: 1,
  phase,
  atMs: 1,
  lsn: 1,
  note: "",
});
const ended = (outcome: "done" | "cancelled"): LedgerEvent => ({
  kind: "moveEnded",
  move: 1,
  outcome,
  atMs: 1,
  why: "",
});

/** A move of a follower from n1 to n2, which has begun to copy. */
const started: readonly LedgerEvent[] = [
  { kind: "leaderElected", term: 1, member: "c1" },
  { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs: 1 },
  ...["n1", "n2", "n3"].map(
    (node) => ({ kind: "nodeJoined", node, zone: "z", weight: 1, storeId: node, bootCount: 1 }) as const,
  ),
  {
    kind: "tableCreated",
    table: { id: 1, name: "t", partitioning: "range", key: { partition: "string" }, replicas: 2 },
    fragments: [{ id: 0, from: new Uint8Array(0), to: undefined, group: 0, replicas: ["n3", "n1"] }],
  },
  {
    kind: "moveStarted",
    move: {
      ...{ id: 1, fragment: 0, strategy: "log-shipping", from: "n1", to: "n2", role: false },
      ...{ cause: "operator", by: "test", why: "test", startedMs: 1, deadlineMs: 2 },
    },
  },
  added("n2"),
];
const sourceRemoved: readonly LedgerEvent[] = [
  { kind: "replicasReady", replicas: on("n2") },
  advanced("verifying"),
  advanced("decommissioning"),
  removed("n1"),
];

function violationsOf(...later: readonly (readonly LedgerEvent[])[]): readonly string[] {
  const stored = [started, ...later].map((events, at) => ({
    ...{ seq: at + 1, timeMs: 0, subject: "ledger", writer: "c1" },
    bytes: encodeLedgerRecord({ term: 1, member: "c1", nonce: `${at}`, events }),
  }));
  const { judged, violations } = checkMoves({ records: new Map([[streams.ledger(0), stored]]) }, 1, testHash);
  assert.ok(judged > 0);
  return violations;
}

describe("the checker of moves", () => {
  it("accepts a new replica on the source only if it is added after the move's end", () => {
    assert.deepEqual(violationsOf(sourceRemoved, [ended("done"), added("n1")]), []);
    assert.match(violationsOf(sourceRemoved, [added("n1"), ended("done")]).join(), /n1 still has/);
  });

  it("accepts that the destination loses its disk only after the source was removed", () => {
    const diskLost = [removed("n2", "storeReplaced"), added("n2")];
    assert.deepEqual(violationsOf(sourceRemoved, diskLost, [ended("done")]), []);
    assert.match(violationsOf(sourceRemoved.slice(1)).join(), /n2 has no complete replica/);
  });

  it("accepts that a move is cancelled in the record that drops its table", () => {
    const dropped: LedgerEvent = { kind: "tableDropped", table: 1 };
    assert.deepEqual(violationsOf([ended("cancelled"), removed("n2"), dropped]), []);
  });
});
