import { deepStrictEqual } from "node:assert/strict";
import type { PlanAction, PlanInfo } from "../../../cluster/client/index.js";
import { nodeOutlook, withoutStarted } from "../../../cluster/dashboard/outlook.js";
import { createCapacityHistory } from "../../../cluster/monitoring/collector/monitor.js";
import { planSummary } from "../../../cluster/monitoring/messages/health.js";
import { assessHealth } from "../../../src/control/health/verdict.js";
import { saturated } from "../../src/control/health/nodes.js";

function planWith(risk: number): PlanInfo {
  return {
    partition: 0,
    policy: { mode: "predictive" },
    atMs: 1000,
    risks: [{ node: "n1", capacity: 100, before: [risk], after: [risk] }],
  };
}

describe("dashboard consistency", () => {
  it("shows a forecast peak only if the planner agrees with it", () => {
    deepStrictEqual(nodeOutlook(planWith(0), "n1", 60, 100), { soon: 60, risk: null });
    deepStrictEqual(nodeOutlook(planWith(0), "n1", 1500, 100), { soon: null, risk: null });
    deepStrictEqual(nodeOutlook(planWith(0.4), "n1", 150, 100), { soon: 150, risk: 0.4 });
    const doubted = [{ fragment: 0, group: "shop", why: "drift" }];
    deepStrictEqual(nodeOutlook({ ...planWith(0), doubted }, "n1", 60, 100), { soon: null, risk: null });
  });

  it("does not list a started move as planned", () => {
    const actions = [0, 16].map((fragment) => ({ fragment, to: "n2" }) as PlanAction);
    const moves = [
      { fragment: 0, to: "n2", startedMs: 1000 },
      { fragment: 16, to: "n2", startedMs: 500 },
    ];
    deepStrictEqual(withoutStarted({ ...planWith(0), actions }, moves).actions, actions.slice(1));
  });

  it("replaces a reassuring outlook during saturation, and shows a finding once", () => {
    const finding = { kind: "hot", node: "n1", fragment: 0, text: "A finding" };
    const { verdict } = assessHealth([saturated("n1")]);
    deepStrictEqual(planSummary({ ...planWith(0), findings: [finding, finding] }, verdict), [
      "CPU is saturated on n1.",
      "A finding.",
    ]);
  });

  it("shows a shortage of nodes without a reassuring outlook, unless the bottleneck is elsewhere", () => {
    const plan = { ...planWith(0), findings: [{ kind: "allOverloaded", node: "", fragment: -1, text: "Add nodes" }] };
    deepStrictEqual(planSummary(plan, assessHealth([]).verdict), ["Add nodes."]);
    const { verdict } = assessHealth([saturated("n1", { bottleneck: "nats" })]);
    deepStrictEqual(planSummary(plan, verdict), [`${verdict.summary}.`]);
  });

  it("keeps past capacities for a day when the estimate changes", () => {
    const history = createCapacityHistory();
    history.record(0, () => 3000);
    history.record(20_000, () => 17_000);
    deepStrictEqual(history.series(0, 10_000, 3), [3000, null, 17_000]);
    history.record(86_410_000, () => 1);
    deepStrictEqual(history.series(0, 10_000, 3), [null, null, 17_000]);
  });
});
