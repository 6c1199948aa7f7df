import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { homeStreams, mainWriters } from "../../../../src/control/placement/log-streams.js";

describe("the choice of log streams", () => {
  it("leaves existing nodes in their streams and gives an added node an unused one", () => {
    const fragments = [0, 0, 2].map((group) => ({ primary: group === 0 ? "n2" : "n10", group }));
    assert.deepEqual(Object.fromEntries(homeStreams([0, 2, 4], fragments, ["n1"])), { n2: 0, n10: 2, n1: 4 });
  });

  it("names a stream's writer only if that has more than half of its fragments", () => {
    const writers = [["n1", "n2", "n2"], ["n1", "n2"], ["n3"]];
    const fragments = writers.flatMap((primaries, group) => primaries.map((primary) => ({ primary, group })));
    assert.deepEqual(mainWriters(fragments), [
      { group: 0, primary: "n2" },
      { group: 2, primary: "n3" },
    ]);
  });

  it("is balanced, and settles as logs move to it", () => {
    for (let seed = 1; seed <= 300; seed++) {
      const random = seededRandom(seed);
      const groups = Array.from({ length: 1 + random.below(8) }, (_, at) => at * 2);
      const nodes = 1 + random.below(20);
      const fragments = Array.from({ length: 1 + random.below(60) }, () => ({
        primary: `n${random.below(nodes)}`,
        group: 2 * random.below(groups.length),
      }));
      let homes = homeStreams(groups, fragments);
      assert.equal(homes.size, new Set(fragments.map(({ primary }) => primary)).size, `seed ${seed}`);
      const users = groups.map((group) => [...homes.values()].filter((home) => home === group).length);
      assert.ok(Math.max(...users) - Math.min(...users) <= 1, `seed ${seed}`);
      for (let moves = 0; ; moves++) {
        const misplaced = fragments.find(({ primary, group }) => homes.get(primary) !== group);
        if (misplaced === undefined) break;
        assert.ok(moves < 2 * fragments.length, `seed ${seed} keeps moving logs`);
        misplaced.group = homes.get(misplaced.primary) ?? -1;
        homes = homeStreams(groups, fragments);
      }
    }
  });
});
