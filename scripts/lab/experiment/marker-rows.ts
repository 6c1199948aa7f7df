// Rows that the load never touches. They give moves something to copy, and show whether a write was lost.

import { type Client, FaultError } from "../../../cluster/client/index.js";
import { document, rows, tableName } from "../capacity/testbed.js";
import { keyOf } from "../load/keys.js";

const rowsPerBatch = 100;
const deadlineMs = 30_000;
/** A prime, which spreads consecutive rows over the fragments. */
const stride = 1009;

export class MarkerRows {
  private readonly acknowledged: string[] = [];
  private count = 0;

  constructor(private readonly client: Client) {}

  async preload(count: number): Promise<void> {
    for (let left = count; left > 0; left -= rowsPerBatch) {
      // A batch stays within one fragment.
      const first = this.nextKey();
      const keys = Array.from({ length: Math.min(rowsPerBatch, left) }, (_, at) => `${first}/${at}`);
      const puts = keys.map((key) => ({ op: "put" as const, key, doc: document }));
      await this.client.table(tableName).batch(puts, { deadlineMs });
      this.acknowledged.push(...keys);
    }
  }

  /** Writes one more row. A write that fails is not expected later. */
  async add(): Promise<void> {
    const key = this.nextKey();
    try {
      await this.client.table(tableName).put(key, document);
      this.acknowledged.push(key);
    } catch (error) {
      if (!(error instanceof FaultError)) throw error;
    }
  }

  /** The number of acknowledged rows that are missing or changed. */
  async countLost(): Promise<number> {
    const missing = new Set(this.acknowledged);
    for await (const { key, doc } of this.client.table(tableName).scan({ deadlineMs }))
      if (doc.value === document.value) missing.delete(String(key));
    return missing.size;
  }

  private nextKey(): string {
    return `${keyOf((this.count * stride) % rows)}/${this.count++}`;
  }
}
