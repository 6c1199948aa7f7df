import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { CheckedRow } from "../../../cluster/bulk/row-check.js";
import { RowSorter } from "../../../cluster/bulk/row-sorter.js";
import { WriteOrder } from "../../../cluster/bulk/write-order.js";

const tiny = { runBytes: 2000, blockBytes: 1000, maxRuns: 3 };

function rowsWith(keys: readonly number[]): CheckedRow[] {
  return keys.map((key, at) => ({
    number: at + 1,
    key: [new Date(key), "\uFEFFa"],
    position: Buffer.of(key),
    doc: Buffer.of(at),
    ...[{}, { expiresAt: null }, { expiresAt: new Date(at) }][at % 3],
  }));
}

async function collect(blocks: AsyncIterable<readonly CheckedRow[]>): Promise<CheckedRow[]> {
  const rows: CheckedRow[] = [];
  for await (const block of blocks) rows.push(...block);
  return rows;
}

describe("row sorter", () => {
  it("equals a stable sort in memory, however many runs and merges it needs", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(20), { maxLength: 80, size: "max" }), async (keys) => {
        const rows = rowsWith(keys);
        const sorter = new RowSorter(undefined, tiny);
        for (const row of rows) await sorter.add([row]);
        const sorted = await collect(sorter.sorted()).finally(() => sorter.close());
        assert.deepEqual(
          sorted,
          rows.toSorted((a, b) => Buffer.compare(a.position, b.position)),
        );
      }),
      { seed: 1, numRuns: 20, examples: [[[]]] },
    );
  });

  it("names TMPDIR if it cannot write, but needs no space for the sorted start of a file", async () => {
    const { env } = process;
    const before = env.TMPDIR;
    env.TMPDIR = "/dev/null/missing";
    try {
      const rows = rowsWith([1, 2, 2, 3, 4, 5, 6, 2, 7, 0]);
      await assert.rejects(new RowSorter(undefined, tiny).add(rows), /set TMPDIR/);
      const order = new WriteOrder(new RowSorter(undefined, tiny));
      await order.add(rows.slice(0, 7));
      assert.equal(order.fingerprint, undefined);
      await order.add(rows.slice(7));
      assert.notEqual(order.fingerprint, undefined);
      async function* file(): AsyncGenerator<readonly CheckedRow[]> {
        for (const row of rows) yield [row];
      }
      assert.deepEqual(
        (await collect(order.rows(file()))).map(({ number }) => number),
        [1, 2, 3, 4, 5, 6, 7, 10, 8, 9],
      );
    } finally {
      if (before === undefined) delete env.TMPDIR;
      else env.TMPDIR = before;
    }
  });
});
