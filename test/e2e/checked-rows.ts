// Test support: rows whose contents follow from their keys, so that any reader can tell a wrong one.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { NatsError } from "nats";
import { type Client, FaultError } from "../../cluster/client/index.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { hangMs } from "../hang.js";

export class CheckedRows {
  readonly acknowledged: string[] = [];
  readonly wrong: string[] = [];
  private readonly sizes = new Map<string, number>();
  private readonly loops: Promise<void>[] = [];
  private isStopping = false;

  docOf(key: string): Fields {
    const text = createHash("sha256").update(key).digest("hex");
    return { key, text: "".padEnd(this.sizes.get(key) ?? 0, text) };
  }

  /** Writes a new row. `put` must reject unless the write was acknowledged. */
  async write(sizeBytes: number, put: (key: string, doc: Fields) => Promise<unknown>): Promise<string> {
    const key = `acme/${this.sizes.size}`;
    this.sizes.set(key, sizeBytes);
    await put(key, this.docOf(key));
    this.acknowledged.push(key);
    return key;
  }

  check(source: string, key: unknown, doc: unknown): void {
    if (!this.sizes.has(String(key)) || !isDeepStrictEqual(doc, this.docOf(String(key))))
      this.wrong.push(`${source} of ${key}: ${JSON.stringify(doc)?.slice(0, 200)}`);
  }

  /** Repeats `step` until `stop`. It may fail, but only with errors that allow a retry. */
  repeat(step: () => Promise<unknown>): void {
    const onError = (error: unknown): void => {
      const isTemporary = error instanceof FaultError ? error.retry !== "no" : error instanceof NatsError;
      if (!isTemporary) this.wrong.push(String(error));
    };
    const loop = async (): Promise<void> => {
      while (!this.isStopping && this.wrong.length === 0)
        await step()
          .catch(onError)
          .then(() => new Promise(setImmediate));
    };
    this.loops.push(loop());
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await Promise.all(this.loops.splice(0));
    this.isStopping = false;
  }

  /** Every stored row is intact, none that was acknowledged is missing, and no reader has seen a wrong one. */
  async assertStored(db: Client, table: string): Promise<void> {
    const missing = new Set(this.acknowledged);
    assert.ok(missing.size > 0);
    for await (const { key, doc } of db.table(table).scan({ deadlineMs: hangMs })) {
      this.check("final scan", key, doc);
      missing.delete(String(key));
    }
    assert.deepEqual({ wrong: this.wrong, missing: [...missing] }, { wrong: [], missing: [] });
  }
}
