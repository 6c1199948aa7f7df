import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import type { FragmentInfo, NodeInfo, TableInfo } from "../../../cluster/client/index.js";
import { type Check, checksOf, type Findings } from "../../../cluster/monitoring/health/checks.js";
import type { Measurements } from "../../../cluster/monitoring/health/measurements.js";
import { natsStatusChecks } from "../../../cluster/monitoring/health/nats-checks.js";
import { conclusionOf } from "../../../scripts/cli/doctor.js";
import { fetchHealth } from "../../../scripts/cli/health.js";
import { drainEffect, drainWarning } from "../../../scripts/cli/moves.js";
import { screenOf, type TopSnapshot } from "../../../scripts/cli/top-screen.js";
import { quietForecaster } from "../../../src/api/protocol/forecast.js";
import { assessHealth } from "../../../src/control/health/verdict.js";
import { idle, saturated } from "../../src/control/health/nodes.js";

const node = (id: string, state: "up" | "down" = "up") =>
  ({ id, zone: "z", weight: 1, state, draining: false, primaries: 1, replicas: 2 }) as const;
const fragment = {
  id: 16,
  table: "users",
  from: null,
  to: null,
  epoch: 1,
  primary: "n1",
  serving: true,
  replicas: [
    { node: "n1", state: "ready" },
    { node: "n2", state: "ready" },
  ],
} as const;
const measured: Measurements = {
  freeBytes: { n1: 9e9 },
  heartbeatSeconds: { n1: 0.1 },
  leaseSeconds: { 0: 0.2 },
  loopDelaySeconds: { n1: 0.01 },
  hasForecaster: false,
};
const well: Findings = {
  verdict: assessHealth([idle("n1")]).verdict,
  nowMs: 1_000_000_000,
  nodes: [node("n1"), node("n2")],
  partitions: [{ partition: 0, term: 1, leader: "c1", seq: 9 }],
  tables: [{ name: "users", replicas: 2 }],
  fragments: [fragment],
  incidents: [],
  moves: [],
  held: [],
  forecasters: [{ ...quietForecaster("f1"), series: 4 }],
  versions: ["0.1.0"],
  ownVersion: "0.1.0",
  measured,
};

function judged(change: Partial<Findings>, name: string): Check {
  const found = checksOf({ ...well, ...change }).find((one) => one.name === name);
  ok(found !== undefined, name);
  return found;
}

describe("foreshard doctor", () => {
  it("passes on a healthy cluster", () => {
    deepStrictEqual(
      checksOf(well).filter(({ state }) => state !== "well"),
      [],
    );
  });

  it("warns when requested nodes do not start, but only with autoscaling", () => {
    strictEqual(
      checksOf(well).some(({ name }) => name === "scaling"),
      false,
    );
    strictEqual(judged({ scaling: { text: "3 nodes are wanted (because)", troubles: [] } }, "scaling").state, "well");
    const late = "2 more were asked for 10 min ago and did not come: look why";
    const { state, remedy } = judged({ scaling: { text: "", troubles: [late] } }, "scaling");
    deepStrictEqual([state, remedy], ["warning", "look why"]);
  });

  it("warns if a healthy report was delayed by a router's backlog", async () => {
    const times = [0, 4000];
    const { verdict } = await fetchHealth({ health: async () => assessHealth([idle("n1")]) }, () => times.shift() ?? 0);
    strictEqual(judged({ verdict }, "load").state, "warning");
  });

  it("reports refusals and stalls only while they last", () => {
    const refusal = { atMs: well.nowMs, node: "n1", what: "logGap", outcome: "refused", note: "n2 is down" } as const;
    const stall = { ...refusal, atMs: 0, what: "copyStalled", outcome: "noticed", task: "16/n1" } as const;
    const { state, found } = judged({ incidents: [stall] }, "incidents");
    deepStrictEqual([state, found], ["warning", "n2 is down"]);
    const ended = [refusal, stall].map((incident) => ({ ...incident, endedMs: well.nowMs }));
    strictEqual(judged({ incidents: ended }, "incidents").state, "well");
  });

  it("reports long-held locks", () => {
    strictEqual(judged({ held: [] }, "transactions").state, "well");
    const held = [12_000, 31_000].map((heldMs) => ({ table: "users", fragment: 16, heldMs }));
    const { state, found } = judged({ held }, "transactions");
    deepStrictEqual([state, found], ["warning", "2 rows are locked for up to 31 s, in users/16"]);
  });

  it("says what is wrong and what to do about it", () => {
    const move = {
      move: 3,
      table: "users",
      fragment: 16,
      strategy: "log-shipping",
      from: "n1",
      to: "n2",
      role: true,
      cause: "operator",
      by: "me",
      why: "",
      phase: "copying",
      phases: [{ phase: "copying", atMs: 1, note: "" }],
      startedMs: 1,
      deadlineMs: 0,
      waitsFor: "the copy",
    } as const;
    const incident = {
      atMs: 5,
      node: "n1",
      what: "logRegressed",
      outcome: "refused",
      fragments: [16],
      note: "",
    } as const;
    const cases: readonly (readonly [Partial<Findings>, string, Check["state"], RegExp])[] = [
      [{ partitions: [{ partition: 0, term: 0, leader: "", seq: 0 }] }, "leaders", "wrong", /control hosts/],
      [{ nodes: [node("n1"), node("n2", "down")] }, "nodes", "wrong", /remove NODE/],
      [{ nodes: [node("n1"), node("n2", "down")] }, "copies", "warning", /1 node .* 2 are required/],
      [{ fragments: [{ ...fragment, serving: false }] }, "fragments", "wrong", /incidents/],
      [{ incidents: [incident] }, "incidents", "wrong", /folder of the node/],
      [{ verdict: assessHealth([saturated("n1")]).verdict }, "load", "warning", /More nodes would help/],
      [{ moves: [move] }, "moves", "warning", /move cancel/],
      [{ forecasters: [] }, "forecasters", "warning", /--forecasters/],
      [{ versions: ["0.0.9"] }, "versions", "warning", /same version/],
      [{ measured: { ...measured, freeBytes: { n1: 1e9 } } }, "disks", "wrong", /Free disk space/],
      [{ measured: { ...measured, heartbeatSeconds: { n1: 8 } } }, "heartbeats", "warning", /lease/],
      [{ measured: { ...measured, loopDelaySeconds: { n1: 1 } } }, "event loops", "warning", /CPU limit/],
    ];
    for (const [change, name, state, remedy] of cases) {
      const found = judged(change, name);
      strictEqual(found.state, state, name);
      match(found.remedy, remedy, name);
    }
  });

  it("excludes draining nodes from placement, and respects a fragment's own replica count", () => {
    const nodes = [node("n1"), node("n2"), { ...node("n3"), draining: true }];
    const three = { ...well.tables[0], replicas: 3 } as TableInfo;
    const short = judged({ nodes, tables: [three] }, "copies");
    match(short.remedy, /2 nodes .* 3 are required.*foreshard undrain n3/);
    strictEqual(judged({ nodes, tables: [three], fragments: [{ ...fragment, wanted: 2 }] }, "copies").state, "well");
    strictEqual(judged({ fragments: [{ ...fragment, wanted: 3 }] }, "copies").state, "warning");
  });

  it("lists failed nodes without a warning once they have recovered", () => {
    const lost = {
      atMs: well.nowMs - 5,
      node: "n1",
      what: "nodeLost",
      outcome: "healed",
      fragments: [],
      note: "",
    } as const;
    const found = judged({ incidents: [lost] }, "incidents");
    strictEqual(found.state, "well");
    match(found.found, /n1/);
  });

  it("does not warn about parked rows that have expired", () => {
    const expired = { atMs: well.nowMs - 5, node: "n1", what: "parkedDiscarded", outcome: "healed", note: "" } as const;
    strictEqual(judged({ incidents: [expired] }, "incidents").state, "well");
  });

  it("warns about a NATS server that is down", () => {
    const server = { leaders: 1, copies: 1, storedBytes: 0, messagesPerS: 0, bytesPerS: 0 };
    const statesWith = (isUp: boolean): string[] => {
      const servers = [
        { ...server, name: "s1", isUp: true },
        { ...server, name: "s2", isUp },
      ];
      const load = { servers, balancing: "balanced", isBlocked: false };
      return natsStatusChecks({ source: "installed", load }).map(({ state, found }) => `${state} ${found}`);
    };
    deepStrictEqual([statesWith(true), statesWith(false)], [["well balanced"], ["warning down: s2"]]);
  });

  it("says that nothing is wrong only if it has made every check", () => {
    const made = checksOf(well).filter(({ state }) => state === "well");
    strictEqual(conclusionOf(made, null), "Nothing is wrong.");
    const remote = checksOf({ ...well, held: undefined, measured: undefined });
    strictEqual(
      conclusionOf(remote, null),
      "No check failed, but these were not checked: transactions, disks, heartbeats, leases, event loops.",
    );
  });

  it("reports checks without data as unknown", () => {
    strictEqual(judged({ measured: { ...measured, freeBytes: {} } }, "disks").state, "unknown");
    strictEqual(judged({ forecasters: undefined }, "forecasters").state, "unknown");
    const young = { ...measured, hasForecaster: true };
    strictEqual(
      judged({ forecasters: [], measured: young }, "forecasters").state,
      "well",
      "it has had nothing to say yet",
    );
  });
});

describe("a drain", () => {
  const nodes = ["n1", "n2", "n3", "n4"].map((id) => node(id));
  const on = (...ids: string[]): FragmentInfo => ({
    ...fragment,
    replicas: ids.map((id) => ({ node: id, state: "ready" })),
    wanted: 3,
  });
  const drained = (...ids: string[]): NodeInfo[] => nodes.map((one) => ({ ...one, draining: ids.includes(one.id) }));

  it("warns only if fragments would be under-replicated or the drain cannot finish", () => {
    const all = [on("n1", "n2", "n4"), on("n1", "n2", "n3"), on("n1", "n2")];
    const cases = [
      [["n4"], { places: 3, fewer: 0, stuck: 0 }, /^$/],
      [["n4", "n3"], { places: 2, fewer: 3, stuck: 0 }, /3 fragments will have 2 replicas/],
      [["n4", "n3", "n2"], { places: 1, fewer: 0, stuck: 3 }, /cannot finish: 1 other node/],
    ] as const;
    for (const [ids, effect, words] of cases) {
      const last = ids[ids.length - 1] ?? "";
      deepStrictEqual(drainEffect(last, drained(...ids), all), effect);
      match(drainWarning(last, effect), words);
    }
  });
});

describe("foreshard top", () => {
  const figures: TopSnapshot = {
    atMs: 0,
    health: assessHealth([saturated("n1")]),
    nodes: [node("n1"), node("n2", "down")],
    partitions: well.partitions,
    hot: {
      fragments: Array.from({ length: 100 }, (_, at) => ({
        fragment: at * 16,
        table: "users",
        primary: "n1",
        perSecond: 100 - at,
        keys: [{ key: "bad\u001b[31mkey", share: 0.5, perSecond: 1 }],
      })),
      silent: ["n2"],
    },
    moves: [],
  };

  it("fits any terminal size and escapes control characters in keys", () => {
    for (const columns of [20, 40, 80, 200]) {
      for (const rows of [3, 24]) {
        const lines = screenOf(figures, { columns, rows, colour: false });
        ok(lines.length <= rows && lines.every((line) => line.length <= columns), `${columns} x ${rows}`);
        ok(lines.every((line) => !line.includes("\u001b")));
      }
    }
  });

  it("uses colours only if enabled, and resets each one", () => {
    const lines = screenOf(figures, { columns: 30, rows: 40, colour: true });
    const coloured = lines.filter((line) => line.includes("\u001b"));
    ok(coloured.length >= 3);
    for (const line of coloured) ok(line.startsWith("\u001b[") && line.endsWith("\u001b[0m"), JSON.stringify(line));
  });
});
