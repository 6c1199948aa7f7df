// Tests the descriptions of plans, forecasts and incidents that the dashboard and the command line share.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { nodeLost } from "../../../../actors/router/cluster-ops.js";
import type { ForecastResult, PlanAction, PlanInfo } from "../../../../cluster/client/index.js";
import { forecastSentences, learningMs, learningText } from "../../../../cluster/monitoring/messages/forecast.js";
import { incidentMeanings, incidentSentence } from "../../../../cluster/monitoring/messages/incidents.js";
import {
  adviceSentences,
  moveStep,
  plannedSteps,
  planSentences,
} from "../../../../cluster/monitoring/messages/plan.js";
import { quietForecaster } from "../../../../src/api/protocol/forecast.js";
import { incidentSchema } from "../../../../src/control/ledger/event.js";

const atMs = Date.UTC(2026, 4, 12, 14, 0);
const minute = 60_000;

const plan: PlanInfo = {
  partition: 0,
  policy: { mode: "predictive", risk: 0.05 },
  atMs,
  stepEndsMs: [5 * minute, 60 * minute],
  risks: [{ node: "n1", capacity: 500, before: [0, 0.3], after: [0, 0.001] }],
};

describe("planner messages", () => {
  it("say that nothing has to be done, or why nothing is planned", () => {
    assert.deepEqual(planSentences(plan), [
      "No action is needed; no node is expected to exceed its capacity within 60 min.",
    ]);
    assert.deepEqual(planSentences({ partition: 0, policy: { mode: "static" }, silence: "the policy is static" }), [
      "Nothing is planned yet: the policy is static.",
    ]);
  });

  it("say what comes next and why, with names as they are", () => {
    const action: PlanAction = {
      kind: "moveReplica",
      cause: "forecast",
      ...{ table: "orders", fragment: 16, from: "n1", to: "n2", bytes: 3 * 1_048_576 },
      ...{ lastsMs: 4_000, startMs: atMs + 20 * minute, deadlineMs: atMs + 40 * minute, isLate: false },
      ...{ gain: 1, riskBefore: 0.3, riskAfter: 0, riskTo: 0, why: "n1 would be full" },
    };
    const [step] = plannedSteps({ ...plan, actions: [action] });
    assert.equal(step?.what, "orders/16 moves from n1 to n2 (3 MiB, about 4 s), to be done by 14:40Z");
    assert.equal(step?.atMs, atMs + 20 * minute);
    const risky = { ...plan, actions: [action], risks: [{ node: "n1", capacity: 500, before: [0.3], after: [0.12] }] };
    assert.match(planSentences(risky)[0] ?? "", /^1 step planned; n1 .*: 12 %/);
  });

  it("report the outcome of a move", () => {
    const move = {
      ...{ move: 7, table: "orders", fragment: 16, from: "n1", to: "n2", cause: "plan", by: "planner" },
      ...{ why: "n1 would be full", startedMs: atMs, waitsFor: "", strategy: "log-shipping" },
    };
    assert.equal(moveStep({ ...move, outcome: "done" }).what, "orders/16 moved from n1 to n2");
    assert.equal(
      moveStep({ ...move, outcome: "failed", end: "n2 died" }).what,
      "orders/16 stayed on n1 instead of moving to n2: n2 died",
    );
    assert.match(moveStep({ ...move, waitsFor: "the copy" }).what, /is moving .* the copy$/);
  });

  it("say how many nodes are needed in two sentences, whatever the number of steps", () => {
    const steps = Array.from({ length: 20 }, (_, at) => ({
      ...{ atMs: atMs + at * 5 * minute, load: 10 * at, nodesNeeded: at / 5, nodesThere: 3, capacityThere: 150 },
    }));
    assert.deepEqual(adviceSentences({ ...plan, advice: steps.slice(0, 5) }), [
      "3 nodes are enough until 14:20Z; 1 node would suffice for the load, not counting redundancy.",
      "At most 40 queries/s are expected (95 % confidence), at 14:20Z, and 3 nodes sustain 150.",
    ]);
    assert.equal(
      adviceSentences({ ...plan, advice: steps })[0],
      "1 more node is needed from 15:20Z on: start it before that.",
    );
  });
});

describe("forecast messages", () => {
  const record = {
    ...{ matured: 500, coverage: [0.04, 0.1, 0.25, 0.5, 0.75, 0.9, 0.95, 0.99], maxCoverage: [], drifting: 0 },
    ...{ pinball: 1, naivePinball: 2, observed: 1, missing: 0, late: 0 },
  };
  const answer = (middle: (step: number) => number, matured: number): ForecastResult => {
    const steps = Array.from({ length: 12 }, (_, at) =>
      [0.9, 0.95, 0.98, 1, 1.02, 1.05, 1.1, 1.2].map((q) => q * middle(at)),
    );
    const told = { atMs, steps, max: steps[0] ?? [], recent: [50, null], record: { ...record, matured } };
    return {
      ...{
        table: "users",
        horizon: "short",
        stepMs: minute,
        levels: [],
        next: null,
        forecasters: [quietForecaster("f1")],
      },
      total: { ...told, series: 1, summed: 1 },
      series: [{ ...told, fragment: 16, group: "client", models: {}, profiles: [] }],
    };
  };

  it("describe a constant load and the forecast's accuracy", () => {
    const [what = "", trust = ""] = forecastSentences(answer(() => 51, 500));
    assert.match(what, /^users .*50\.0 queries\/s.* 51\.0 .*14:12Z.* 45\.9 and 56\.1/);
    assert.match(trust, /91 % .* beat the seasonal naive/);
  });

  it("give the time of the peak, and when the forecast becomes reliable", () => {
    const [what = "", trust = ""] = forecastSentences(answer((at) => 50 + 10 * at, 3));
    assert.match(what, /peak.* 14:11Z.* 160/);
    assert.match(trust, /reliable in about 8 min/);
    assert.equal(learningMs(48, minute), 0);
    assert.match(learningText(3, minute), /still learning/);
    assert.equal(learningText(99, minute), "");
  });
});

describe("incident messages", () => {
  it("appear in the manual's table", () => {
    const rows = readFileSync("docs/operate/monitoring.md", "utf8").split("\n");
    for (const [kind, { is, cure }] of Object.entries(incidentMeanings))
      assert.ok(rows.includes(`| \`${kind}\` | ${is} | ${cure === "" ? "nothing" : cure} |`), kind);
  });

  it("exist for every kind, with a remedy where action is needed", () => {
    assert.deepEqual(
      Object.keys(incidentMeanings).sort(),
      [
        ...incidentSchema.shape.what.options,
        nodeLost,
        "replicaClosed",
        "compactionFailed",
        "compactionInterrupted",
        "streamMoveInterrupted",
        "copyAbandoned",
        "diskStalled",
        "parkedDamaged",
        "ledgerLost",
        "ledgerRecovered",
        "parkedDiscarded",
        "storeForeign",
        "processTooOld",
        "settingsUnreadable",
      ].sort(),
    );
    const gap = { what: "logGap", fragments: [16, 32], note: "n3 has the rest" };
    assert.equal(
      incidentSentence({ ...gap, outcome: "refused" }),
      "Records are missing from the log (fragments 16, 32). n3 has the rest. Its fragments stay unavailable until you intervene. To do: start the nodes named in the incident, or restore a folder.",
    );
    assert.doesNotMatch(incidentSentence({ ...gap, outcome: "healed" }), /To do/);
    assert.match(incidentSentence({ what: "newKind", fragments: [], note: "", outcome: "new" }), /^newKind\.$/);
  });
});
