// Runs a continuous backup as one of several processes that share a location. One writes, and the others wait for it to
// stop. Nobody watches such a process, so a failure to begin is also reported to the cluster, for `doctor`.

import { hostname } from "node:os";
import { pause } from "../../bulk/retry.js";
import type { Client } from "../../client/index.js";
import { isOtherWriter } from "../faults.js";
import type { Coverage } from "./coverage.js";
import { maxNameLength } from "./folder.js";
import { type ContinuousOptions, runContinuousBackup } from "./run.js";

const retryMs = 2000;

/** Returns undefined if the signal is aborted while another process writes. */
export async function runWithStandby(client: Client, options: ContinuousOptions): Promise<Coverage | undefined> {
  const { folder, signal } = options;
  // Not the location: the report must not replace the writer's, and must be removed once a wrong location is corrected.
  const name = `the backup on ${hostname()}`.slice(0, maxNameLength);
  let state: "starting" | "waiting" | "writing" = "starting";
  const enter = (next: typeof state): void => {
    if (state === "starting") void client.admin.reportBackup({ name, remove: true }).catch(() => undefined);
    if (state !== next && next === "waiting") options.onWarning?.(`standing by: another process writes to ${folder}`);
    state = next;
  };
  const callbacks = { onOtherWriter: () => enter("waiting"), onOpened: () => enter("writing") };
  const isWriting = (): boolean => state === "writing";
  do {
    try {
      return await runContinuousBackup(client, { ...options, ...callbacks });
    } catch (error) {
      if (signal.aborted && error === signal.reason) break;
      if (isOtherWriter(error)) {
        enter("waiting");
        continue;
      }
      const [problem, timeMs] = [`it cannot start in ${folder}: ${Object(error).message}`, Date.now()];
      if (!isWriting())
        await client.admin
          .reportBackup({ name, oldestMs: timeMs, coveredUntilMs: timeMs, gaps: [], problem })
          .catch(() => {});
      throw error;
    }
  } while (await pause(retryMs, signal));
  return undefined;
}
