// Transaction functions that contend for one row, against a fake cluster with latency.

import assert from "node:assert/strict";
import type { Call, Fields } from "../../../cluster/client/call.js";
import { createRowTurns } from "../../../cluster/client/row-turns.js";
import { runTransaction, type Transaction } from "../../../cluster/client/transaction.js";
import { FaultError } from "../../../cluster/platform/fault-error.js";
import { fault } from "../../../src/base/kernel/fault.js";

const functions = 30;

describe("transaction functions that contend for a row", () => {
  it("retry serially, which avoids most wasted reads", async () => {
    let row = { version: 1, doc: { n: 0 } };
    const call: Call = async (subject, body) => {
      await new Promise((resolve) => setImmediate(resolve));
      if (subject.endsWith(".get")) return { row: { key: "stock", ...row } };
      if (subject.endsWith(".reserve")) return {};
      const [check, put] = body.ops as readonly Fields[];
      if (check?.ifVersion !== row.version) throw new FaultError(fault("CONFLICT", "it changed"));
      row = { version: row.version + 1, doc: put?.doc as { n: number } };
      return { committed: true };
    };
    const turns = createRowTurns();
    let calls = 0;
    const take = (): Promise<void> =>
      runTransaction(
        call,
        async (tx) => {
          calls++;
          const table = tx.table<{ n: number }>("accounts");
          const n = (await table.get("stock"))?.doc.n ?? Number.NaN;
          await table.put("stock", { n: n + 1 });
        },
        { deadlineMs: 60_000 },
        turns,
      );
    await Promise.all(Array.from({ length: functions }, take));
    assert.equal(row.doc.n, functions);
    assert.ok(calls <= 2 * functions, `${calls} calls`);
  });

  it("name the row, the deadline and the number of attempts if they never win", async () => {
    const call: Call = async (subject) => {
      if (subject.endsWith(".transact")) throw new FaultError(fault("CONFLICT", "it changed", { step: 0 }));
      return { row: { key: "stock", version: 1, doc: {} } };
    };
    let attempts = 0;
    const work = async (tx: Transaction): Promise<void> => {
      attempts++;
      await tx.table("accounts").put("copy", { found: await tx.table("accounts").get("stock") });
    };
    const error = await runTransaction(call, work, { deadlineMs: 200 }).catch((thrown: unknown) => thrown);
    assert.ok(error instanceof FaultError);
    assert.deepEqual(error.detail, { table: "accounts", key: '"stock"', rowKey: "stock", attempts, deadlineMs: 200 });
    assert.match(error.message, /200 ms .*"stock" of table accounts/);
  });

  it("do not blame contention if one conflict was followed by an outage", async () => {
    let hasConflicted = false;
    const call: Call = async (subject, { deadlineMs }) => {
      if (hasConflicted) {
        await new Promise((resolve) => setTimeout(resolve, Number(deadlineMs) - 10));
        throw new FaultError(fault("DEADLINE_EXCEEDED", "the fragment has no primary"));
      }
      hasConflicted = subject.endsWith(".transact");
      if (hasConflicted) throw new FaultError(fault("CONFLICT", "it changed", { step: 0 }));
      return { row: { key: "stock", version: 1, doc: {} } };
    };
    const work = async (tx: Transaction): Promise<void> =>
      tx.table("accounts").put("copy", { found: await tx.table("accounts").get("stock") });
    await assert.rejects(
      runTransaction(call, work, { deadlineMs: 200 }),
      /one write changed row "stock" .* unavailable/,
    );
  });

  it("stop waiting at their deadline", async () => {
    const turns = createRowTurns();
    const rows = new Map([["accounts stock", true]]);
    const story: string[] = [];
    let end = (): void => undefined;
    const first = turns.inTurn(rows, 60_000, () => new Promise<void>((resolve) => (end = resolve)));
    await turns.inTurn(rows, 1, async () => void story.push("impatient"));
    const patient = turns.inTurn(rows, 60_000, async () => void story.push("patient"));
    story.push("end");
    end();
    await Promise.all([first, patient]);
    assert.deepEqual(story, ["impatient", "end", "patient"]);
  });
});
