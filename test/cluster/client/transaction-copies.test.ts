// A transaction function may modify whatever it passes or receives.

import assert from "node:assert/strict";
import type { Call, Fields } from "../../../cluster/client/call.js";
import { runTransaction, type TransactionTable } from "../../../cluster/client/transaction.js";

type Doc = { names: string[] };

/** Returns the committed documents. Like the library's router, the fake shares memory with its caller. */
async function committedBy(work: (table: TransactionTable<Doc>) => Promise<void>): Promise<unknown[]> {
  let committed: unknown[] = [];
  const call: Call = async (subject, { key = "k", ops = [] }) => {
    const docs = (ops as Fields[]).flatMap(({ doc }) => doc ?? []);
    if (subject.endsWith(".transact")) committed = docs;
    const row = { key, version: 1, doc: docs.at(-1) ?? { names: [] } };
    return { row, rows: [row], read: [], cursor: "next" };
  };
  await runTransaction(call, (tx) => work(tx.table<Doc>("t")), {});
  return committed;
}

describe("objects in a transaction", () => {
  it("are not shared between two reads of a row", async () => {
    const committed = await committedBy(async (table) => {
      for (const name of ["ada", "bob"]) {
        const [row, twin] = await table.getMany(["template", "template"]);
        assert.ok(row);
        row.doc.names.push(name);
        twin?.doc.names.push("twin");
        await table.put(name, row.doc);
      }
    });
    assert.deepEqual(committed, [{ names: ["ada"] }, { names: ["bob"] }]);
  });

  it("are not shared with a buffered write", async () => {
    const committed = await committedBy(async (table) => {
      const doc = { names: ["ada"] };
      await table.put("k", doc);
      doc.names.push("argument");
      (await table.get("k"))?.doc.names.push("get");
      (await table.page()).rows[0]?.doc.names.push("page");
    });
    assert.deepEqual(committed, [{ names: ["ada"] }]);
  });
});
