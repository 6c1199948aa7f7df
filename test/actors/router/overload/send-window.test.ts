import assert from "node:assert/strict";
import type { Call } from "../../../../actors/router/call.js";
import { SendWindow } from "../../../../actors/router/overload/send-window.js";

describe("send window", () => {
  const call = (maybeDone: boolean): Call => ({ maybeDone, operation: { group: "g" } }) as Call;

  it("lets retries of writes with an unknown outcome pass the queue, up to twice the limit", () => {
    const window = new SendWindow("write");
    while (window.enter(call(false)));
    assert.equal(window.inFlight, window.limit.value);
    while (window.enter(call(true)));
    assert.equal(window.inFlight, 2 * window.limit.value);
  });

  it("keeps slots for such retries while many groups wait", () => {
    const window = new SendWindow("write");
    for (let index = 0; index < 2000; index++) window.enter({ operation: { group: `g${index % 40}` } } as Call);
    for (let index = 0; index < 40; index++) window.release({ operation: { group: `g${index}` } } as Call);
    while (window.next() !== undefined);
    assert.ok(window.enter(call(true)));
  });

  const callers = {
    group: (group: string): Call => ({ operation: { group } }) as Call,
    tenant: (tenant: string): Call => ({ tenant, operation: { group: "g" } }) as Call,
  };
  for (const [kind, callOf] of Object.entries(callers))
    it(`serves a waiting ${kind} while light ones keep the window above its limit`, () => {
      const window = new SendWindow("scan");
      for (let index = 0; index < 70; index++) assert.ok(window.enter(callOf(`light${index % 12}`)));
      while (window.enter(callOf("other")));
      assert.equal(window.next(), undefined);
      window.release(callOf("other"));
      assert.deepEqual([window.next(), window.next()], [callOf("other"), undefined]);
    });

  it("serves a call without a tenant while light tenants keep the window above its limit", () => {
    const window = new SendWindow("scan");
    for (let index = 0; index < 70; index++) assert.ok(window.enter(callers.tenant(`light${index % 12}`)));
    assert.ok(window.enter(call(false)));
  });
});
