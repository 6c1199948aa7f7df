// Updates and deletes uniformly chosen rows of the large table, and checks later that exactly those changes are there.

import type { Table } from "../../../cluster/client/index.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { forEachOf } from "../live/loops.js";
import { orderKeyOf, orderOf } from "../load/orders.js";

const deletedShare = 0.25;
const callers = 64;
const rowsPerRead = 100;
const deadlineMs = 60_000;

export class Changes {
  /** The revision of each changed row; undefined if it is deleted. */
  private readonly expected = new Map<number, number | undefined>();
  private readonly random = seededRandom(1);
  private revision = 0;

  /** Only the rows from `first` up to `end` change. */
  constructor(
    private readonly table: Table,
    private readonly first: number,
    private readonly end: number,
  ) {}

  /** Throws if a request fails. */
  async apply(count: number): Promise<void> {
    const { table, random, first, end } = this;
    const chosen = new Set<number>();
    while (chosen.size < count) chosen.add(first + random.below(end - first));
    const [rows, revision] = [[...chosen], ++this.revision];
    await forEachOf(count, callers, (at) => {
      const row = rows[at] ?? first;
      const isDeleted = random.next() < deletedShare;
      this.expected.set(row, isDeleted ? undefined : revision);
      if (isDeleted) return table.delete(orderKeyOf(row), { deadlineMs });
      const doc = { ...orderOf(row, revision), customerId: `c-${revision}-${row}` };
      return table.put(orderKeyOf(row), doc, { deadlineMs });
    });
  }

  async check(): Promise<{ readonly rows: number; readonly wrong: number }> {
    const all = [...this.expected];
    let wrong = 0;
    for (let at = 0; at < all.length; at += rowsPerRead) {
      const part = all.slice(at, at + rowsPerRead);
      const found = await this.table.getMany(
        part.map(([row]) => orderKeyOf(row)),
        { deadlineMs },
      );
      wrong += part.filter(([, revision], index) => found[index]?.doc.revision !== revision).length;
    }
    return { rows: all.length, wrong };
  }
}
