import assert from "node:assert/strict";
import { batchDelayMs, limitsOf } from "../../../actors/router/batching.js";
import { Call, type Operation } from "../../../actors/router/call.js";
import type { Locations } from "../../../actors/router/locations.js";
import { createNodeQueues } from "../../../actors/router/node-queues.js";
import { SendWindows } from "../../../actors/router/overload/send-window.js";
import { ShedReports } from "../../../actors/router/overload/shed-reports.js";
import { defaultTiming } from "../../../src/config/limits.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { countingTickets } from "../../../src/kernel/tickets.js";
import type { FragmentView } from "../../../src/ledger/view.js";

describe("batch delay", () => {
  const writes = limitsOf({ lane: "quick", access: "write" });
  const delayMs = (responseMs: number, messagesInFlight: number, size = 1): number =>
    batchDelayMs(writes, { responseMs, messagesInFlight, opsInFlight: 0, batchOps: 0, sentMs: 0 }, size, false, 1000);

  it("grows with the response time of a busy node, up to a limit", () => {
    assert.deepEqual(
      [5, 40, 200, 2000].map((responseMs) => delayMs(responseMs, 2)),
      [5, 25, 100, 150],
    );
  });

  it("is zero for a single request and for a full message, however slow the node is", () => {
    assert.deepEqual([delayMs(2000, 0), delayMs(2000, 2, writes.ops)], [0, 0]);
  });
});

describe("batches of an overloaded router", () => {
  const context = { nowMs: 0, wallMs: 0, random: seededRandom(1) };

  /** Adds one get for each group, and returns how long their batch waits for an idle node. */
  function delayMs(groups: readonly string[], deadlineMs = 5000): number | undefined {
    const queues = createNodeQueues(
      { id: "r1", partitions: 1, timing: defaultTiming, reach: "core" },
      {
        tickets: countingTickets(),
        locations: { views: () => [] } as unknown as Locations,
        windows: new SendWindows(),
        reports: new ShedReports(),
        isSenderOverloaded: ({ group }) => group === "flooding",
      },
    );
    for (const group of groups) {
      const operation = {
        ...{ table: { def: { name: "t" }, partition: 0 }, access: "read", lane: "quick" },
        ...{ group, deadlineMs, attemptTimeoutMs: 1000, bytes: 1 },
        opFor: () => ({ op: "get", position: Uint8Array.of(1), read: { level: "strong" } }),
      } as unknown as Operation;
      queues.add(Object.assign(new Call(operation, 64), { node: "n1", fragment: { id: 2 } as FragmentView }), context);
    }
    const [effect] = queues.flush(context);
    if (effect?.kind === "ask") return 0;
    return effect?.kind === "wake" ? effect.afterMs : undefined;
  }

  it("wait for more operations, for at most a tenth of the time to the deadline", () => {
    assert.deepEqual([delayMs(["flooding"]), delayMs(["flooding"], 100)], [40, 10]);
  });

  it("leave at once if they are full, or contain an operation of another group", () => {
    const full = Array.from({ length: limitsOf({ lane: "quick", access: "read" }).ops }, () => "flooding");
    assert.deepEqual([delayMs(full), delayMs(["flooding", "light", "flooding"])], [0, 0]);
  });
});
