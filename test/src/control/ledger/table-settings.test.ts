// Tests that table settings survive hosts and snapshots of version 0.1, which does not know them.

import assert from "node:assert/strict";
import { applyEvent, emptyView } from "../../../../src/control/ledger/fold.js";
import { tableNamed } from "../../../../src/control/ledger/lookup.js";
import { decodeLedgerRecord, encodeLedgerRecord } from "../../../../src/control/ledger/record.js";
import { decodeSnapshot, encodeSnapshot } from "../../../../src/control/ledger/snapshot.js";
import type { ClusterView } from "../../../../src/control/ledger/view.js";
import type { IndexDef, TableDef } from "../../../../src/data/table/table.js";
import { settingsText } from "../../../compat/ledger-texts.js";
import { must } from "../../../results.js";

const table: TableDef = { id: 7, name: "users", partitioning: "hash", key: { partition: "string" }, replicas: 3 };
const indexes: IndexDef[] = [
  { id: 1, name: "by-mail", fields: [["email"]], unique: "table", enforced: true },
  {
    id: 4,
    name: "far",
    fields: [
      ["straße", "\u{1f600}".repeat(40)],
      ["x".repeat(250), "y".repeat(250)],
    ],
  },
];

function settingsEvents(kept: readonly IndexDef[], more: object = {}) {
  const stored = kept.map((index) => ({ ...index, fields: index.fields.map((path) => path.join(".")) }));
  return settingsText(table.id, { ...more, nextIndex: 5, indexes: stored });
}

function withTable(): ClusterView {
  const view = emptyView(0);
  const fragments = [{ id: 16, from: new Uint8Array(0), to: undefined, group: 0, replicas: ["n1"] }];
  applyEvent(view, { kind: "tableCreated", table, fragments });
  return view;
}

describe("table settings in the format of release 0.2", () => {
  it("are read from several pieces, with any field names", () => {
    const view = withTable();
    const events = settingsEvents(indexes, { ttlMs: 5000 });
    const record = must(decodeLedgerRecord(encodeLedgerRecord({ term: 1, member: "c1", nonce: "a", events })));
    for (const event of record.events) {
      applyEvent(view, event);
    }
    assert.deepEqual(tableNamed(view, "users"), { ...table, ttlMs: 5000, indexes });
    assert.equal(view.nextIndex.get(table.id), 5);
  });

  it("survive a snapshot by a leader of release 0.1", () => {
    const view = withTable();
    for (const event of settingsEvents(indexes, { ttlMs: 5000 })) applyEvent(view, event);
    view.tables.set(table.id, table);
    const read = must(decodeSnapshot(encodeSnapshot(view)));
    assert.deepEqual(tableNamed(read, "users"), { ...table, ttlMs: 5000, indexes });
  });

  it("can shrink and be removed", () => {
    const view = withTable();
    const change = (kept: readonly IndexDef[] | undefined): void => {
      for (const event of kept === undefined ? settingsText(table.id, undefined) : settingsEvents(kept))
        applyEvent(view, event);
    };
    change(indexes);
    change(indexes.slice(0, 1));
    assert.deepEqual(tableNamed(view, "users")?.indexes, indexes.slice(0, 1));
    change(undefined);
    assert.deepEqual(tableNamed(view, "users"), table);
  });
});
