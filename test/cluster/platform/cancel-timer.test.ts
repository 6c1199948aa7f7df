import assert from "node:assert/strict";
import { createHook } from "node:async_hooks";
import { setTimeout as later } from "node:timers/promises";
import { cancelTimer } from "../../../cluster/platform/cancel-timer.js";

describe("cancelTimer", () => {
  it("cancels any number of timers with at most one timer of its own", async () => {
    let [fired, created] = [0, 0];
    const timers = Array.from({ length: 1000 }, () => setTimeout(() => fired++, 1));
    const hook = createHook({ init: (_id, type) => (created += Number(type === "Timeout")) }).enable();
    for (const timer of timers) cancelTimer(timer);
    hook.disable();
    await later(1);
    assert.equal(fired, 0);
    assert.ok(created <= 1, `${created} timers`);
  });
});
