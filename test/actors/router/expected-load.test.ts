import assert from "node:assert/strict";
import { expectedLoad } from "../../../actors/router/expected-load.js";
import type { PreviewReply } from "../../../src/api/protocol/preview.js";
import { aProfile } from "../../compat/parts.js";

const figures = { rate: 600, load: 720, capacity: 1000, nodes: 6, nodesNeeded: 5, busiestBefore: 3, busiestAfter: 0.8 };
const fitting: PreviewReply = { ...figures, fits: true, steps: [], findings: [], usualRate: 10 };
const large = { fits: false, nodesNeeded: 9 };

function verdict(...changes: readonly Partial<PreviewReply>[]): string {
  const previews = changes.map((change) => ({ ...fitting, ...change }));
  const window = { fromMs: 1000, toMs: 2000 };
  const { fits, summary } = expectedLoad(
    { profile: aProfile, window, previews, quotas: [], nodes: 6, warnings: [] },
    true,
  );
  return `${fits}: ${summary}`;
}

describe("the answer to an announcement", () => {
  it("fits only if it does in every control partition", () => {
    assert.match(verdict({}, { busiestAfter: 0.9 }), /^true: .* 6 nodes.* 90 %/);
    assert.match(verdict({}, { fits: false, busiestAfter: 3 }), /^false: .*enough nodes, but the busiest .* 300 %/);
    assert.match(verdict({}, { unknown: "no capacity" }), /^null: .*not known yet: no capacity/);
  });

  it("says how many nodes a load larger than the cluster needs, and whether autoscaling adds them in time", () => {
    const growth = { nodes: 9, atMs: 0, readyMs: 500 };
    assert.match(verdict(large), /^false: .*needs 9 nodes.* has 6; add 3/);
    assert.match(verdict({ ...large, growth }), /^true: .*autoscaling will add 3 in time/);
    assert.match(verdict({ ...large, growth: { ...growth, readyMs: 1500 } }), /^false: .*ready too late/);
    assert.match(verdict({ ...large, growth: { ...growth, nodes: 8 } }), /^false: .*raise scaling.maxNodes/);
  });
});
