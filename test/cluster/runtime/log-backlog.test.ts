import assert from "node:assert/strict";
import { LogBacklog } from "../../../cluster/runtime/log-backlog.js";

describe("the log backlog", () => {
  it("keeps the order and calls for backpressure while it is large", () => {
    const backlog = new LogBacklog();
    const record = { seq: 1, bytes: new Uint8Array(2 ** 21), timeMs: 0 };
    const add = (actor: string) =>
      backlog.add(actor, { kind: "followed", stream: "s", subject: "s", record, pending: 0 });
    add("a");
    add("b");
    assert.deepEqual([backlog.isFull, backlog.take()?.actor, backlog.isFull], [true, "a", false]);
    add("c");
    assert.deepEqual([backlog.take()?.actor, backlog.take()?.actor, backlog.isEmpty], ["b", "c", true]);
  });
});
