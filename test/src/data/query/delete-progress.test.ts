import assert from "node:assert/strict";
import { toHex } from "../../../../src/base/kernel/bytes.js";
import type { Hash } from "../../../../src/base/kernel/hash.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { type DeleteMark, DeleteProgress } from "../../../../src/data/query/delete-progress.js";
import type { Position } from "../../../../src/data/table/table.js";

const hash: Hash = { h32: () => 0, h64: (bytes) => BigInt(`0x${toHex(bytes)}`) };
const rowAt = (key: number) => ({ key, position: Uint8Array.of(key) as Position });

describe("progress of a range delete", () => {
  it("finishes each key once, with failed deletes, recreated rows and pages of any size", () => {
    const table = Array.from({ length: 40 }, (_, key) => rowAt(key));
    for (let seed = 1; seed <= 200; seed++) {
      const random = seededRandom(seed);
      const finished: number[] = [];
      let mark: DeleteMark | undefined;
      for (let cursor = 0; cursor < table.length;) {
        const progress = new DeleteProgress(hash, mark);
        const end = cursor + 1 + random.below(15);
        const page = table.slice(cursor, end).filter(({ key }) => !finished.includes(key) || random.next() < 0.5);
        const rows = progress.startPage(page);
        const begun = rows.slice(0, random.below(rows.length + 1));
        const done = begun.filter(() => random.next() < 0.7);
        for (const { position } of begun) progress.begin(position);
        for (const { position } of done) progress.finish(position);
        finished.push(...done.map(({ key }) => key));
        if (done.length === rows.length) cursor = end;
        mark = progress.mark;
      }
      finished.sort((a, b) => a - b);
      assert.deepEqual(finished, [...table.keys()], `seed ${seed}`);
    }
  });

  it("forgets an unfinished row that the scan no longer finds", () => {
    const progress = new DeleteProgress(hash, undefined);
    progress.begin(rowAt(1).position);
    assert.equal(progress.mark?.unfinished.length, 1);
    progress.startPage([rowAt(2)]);
    assert.deepEqual(progress.mark?.unfinished, []);
  });
});
