import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { isWorthCompacting, roomForCopy } from "../../../../src/data/fragment/compaction-policy.js";

const MiB = 1024 * 1024;
const worth = (file: number, used: number, before = used, rewritten = 0): boolean =>
  isWorthCompacting({
    fileBytes: file * MiB,
    usedBytes: used * MiB,
    usedBeforeBytes: before * MiB,
    rewrittenBytes: rewritten * MiB,
  });

describe("compaction policy", () => {
  it("requires a quarter of the file and 8 MiB to be free", () => {
    assert.deepEqual([worth(1000, 750), worth(1000, 760), worth(9, 0.5), worth(8, 0.5)], [true, false, true, false]);
  });

  it("waits while rows are being deleted or copied in", () => {
    assert.deepEqual([worth(1000, 300, 500), worth(1000, 300, 200), worth(1000, 300, 310)], [false, false, true]);
  });

  it("leaves a busy store the pages that its transactions reuse, unless its rows are gone", () => {
    assert.deepEqual([worth(200, 50, 50, 90), worth(200, 1, 1, 90)], [false, true]);
  });

  it("starts only a copy that can finish above its reserve", () => {
    const random = seededRandom(1);
    let started = 0;
    for (let round = 0; round < 2000; round++) {
      const [used, free] = [2 ** (10 + 24 * random.next()), 2 ** (10 + 24 * random.next())];
      const { neededBytes, reserveBytes } = roomForCopy(used, free, 16 * MiB);
      if (free < neededBytes) continue;
      started++;
      assert.ok(free - used > reserveBytes, `${used} used, ${free} free`);
    }
    assert.ok(started > 100);
  });
});
