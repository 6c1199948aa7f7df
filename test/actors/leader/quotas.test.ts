import assert from "node:assert/strict";
import { answerQuotas, noQuotas } from "../../../actors/leader/quotas.js";
import type { LeaderState } from "../../../actors/leader/state.js";
import type { Heartbeat } from "../../../src/api/protocol/control.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { emptyView, fold } from "../../../src/control/ledger/fold.js";
import { layoutOf } from "../../../src/control/ledger/layout.js";

const nodes = ["n1", "n2"];
const events: readonly LedgerEvent[] = [
  { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs: 5 },
  ...nodes.map((node): LedgerEvent => ({ kind: "nodeJoined", node, zone: "", weight: 1, storeId: node, bootCount: 1 })),
  ...nodes.map((node): LedgerEvent => ({ kind: "nodeUp", node, incarnation: "i", bootCount: 1 })),
  {
    kind: "tableCreated",
    table: { id: 1, name: "t", partitioning: "hash", key: { partition: "string" }, replicas: 2 },
    fragments: [{ id: 0, from: new Uint8Array(0), to: undefined, group: 0, replicas: nodes }],
  },
  { kind: "quotaSet", quota: { group: "acme", rows: 8, keys: ["t"] } },
];

describe("leader: quotas", () => {
  it("keep counting the rows of a fragment that is between two primaries, in any control partition", () => {
    const viewAt = (epoch: number) => {
      const made = emptyView(0);
      fold(made, 1, { term: 1, member: "c1", nonce: "n", events });
      Object.assign(made.fragments.get(0) ?? {}, { epoch, activatedEpoch: epoch });
      return made;
    };
    const view = viewAt(1);
    const sessions = new Map(nodes.map((node) => [node, { hasFullReport: true }]));
    const state = { config: { partition: 0 }, term: 1, tail: { view }, sessions, quotas: noQuotas() };
    const usedAfter = (node: string, epoch: number, rows: number): number | undefined => {
      const quotas = {
        isCounted: true,
        layout: layoutOf([view, viewAt(epoch)]),
        groups: [{ group: "acme", rows, bytes: 0, asked: 0 }],
      };
      const heartbeat = { node, incarnation: "i", viewSeq: 1, quotas } as unknown as Heartbeat;
      const context = { nowMs: 0, wallMs: 0, random: seededRandom(1) };
      return answerQuotas(state as unknown as LeaderState, heartbeat, context)?.[0]?.used?.rows;
    };
    usedAfter("n2", 1, 0);
    assert.equal(usedAfter("n1", 1, 8), 8);
    assert.equal(usedAfter("n1", 2, 0), 8, "n2 has not reported since it took over");
    assert.equal(usedAfter("n2", 2, 7), 7);
  });
});
