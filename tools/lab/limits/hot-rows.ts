// Increments counters in waves of concurrent requests, which fills replies, log records and the request window.
// Every reply must have its document, and a request that is repeated within the window must not be applied again.

import { randomUUID } from "node:crypto";
import { limits } from "../../../src/base/config/limits.js";
import { allEnded, times } from "./sequences.js";
import { type Context, deadline } from "./testbed.js";
import { TrackedTable } from "./tracked-table.js";
import { expectEqual, expectRows } from "./verdicts.js";

export interface HotRows {
  readonly fragments: number;
  readonly rows: number;
  readonly rowBytes: number;
  /** In total, and fewer than the request window holds. */
  readonly changes: number;
}

const increment = { n: { add: 1 } } as const;

export async function changeHotRows(context: Context, shape: HotRows): Promise<readonly TrackedTable[]> {
  const { verdicts } = context.bed;
  const table = await TrackedTable.create(context, "hot", { fragments: shape.fragments });
  const subject = `${table.name}, ${shape.changes} changes to ${shape.rows} rows of ${shape.rowBytes} bytes`;
  const rows = times(shape.rows, () => table.rowOfSize(shape.rowBytes, { n: 0 }));
  await table.putAll(rows);
  const repeat = await sendRepeatable(table);
  let isCorrect = true;
  for (let n = 1, left = shape.changes; left > 0; n++, left -= rows.length) {
    // The log does not retain all waves.
    await table.markFeed();
    const wave = rows.slice(0, left).map(({ key, doc }) => ({ key, doc: { ...doc, n } }));
    const replies = await allEnded(
      wave.map((row) => table.write([row], (target, options) => target.change(row.key, increment, options))),
    );
    // After a wrong reply, the remaining waves still have to fill the window.
    if (!isCorrect) continue;
    isCorrect = await verdicts.check("replies", subject, () => {
      expectEqual("the number of replies without a document", replies.filter(({ doc }) => doc == null).length, 0);
      expectRows(
        table.name,
        wave.map(({ key }, index) => ({ key, doc: replies[index]?.doc ?? {} })),
        wave,
      );
    });
  }
  await verdicts.check("replies", `a retry after ${subject}`, repeat);
  return [table];
}

/** Increments a new row, and returns a function that repeats the request. */
async function sendRepeatable(table: TrackedTable): Promise<() => Promise<void>> {
  const row = table.rowOfSize(100, { n: 0 });
  await table.put(row);
  const options = { ...deadline, requestId: randomUUID() };
  const send = () => table.read((target) => target.change(row.key, increment, options));
  const sentMs = performance.now();
  const first = await send();
  return async () => {
    const second = await send();
    const isInWindow = performance.now() - sentMs < limits.requestWindowMs;
    await table.put(row);
    if (isInWindow) expectEqual("[counter, version]", [second.doc?.n, second.version], [1, first.version]);
  };
}
