import assert from "node:assert/strict";
import type { AdminRequest } from "../../../src/api/protocol/admin-codec.js";
import { quietForecaster } from "../../../src/api/protocol/forecast.js";
import { encodeNews } from "../../../src/api/protocol/forecast-codec.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { horizonSteps } from "../../../src/prediction/forecast/horizons.js";
import { quantileCount } from "../../../src/prediction/forecast/quantiles.js";
import { pathCount } from "../../../src/prediction/forecast/ranks.js";
import { goodRecord } from "../../src/prediction/forecast/records.js";
import { createTable, Sim } from "./world.js";

const slotMs = 10_000;

/** The reason of the move that relieves a node with two fragments. `loads`: fragment, group, load now and later. */
function reasonOfMove(loads: readonly (readonly [0 | 1, string, number, number])[], isMeasured = false): string {
  const sim = new Sim();
  sim.startMember("c1");
  for (const id of ["n1", "n2"]) sim.startNode(id).power = { qps: 0, capacityQps: 100, basis: "configured" };
  sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 2);
  assert.ok("done" in sim.admin({ ...createTable("orders", 4, 2), tenantKey: "prefix:/" } as AdminRequest));
  sim.until("the table serves", () => [...sim.view().fragments.values()].every((f) => f.activatedEpoch === f.epoch));
  const policy = { mode: isMeasured ? "reactive" : "predictive", splits: false };
  assert.ok("done" in sim.admin({ kind: "setPolicy", change: policy, by: "tester" }));
  const own = [...sim.view().fragments.values()].filter(({ primary }) => primary === "n1").map(({ id }) => id);
  const planned = () => [...sim.view().moves.values(), ...sim.view().pastMoves].find(({ cause }) => cause === "plan");
  if (isMeasured)
    own.forEach((id, at) => {
      const groups = loads.filter(([index]) => index === at).map(([, group, now]) => [group, now, now] as const);
      const qps = groups.reduce((sum, [, now]) => sum + now, 0);
      sim.nodes.get("n1")?.odd.set(id, { demand: { qps, work: qps, spreadShare: 0, followerShare: 0, groups } });
    });
  for (let round = 0; round < 12 && planned() === undefined; round++) {
    const series = loads.map(([at, group, now, later]) => {
      const steps = new Float32Array(horizonSteps * quantileCount).fill(now).fill(later, quantileCount);
      return {
        // A sudden peak is not yet attributed in any forecast.
        ...{ fragment: own[at] ?? 0, table: 1, group: isMeasured ? `group${now}` : group },
        ...{ horizon: 0, steps, weights: [], profiles: [], record: goodRecord },
        origin: Math.floor((1_700_000_000_000 + sim.nowMs) / slotMs) - 1,
        max: steps.slice(-quantileCount),
        recent: Float32Array.of(now),
        ranks: new Uint8Array(pathCount * horizonSteps).fill(128),
      };
    });
    const news = { forecaster: quietForecaster("f1", "a"), slotMs: [slotMs, 6 * slotMs], models: [], series };
    sim.request(subjects.forecasts, encodeNews(news), () => undefined);
    sim.pass(slotMs);
  }
  return planned()?.why ?? assert.fail("no move was planned");
}

describe("the reason of a planned move", () => {
  it("names the tenant behind a forecast peak", () => {
    const why = reasonOfMove([
      [0, "tenant:large", 50, 50],
      [1, "app", 10, 10],
      [1, "tenant:sale", 1, 60],
    ]);
    assert.match(why, /^n1 [^…]*; tenant sale .*50 %/);
  });

  it("names the tenant behind a present peak", () => {
    const why = reasonOfMove(
      [
        [0, "app", 50, 50],
        [1, "tenant:small", 10, 10],
        [1, "tenant:flood", 60, 60],
      ],
      true,
    );
    assert.match(why, /^n1 [^…]*; tenant flood .*50 %/);
  });

  it("names nobody if the small tenants rise together", () => {
    assert.doesNotMatch(
      reasonOfMove([
        [0, "tenant:large", 50, 50],
        [1, "app", 10, 70],
      ]),
      /tenant/,
    );
  });
});
