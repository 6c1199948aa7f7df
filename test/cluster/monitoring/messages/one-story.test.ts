// Tests that `plan`, `advise`, `health` and `forecast` agree about announced events and with the autoscaler.

import assert from "node:assert/strict";
import { announcedEvent } from "../../../../actors/leader/planner/announced.js";
import { plannedLoads } from "../../../../actors/leader/planner/planned-loads.js";
import type { AnnouncedEvent, ForecastResult, PlanAction, PlanInfo } from "../../../../cluster/client/index.js";
import { retimed } from "../../../../cluster/dashboard/times.js";
import { plannedColumn, plannerSentences } from "../../../../cluster/monitoring/messages/forecast.js";
import { adviceSentences, plannedSteps, planSentences } from "../../../../cluster/monitoring/messages/plan.js";
import { replyBytesOf } from "../../../../src/api/protocol/reply-page.js";
import { defaultPolicy, fixedNodes, type Policy } from "../../../../src/base/config/policy.js";
import type { Action } from "../../../../src/control/plan/action.js";
import type { Preview } from "../../../../src/control/plan/preview.js";
import type { Profile } from "../../../../src/prediction/forecast/profile.js";
import { ScalingController } from "../../../../src/prediction/scaling/controller.js";

const nowMs = Date.UTC(2027, 2, 1, 15, 42);
const minute = 60_000;
const profile: Profile = {
  ...{ name: "launch", group: "tenant:acme", targets: [{ table: "t", positions: [] }], schedule: "", timeZone: "UTC" },
  ...{ durationMs: 10 * minute, rates: { get: 350 }, factor: 0, expiresMs: Number.MAX_SAFE_INTEGER },
};
const fitting: Preview = {
  ...{ fromMs: 0, toMs: 0, rate: 350, load: 400, capacity: 510, nodes: 3, nodesNeeded: 3 },
  ...{ busiestBefore: 0.7, busiestAfter: 0.7, fits: true, actions: [], findings: [] },
};
const tooLarge: Preview = { ...fitting, nodesNeeded: 5, busiestBefore: 3.7, busiestAfter: 1.3, fits: false };

function eventOf(preview: Preview | undefined, policy: Partial<Policy> = {}, inMs = 8 * minute): AnnouncedEvent {
  const window = { fromMs: nowMs + inMs, toMs: nowMs + inMs + profile.durationMs };
  const spread = { fragments: 8, nodes: 3 };
  return announcedEvent({ profile, window, preview, spread }, { ...defaultPolicy(), ...policy }, nowMs);
}

/** A plan whose round saw only the usual load. */
function planWith(events: readonly AnnouncedEvent[], more: Partial<PlanInfo> = {}): PlanInfo {
  const advice = [0, 53].map((at) => {
    return { atMs: nowMs + at * minute, load: 53, nodesNeeded: 0.6, nodesThere: 3, capacityThere: 255 };
  });
  const policy = { mode: "predictive", risk: 0.05 };
  return { partition: 0, policy, atMs: nowMs, stepEndsMs: [minute, 57 * minute], advice, events, ...more };
}

const upTo = (mostNodes: number): Partial<Policy> => ({ scaling: { ...fixedNodes(), mostNodes } });

describe("an announced event", () => {
  it("is described with what is prepared for it", () => {
    assert.deepEqual(planSentences(planWith([eventOf(fitting)])), [
      "Event launch (tenant acme) adds 350 queries/s at 15:50Z, in 8 min, for 10 min. The cluster is ready for it: its load falls on 8 fragments of 3 nodes, and the busiest node will be at 70 %.",
      "No further action is needed; no node is expected to exceed its capacity within 57 min.",
    ]);
    const actions = [{ startMs: nowMs + 3 * minute } as Action];
    const { text } = eventOf({ ...fitting, busiestBefore: 3.7, actions });
    assert.match(text, /starts at 15:45Z.* from 370 % to 70 %/);
    assert.match(eventOf(undefined, {}, -minute).text, /adds 350 queries\/s until 15:51Z\.$/);
  });

  it("is an overload unless the planner or the autoscaler will absorb it", () => {
    const finding = { kind: "tooHot", node: "n1", fragment: 0, text: "one key is too hot" } as const;
    const cases: readonly (readonly [AnnouncedEvent, string, RegExp])[] = [
      [eventOf(tooLarge), "overload", /^Add 2 nodes/],
      [eventOf(tooLarge, upTo(6)), "scaling", /^$/],
      [eventOf(tooLarge, upTo(4)), "overload", /^Raise scaling.maxNodes from 4 to 5/],
      [eventOf(tooLarge, { ...upTo(6), mode: "reactive" }), "overload", /^Add 2 nodes/],
      [eventOf({ ...fitting, busiestBefore: 3 }, { mode: "shadow" }), "overload", /policy set predictive/],
      [eventOf({ ...fitting, fits: false, findings: [finding] }), "overload", /^One key is too hot/],
    ];
    for (const [event, state, remedy] of cases) {
      assert.equal(event.state, state, event.text);
      assert.match(event.remedy, remedy);
    }
  });

  it("is never contradicted by `plan` or `advise`, even before the next round", () => {
    for (const event of [eventOf(tooLarge), eventOf(tooLarge, upTo(6)), eventOf(undefined)]) {
      const text = [...planSentences(planWith([event])), ...adviceSentences(planWith([event]))].join("\n");
      assert.doesNotMatch(text, /action is needed|capacity within|are enough|would suffice|At most 53/, text);
    }
    assert.match(adviceSentences(planWith([eventOf(tooLarge)]))[0] ?? "", /^2 more nodes are needed from 15:50Z/);
  });

  it("appears in `advise` when it is beyond the horizon, with its date", () => {
    const sentences = adviceSentences(planWith([eventOf(tooLarge, {}, 1038 * minute)]));
    assert.equal(sentences[0], "3 nodes are enough until 16:35Z.");
    assert.match(sentences.at(-1) ?? "", /2027-03-02 09:00Z.* needs 5 nodes.* has 3\. Add 2 nodes/);
    const local = retimed("at 2027-04-02 09:00Z", nowMs, (ms, hasDate) => `${ms} ${hasDate}`);
    assert.equal(local, `at ${Date.UTC(2027, 3, 2, 9)} true`);
  });
});

describe("the autoscaler's reason", () => {
  it("is repeated by `advise`", () => {
    const scaling = { nodes: 5, most: 6, missing: 2, changedWhy: "announced load needs 5 nodes" };
    assert.match(adviceSentences(planWith([], { scaling }))[0] ?? "", /to 5 \(announced load needs 5 nodes\)\.$/);
    assert.doesNotMatch(planSentences(planWith([], { scaling })).join(), /No action is needed/);
  });

  it("remains the announced load after the nodes have joined", () => {
    const conditions = { nodeLoad: 85, least: 3, most: 6, startMs: 0, moveMs: 0, copyShare: 0, overloadBudget: 0.01 };
    const controller = new ScalingController(minute);
    controller.observe(50);
    for (const present of [3, 5])
      assert.equal(controller.decide(conditions, { present, expected: [400] }).why, "announced load needs 5 nodes");
    assert.match(controller.decide(conditions, { present: 3, expected: [60] }).why, /keeping the node count/);
  });
});

describe("the steps for a launch", () => {
  it("list the pieces of a split by destination", () => {
    const common = { table: "t", fragment: 80, from: "n5", bytes: 0, deadlineMs: nowMs + 8 * minute, why: "launch" };
    const moves = Array.from({ length: 4 }, (_, at) => ({
      ...{ ...common, piece: at + 2, to: `n${1 + (at % 2)}`, startMs: nowMs + 2 * minute },
      ...(at < 3 ? { kind: "handOver" } : { kind: "moveReplica", bytes: 3 * 2 ** 20 }),
    }));
    const actions = [...moves, { ...common, kind: "split", pieces: 5, startMs: nowMs + minute }] as PlanAction[];
    assert.deepEqual(
      plannedSteps(planWith([], { actions })).map(({ what }) => what),
      [
        "t/80 on n5 is split into 5 pieces, to be done by 15:50Z",
        "pieces of t/80 go to n1 (2, 4), n2 (3, 5): 3 handovers and 1 copy of 3 MiB in all, to be done by 15:50Z",
      ],
    );
  });
});

describe("the planner's loads", () => {
  it("are bounded in size, and add up", () => {
    const all = Array.from({ length: 4000 }, (_, id) => {
      const mean = new Float32Array(60).fill(id === 3000 ? 600 : 0.5);
      return { id, table: `t${id % 500}`, primary: "n1", now: 0.5, mean };
    });
    const loads = plannedLoads(all, 60, 10_000);
    assert.ok(replyBytesOf(loads) < 25_000);
    assert.deepEqual([loads.fragments[0]?.fragment, loads.tables[0]?.table], [3000, "t0"]);
    assert.equal(loads.fragments.length + loads.rest.count, 4000);
    const listed = loads.fragments.reduce((sum, { mean }) => sum + (mean[7] ?? 0), 0);
    assert.ok(Math.abs(listed + (loads.rest.mean[7] ?? 0) - (loads.mean[7] ?? 0)) <= 1);
  });

  it("are shown by `forecast` where they differ from it, with the reason", () => {
    const total = { atMs: nowMs, steps: [0, 1, 2].map(() => new Array(8).fill(50)) };
    const series = [{ fragment: 0, group: "shop" }];
    const forecast = { table: "t", stepMs: minute, total, series } as unknown as ForecastResult;
    const mean = [50, 400];
    const loads = plannedLoads([{ id: 0, table: "t", primary: "n1", now: 50, mean: Float32Array.from(mean) }], 2, 999);
    const doubted = [{ fragment: 0, group: "shop", why: "the load pattern has changed" }];
    const plan = planWith([eventOf(fitting)], { loads, doubted, stepEndsMs: [minute / 2, 2 * minute] });
    const column = plannedColumn(forecast, plan);
    assert.deepEqual(column, [225, 400, undefined]);
    assert.deepEqual(plannerSentences(forecast, plan, column), [
      "The planner uses the current load for 1 of these series. For example, the load pattern has changed.",
      "In this period the planner expects up to 400, at 15:43Z.",
      eventOf(fitting).text,
    ]);
    assert.deepEqual(plannerSentences(forecast, planWith([]), [52, 50]), []);
  });
});
