// Rows that are written once during a run, and show afterwards whether a write was lost.

import { FaultError, type Table } from "../../../cluster/client/index.js";
import { forEachOf } from "../live/loops.js";

const readers = 8;
const deadlineMs = 30_000;

export class MarkerRows {
  private readonly acknowledged: string[] = [];

  constructor(private readonly table: Table) {}

  /** A write that fails is not expected later. */
  async add(): Promise<void> {
    const key = crypto.randomUUID();
    try {
      await this.table.put(key, { marker: key });
      this.acknowledged.push(key);
    } catch (error) {
      if (!(error instanceof FaultError)) throw error;
    }
  }

  /** The number of acknowledged rows that are missing or changed. */
  async countLost(): Promise<number> {
    if (this.acknowledged.length === 0) throw new Error("no write was acknowledged during the run");
    let lost = 0;
    await forEachOf(this.acknowledged.length, readers, async (at) => {
      const key = this.acknowledged[at] ?? "";
      if ((await this.table.get(key, { deadlineMs }))?.doc.marker !== key) lost++;
    });
    return lost;
  }
}
