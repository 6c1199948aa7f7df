// Library calls that take several requests never report "not carried out" after one of them may have taken effect.

import assert from "node:assert/strict";
import { createCall, type Fields } from "../../../cluster/client/call.js";
import { type Client, createClient } from "../../../cluster/client/client.js";
import { retryingAsk } from "../../../cluster/client/retrying-ask.js";
import type { AskOutcome } from "../../../src/base/kernel/effect.js";
import { type FaultCode, fault } from "../../../src/base/kernel/fault.js";

/** Answers requests in order and records their bodies. */
function scripted(answers: (Fields | FaultCode)[], bodies: Fields[] = []): Client {
  const call = createCall((_subject, body, done) => {
    bodies.push(structuredClone(body));
    const answer = answers.shift();
    done(typeof answer === "string" ? { fault: fault(answer, "scripted", { retryAfterMs: 1 }) } : answer);
  });
  return createClient(call, async () => undefined);
}

describe("outcomes of library calls", () => {
  const page = { rows: ["a", "b"].map((key) => ({ key, version: 1 })), cursor: null };

  it("deleteRange says not carried out only if no row can have been deleted", async () => {
    const deleteWith = (second: Fields | FaultCode) =>
      scripted(["FORBIDDEN", page, "UNAVAILABLE", second]).table("t").deleteRange({});
    await assert.rejects(deleteWith("UNAVAILABLE"), { retry: "yes" });
    await assert.rejects(deleteWith("UNKNOWN_OUTCOME"), { retry: "ask" });
    await assert.rejects(deleteWith({ version: 2 }), { retry: "ask", message: /deleted 1 of the rows/ });
  });

  it("deleteRange adds up its steps, waits for a router, and reports partial work", async () => {
    const first = { deleted: 2, cursor: "c" };
    const deleteWith = (...answers: (Fields | FaultCode)[]) =>
      scripted([first, ...answers])
        .table("t")
        .deleteRange({});
    assert.deepEqual(await deleteWith("UNAVAILABLE", { deleted: 3, cursor: null }), { deleted: 5 });
    await assert.rejects(deleteWith("LOG_FULL"), { retry: "ask", message: /deleted 2 of the rows/ });
  });

  it("deleteRange starts again row by row only if it has deleted nothing", async () => {
    const deleteAfter = (deleted: number, ...answers: (Fields | FaultCode)[]) =>
      scripted([{ deleted, cursor: "c" }, ...answers])
        .table("t")
        .deleteRange({});
    const rowByRow = [page, { version: 2 }, "CONFLICT"] as const;
    assert.deepEqual(await deleteAfter(0, "FORBIDDEN", ...rowByRow), { deleted: 1 });
    await assert.rejects(deleteAfter(2, "FORBIDDEN", ...rowByRow), { code: "FORBIDDEN" });
  });

  it("a tenant's deleteRange is not resent after a lost reply", async () => {
    const outcomes: AskOutcome[] = [{ kind: "timeout" }, { kind: "answer", body: { deleted: 1, cursor: null } }];
    const ask = retryingAsk({
      send: (_subject, _body, _timeoutMs, done) => done(outcomes.shift() ?? { kind: "nobody" }),
      obstacle: () => undefined,
    });
    const db = createClient(createCall(ask), async () => undefined);
    await assert.rejects(db.table("t").deleteRange({}), { code: "UNKNOWN_OUTCOME" });
    assert.equal(outcomes.length, 1);
  });

  it("an accepted index or quota is not reported as rejected when polling fails", async () => {
    const admin = () => scripted([{}, "UNAVAILABLE"]).admin;
    await assert.rejects(admin().createIndex({ table: "t", name: "i", fields: ["a"] }), { retry: "ask" });
    await assert.rejects(admin().setQuota({ group: "g", rows: 1 }), { retry: "ask" });
  });

  it("a function is not run again after an unknown outcome", async () => {
    const db = () => scripted([{ row: null }, "UNKNOWN_OUTCOME"]);
    const expected = { code: "UNKNOWN_OUTCOME", message: /read the rows/ };
    await assert.rejects(
      db()
        .table("t")
        .modify("a", () => ({})),
      expected,
    );
    await assert.rejects(
      db().transact(async (tx) => tx.table("t").put("b", { a: await tx.table("t").get("a") })),
      expected,
    );
  });

  it("a retry sends the original document, and an unknown outcome names the request id", async () => {
    const bodies: Fields[] = [];
    const doc = { n: 1 };
    const put = scripted(["OVERLOADED", "INTERNAL"], bodies).table("t").put("a", doc);
    doc.n = 2;
    await assert.rejects(put, { detail: { retryAfterMs: 1, requestId: bodies[0]?.requestId } });
    assert.deepEqual(bodies[1]?.doc, { n: 1 });
  });

  it("a watch waits until its client's view has caught up with the cursor", async () => {
    const batches = scripted(["UNAVAILABLE", { changes: [], cursor: "2" }])
      .table("t")
      .watch({ cursor: "1" })
      .batches();
    assert.equal((await batches.next()).value?.cursor, "2");
  });
});
