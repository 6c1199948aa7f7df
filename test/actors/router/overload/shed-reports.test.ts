import assert from "node:assert/strict";
import { Call, type Operation } from "../../../../actors/router/call.js";
import type { Locations } from "../../../../actors/router/locations.js";
import { NodeQueues } from "../../../../actors/router/node-queues.js";
import { NodeWindows } from "../../../../actors/router/overload/node-windows.js";
import { ShedReports } from "../../../../actors/router/overload/shed-reports.js";
import { defaultTiming } from "../../../../src/base/config/limits.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { countingTickets } from "../../../../src/base/kernel/tickets.js";
import type { FragmentView } from "../../../../src/control/ledger/view.js";

describe("reports of shed demand", () => {
  it("leave a client with a message that was begun by a read of the table's unique index", () => {
    const reports = new ShedReports();
    const locations = { views: () => [], point: () => undefined } as unknown as Locations;
    const queues = new NodeQueues(
      { id: "client", partitions: 0, timing: defaultTiming, reach: "edge" },
      { tickets: countingTickets(), locations, windows: new NodeWindows(), reports },
    );
    const operation = {
      ...{ table: { def: { name: "users--by-mail", valuesOf: "users" }, partition: 0 }, access: "read", lane: "quick" },
      ...{ group: "", deadlineMs: 5000, attemptTimeoutMs: 1000, bytes: 1 },
      opFor: () => ({ op: "get", position: Uint8Array.of(1), read: { level: "strong" } }),
    } as unknown as Operation;
    const call = Object.assign(new Call(operation, 64), { node: "n1", fragment: { id: 2 } as FragmentView });
    reports.add({ node: "n1", table: "users", fragment: 1, kind: 0, count: 1 }, "", false, 0);
    const context = { nowMs: 200, wallMs: 200, random: seededRandom(1) };
    queues.add(call, context);
    assert.equal(queues.flush(context)[0]?.kind, "ask");
    assert.equal(reports.take("n1", "users", 1, 200), undefined);
  });
});
