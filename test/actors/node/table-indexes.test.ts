import assert from "node:assert/strict";
import { takeIndexes } from "../../../actors/node/reconcile.js";
import type { NodeState } from "../../../actors/node/state.js";
import { NodeIndexes } from "../../../actors/shard/services/indexes.js";
import { limits } from "../../../src/base/config/limits.js";
import { emptyView } from "../../../src/control/ledger/fold.js";
import { tablePrefix } from "../../../src/data/fragment/layout.js";
import type { Store } from "../../../src/data/fragment/store.js";
import type { TableDef } from "../../../src/data/table/table.js";

function viewOf(partition: number, ids: readonly number[]) {
  const indexes = [{ id: 1, name: "n", fields: [["n"]] }];
  const table = { name: "t", partitioning: "hash", key: { partition: "string" }, replicas: 1, indexes } as const;
  return { ...emptyView(partition), tables: new Map<number, TableDef>(ids.map((id) => [id, { ...table, id }])) };
}

describe("the indexes that a node knows", () => {
  it("lose those of a dropped table, and keep those of other tables and partitions", () => {
    const [indexes, last] = [new NodeIndexes({} as Store), limits.controlPartitions - 1];
    const state = { services: { indexes }, wiring: { store: {} } } as unknown as NodeState;
    for (const view of [viewOf(0, [1]), viewOf(last, [1, 2]), viewOf(last, [2])]) takeIndexes(state, view);
    assert.deepEqual([...indexes.prefixes()], [tablePrefix(0, 1), tablePrefix(last, 2)]);
  });
});
