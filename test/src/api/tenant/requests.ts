// A request for each operation on rows, for the tests of tenant credentials. A new operation does not compile without one.

import type { DataOperationName } from "../../../../src/api/protocol/data-operations.js";

export type Body = Readonly<Record<string, unknown>>;

/** The table has string partition and sort keys. The row `[partition, "row"]` exists, and `[partition, "new"]` does not. */
export function requestsOn(table: string, partition: string, tenant: string): Record<DataOperationName, Body> {
  const key = [partition, "row"];
  const doc = { n: 1 };
  return {
    get: { key },
    getMany: { keys: [key] },
    scan: { partition },
    aggregate: { partition, aggregates: [{ fn: "max", field: "secret" }] },
    watch: { filter: { $tenant: tenant }, waitMs: 0 },
    phantoms: { partition },
    put: { key, doc, returnDoc: true },
    insert: { key: [partition, "new"], doc },
    update: { key, patch: doc, returnDoc: true },
    change: { key, change: { n: { add: 1 } } },
    batch: { ops: [{ op: "put", key, doc }] },
    transact: { ops: [{ table, op: "put", key, doc }] },
    updateFirst: { partition, patch: doc },
    reserve: { ranges: [{ partition }], holdMs: 1 },
    preview: { ops: [{ op: "update", key, patch: doc }], key },
    delete: { key },
    checkSchema: {},
    updateRange: { partition, patch: doc },
    deleteRange: { partition },
  };
}
