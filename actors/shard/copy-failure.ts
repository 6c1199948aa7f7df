// Reports why a copy to this replica failed. The leader quotes the reason if the copy stalls.

import { type Effects, none } from "../../src/base/kernel/effect.js";
import type { ShardState } from "./state.js";
import { publishStatus } from "./status.js";
import { shardTuning } from "./tuning.js";

const { warnEveryMs } = shardTuning.copies;
const maxProblemLength = 1024;

/** Logs a warning only if failures continue, because single ones are normal during failovers and splits. */
export function copyFailed(state: ShardState, why: string): Effects {
  const { replication, stepAtMs, config } = state;
  const warnAtMs = replication.copyFailure?.warnAtMs ?? stepAtMs + warnEveryMs;
  const isDue = stepAtMs >= warnAtMs;
  replication.copyFailure = {
    why: why.slice(0, maxProblemLength),
    warnAtMs: isDue ? stepAtMs + warnEveryMs : warnAtMs,
  };
  publishStatus(state);
  const fields = { table: config.table.name, fragment: config.fragment, why };
  return isDue ? [{ kind: "log", level: "warn", event: "copyFailing", fields }] : none;
}
