import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { RecentSamples } from "../../../../src/control/health/recent-samples.js";
import { assessHealth, type NodeSignals } from "../../../../src/control/health/verdict.js";
import { idle, saturated } from "./nodes.js";

const withKey = (node: NodeSignals, share: number): NodeSignals => ({
  ...node,
  hotKey: { table: "users", fragment: 16, share },
});
const withSender = (node: NodeSignals, kind: "router" | "client", shedQps: number): NodeSignals => ({
  ...node,
  senders: [{ kind, name: "a", shedQps }],
});

describe("health verdict", () => {
  const cases: Readonly<Record<string, readonly [readonly NodeSignals[], string]>> = {
    "no heartbeats": [[], "unknown no"],
    "a node without measurements": [[{ id: "n1", qps: 9, capacityQps: 1, basis: "assumed" }], "unknown no"],
    "load above the estimate without saturation": [[idle("n1", 3000)], "ok no"],
    "one saturated sample": [[saturated("n1", { saturatedMs: 1100 })], "unknown no"],
    "two saturated samples": [[saturated("n1", { saturatedMs: 1900 })], "cpu yes"],
    "a saturated node beside idle ones": [[saturated("n1"), idle("n2"), idle("n3")], "cpu no"],
    "a saturated node beside busy ones": [[saturated("n1"), idle("n2", 700), idle("n3", 700)], "cpu yes"],
    "spare capacity that is draining": [[saturated("n1"), { ...idle("n2"), draining: true }], "cpu yes"],
    "spare capacity that is uncertain": [[saturated("n1"), { ...idle("n2"), uncertainty: 4 }], "cpu yes"],
    "a configured limit": [[saturated("n1", { bottleneck: "limit" })], "limit yes"],
    "a shared machine": [[saturated("n1", { bottleneck: "machine" })], "machine elsewhere"],
    "a full disk": [[{ ...idle("n1"), diskFull: true }], "disk elsewhere"],
    "a full disk and a lack of CPU": [[{ ...idle("n1"), diskFull: true }, saturated("n2", { shedQps: 0 })], "disk yes"],
    "slow appends": [[saturated("n1", { bottleneck: "nats" })], "nats no"],
    "a key that fills its node": [[withKey(saturated("n1"), 0.9), idle("n2")], "hotKey no"],
    "a key that would fit on its own node": [[withKey(saturated("n1"), 0.55)], "cpu yes"],
    "a popular key on an idle node": [[withKey(idle("n1"), 1)], "ok no"],
    "a hot key and a lack of CPU": [[withKey(saturated("n1", { shedQps: 900 }), 1), saturated("n2")], "hotKey yes"],
    "the followers of a hot key": [[withKey(saturated("n1"), 1), { ...saturated("n2"), qps: 5 }], "hotKey no"],
    "a saturated router": [[withSender(idle("n1"), "router", 500)], "router no"],
    "a saturated client": [[withSender(idle("n1"), "client", 500)], "client no"],
    "a client that sheds very little": [[withSender(idle("n1", 500), "client", 2)], "unknown no"],
  };
  for (const [name, [nodes, expected]] of Object.entries(cases))
    it(`assesses ${name}`, () => {
      const { state, bottleneck, addNodes, remedy } = assessHealth(nodes).verdict;
      strictEqual(`${bottleneck ?? state} ${addNodes}`, expected);
      strictEqual(remedy !== "", state === "saturated");
    });

  it("gives evidence for each saturated node, in node order", () => {
    const { verdict } = assessHealth([saturated("n10"), saturated("n2")]);
    deepStrictEqual(verdict.affected, ["n2", "n10"]);
    match(verdict.evidence[0] ?? "", /^n2: .*CPU 0.25 of 0.25 cores, p99 300 ms .* 200 queries\/s shed$/);
  });

  it("warns if two of the last three samples are saturated, at a node or at a client", () => {
    for (const busy of [saturated("n1", { saturatedMs: 1000 }), withSender(idle("n1"), "client", 500)]) {
      const recent = new RecentSamples();
      const warnings = [..."x..x.xx.."].map((mark) => {
        const node = mark === "x" ? busy : idle("n1");
        recent.add({ pressure: node.pressure, senders: node.senders });
        return assessHealth([{ ...node, ...recent.signals }]).verdict.state === "saturated" ? "x" : ".";
      });
      strictEqual(warnings.join(""), ".....xxx.");
    }
  });

  it("warns if demand is shed repeatedly although no resource of a node is exhausted", () => {
    const recent = new RecentSamples();
    const node = idle("n1", 500);
    const verdicts = [200, 0, 200, 0, 0, 2, 2].map((shedQps) => {
      const pressure = node.pressure && { ...node.pressure, shedQps };
      recent.add({ pressure });
      return assessHealth([{ ...node, pressure, ...recent.signals }]).verdict;
    });
    strictEqual(
      verdicts.map(({ state, remedy }) => (remedy ? "warning" : state)).join(" "),
      "unknown ok warning ok ok unknown unknown",
    );
    match(`${verdicts[2]?.summary} ${verdicts[2]?.remedy}`, /^200 queries.s are rejected.*NATS servers/);
  });

  for (const [symptom, bad] of Object.entries({ latency: { latencyMs: 2500 }, failures: { failedQps: 0.1 } }))
    it(`is not ok with ${symptom} at a low load, and warns if that recurs`, () => {
      const recent = new RecentSamples();
      const node = idle("n1");
      const verdicts = [bad, {}, {}, bad, bad, {}, {}].map((fields) => {
        const pressure = node.pressure && { ...node.pressure, ...fields };
        recent.add({ pressure });
        return assessHealth([{ ...node, pressure, ...recent.signals }]).verdict;
      });
      const seen = verdicts.map((one) => (one.remedy === "" ? (one.symptom ?? one.state) : "warning"));
      deepStrictEqual(seen, [symptom, "ok", "ok", symptom, "warning", "warning", "ok"]);
    });

  it("recommends a hash prefix for a hot tail and its followers", () => {
    const hotKey = { table: "events", fragment: 16, share: 1, isTail: true };
    const { verdict } = assessHealth([
      { ...saturated("n1"), hotKey },
      { ...saturated("n2"), qps: 5 },
    ]);
    deepStrictEqual([verdict.addNodes, verdict.affected], ["no", ["n1", "n2"]]);
    match(verdict.remedy, /hash prefix/);
  });

  it("is not ok while a fragment has no primary", () => {
    match(assessHealth([idle("n1")], 2).verdict.summary, /^Requests fail for 2 fragments/);
  });

  it("adds up what a router reported to different nodes", () => {
    const { verdict } = assessHealth(["n1", "n2"].map((id) => withSender(idle(id), "router", 300)));
    match(verdict.evidence.join(), /^router a: 600 queries/);
  });
});
