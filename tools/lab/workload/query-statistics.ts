// Checks that the query statistics list a search, whatever has happened to its fragments, and never show its value.

import { until } from "../../../cluster/nats-server/until.js";
import type { Run } from "./run.js";

const value = "a value that must not be recorded";
const shape = "scan where unindexed = ?";
const timeoutMs = 30_000;

/** The search is repeated, because a node that stops takes its statistics along. */
export async function checkQueryStatistics(run: Run): Promise<void> {
  for (const { name: table } of run.tables.slice(0, 1)) {
    let listed = "";
    const isListed = async (): Promise<boolean> => {
      await run.retry(() => run.db.table(table).page({ filter: { unindexed: value } }));
      const { queries } = await run.retry(() => run.db.cluster.queries({ table }));
      listed = JSON.stringify(queries);
      return queries.some((query) => query.shape === shape && query.calls > 0 && query.rowsReturned === 0);
    };
    const holds = (await until(isListed, timeoutMs, 500)) && !listed.includes(value);
    run.expect("statistics", holds, () => `expected "${shape}" without its value: ${listed}`);
  }
}
