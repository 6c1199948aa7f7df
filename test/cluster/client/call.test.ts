import assert from "node:assert/strict";
import { rejections } from "../../../actors/router/overload/rejections.js";
import { createCall } from "../../../cluster/client/call.js";
import { Admin, type FaultError, Table } from "../../../cluster/client/index.js";
import { createTracedCall } from "../../../cluster/client/traced-call.js";
import { fault } from "../../../src/base/kernel/fault.js";

describe("client: calls", () => {
  it("throw errors whose stack trace includes the caller", async () => {
    const call = createCall((_subject, _body, done) => setImmediate(done, { fault: fault("CONFLICT", "no") }));
    const table = new Table<{ n: number }>(call, "users");
    const callers = {
      theProgramPuts: async () => void (await table.put("a", { n: 1 })),
      theProgramGets: async () => void (await table.get("a")),
      theProgramDeletes: async () => void (await table.delete("a")),
      theProgramBatches: async () => void (await table.batch([{ op: "delete", key: "a" }])),
      theProgramScans: async () => {
        for await (const row of table.scan()) assert.fail(JSON.stringify(row));
      },
      theProgramDrains: async () => void (await new Admin(call).drain("n1")),
    };
    for (const [name, caller] of Object.entries(callers)) {
      const error = await caller().then(
        () => assert.fail(`${name} is refused`),
        (why: FaultError) => why,
      );
      assert.equal(error.code, "CONFLICT");
      assert.match(error.stack ?? "", new RegExp(`${name} .*call\\.test`));
    }
  });

  it("do not retry a shed request, and reject it without a stack trace", async () => {
    let attempts = 0;
    const shedByRouter = createCall((_subject, _body, done) => {
      attempts++;
      done(rejections.node);
    });
    const shedEarly = createCall(
      () => assert.fail("the request was sent"),
      () => rejections.client.fault,
    );
    const { stackTraceLimit } = Error;
    for (const call of [shedByRouter, shedEarly])
      await assert.rejects(new Table(call, "users").put("a", {}), { code: "OVERLOADED", retry: "yes", stack: /^.*$/ });
    assert.deepEqual([attempts, Error.stackTraceLimit], [1, stackTraceLimit]);
  });

  it("are also shed early when they are traced, and end their span with the error", async () => {
    const ends: unknown[] = [];
    const span = () => ({ trace: undefined, end: (code?: string) => void ends.push(code) });
    const call = createTracedCall(
      () => assert.fail("the request was sent"),
      { called: span, routed: span, executed: span },
      () => rejections.client.fault,
    );
    await assert.rejects(new Table(call, "users").get("a"), { code: "OVERLOADED" });
    assert.deepEqual(ends, ["OVERLOADED"]);
  });

  it("warn once about another database's operator in a patch, and send the patch unchanged", async () => {
    const sent: unknown[] = [];
    const call = createCall((_subject, body, done) => {
      sent.push(body.patch);
      setImmediate(done, { version: 1 });
    });
    const warnings: Error[] = [];
    const listen = (warning: Error): void => void warnings.push(warning);
    process.on("warning", listen);
    const table = new Table(call, "users");
    const patches = [{ n: { $inc: 1 } }, { n: { $inc: 2 } }, { price: { $eur: 1 } }, { $ref: "a", n: null }];
    for (const patch of patches) await table.update("a", patch);
    process.off("warning", listen);
    assert.deepEqual(sent, patches);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0]?.message ?? "", /\$inc.*change\(\).*"add"/);
  });
});
