// Tests that export reads all pages in order despite transient errors.

import assert from "node:assert/strict";
import { readPages } from "../../../cluster/bulk/row-reader.js";
import { FaultError, type Page, type PageOptions, type Row } from "../../../cluster/client/index.js";
import { type FaultCode, fault } from "../../../src/base/kernel/fault.js";

const row = (n: number): Row<object> => ({ key: n, version: 1, doc: {} });

/** Three pages of one row; `faults` are the answers before each of them. */
function table(faults: readonly FaultCode[]): { page(options?: PageOptions): Promise<Page<object>> } {
  const waiting = [...faults];
  return {
    page: async ({ cursor } = {}) => {
      const code = waiting.shift();
      if (code !== undefined) throw new FaultError(fault(code, code));
      const at = Number(cursor ?? 0);
      return { rows: [row(at)], cursor: at === 2 ? null : String(at + 1) };
    },
  };
}

async function keys(faults: readonly FaultCode[], timeoutMs: number): Promise<unknown[]> {
  const found: unknown[] = [];
  for await (const rows of readPages(table(faults), {}, timeoutMs)) found.push(...rows.map(({ key }) => key));
  return found;
}

describe("export: the row reader", () => {
  it("retries when the cluster is overloaded", async () => {
    assert.deepEqual(await keys([], 0), [0, 1, 2]);
    assert.deepEqual(await keys(["OVERLOADED", "OVERLOADED"], 0), [0, 1, 2]);
    assert.deepEqual(await keys(["DEADLINE_EXCEEDED"], 60_000), [0, 1, 2]);
  });

  it("stops on a persistent or non-retryable error", async () => {
    await assert.rejects(keys(["UNAVAILABLE"], 0), /UNAVAILABLE/);
    await assert.rejects(keys(["FORBIDDEN"], 60_000), /FORBIDDEN/);
  });
});
