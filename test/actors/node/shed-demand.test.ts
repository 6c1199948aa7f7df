import assert from "node:assert/strict";
import { ShedDemandMeter } from "../../../actors/node/shed-demand.js";
import type { ExecRequest } from "../../../src/data/query/exec.js";
import { createCounter } from "../../../src/prediction/load/counter.js";

describe("demand shed by senders", () => {
  it("counts as load of the sender's group, within bounds, and names saturated senders for one interval", () => {
    const entry = { fragment: 0, group: "other-tenant", kind: 0, count: 10, bySender: false };
    const request: ExecRequest = {
      timeLeftMs: 1,
      parts: [{ fragment: 0, epoch: 1, ops: [{ op: "get", position: Uint8Array.of(1), read: { level: "strong" } }] }],
      shed: [entry, { ...entry, bySender: true }, { ...entry, count: 1e9 }, { ...entry, kind: 99 }],
    };
    const counter = createCounter();
    const meter = new ShedDemandMeter();
    meter.record(request, "web", (fragment, group) => counter.cell(fragment, 1, group));
    assert.deepEqual(
      counter.take().map(({ group, unservedWork }) => [group, unservedWork]),
      [["web", 20]],
    );
    meter.closeInterval(2000);
    assert.deepEqual(meter.senders, [{ kind: "client", name: "web", shedQps: 5 }]);
    meter.closeInterval(2000);
    assert.deepEqual(meter.senders, []);
  });
});
