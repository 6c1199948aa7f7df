// Implements `foreshard backup --continuous` and `--forget`.

import { hostname } from "node:os";
import { resolve } from "node:path";
import { readCatalog } from "../../cluster/backup/continuous/catalog.js";
import { type Coverage, timeText } from "../../cluster/backup/continuous/coverage.js";
import { type ContinuousOptions, runContinuousBackup } from "../../cluster/backup/continuous/run.js";
import { runWithStandby } from "../../cluster/backup/continuous/standby.js";
import { FaultError } from "../../cluster/client/index.js";
import { fault } from "../../src/base/kernel/fault.js";
import { readDuration } from "../../src/base/text/duration.js";
import { isRestorable } from "../../src/control/ledger/backup-reports.js";
import { UsageError } from "./failure.js";
import { note, write, writeJson } from "./output.js";
import { type CommonOptions, withClient } from "./session.js";
import { visible } from "./terminal.js";

const minRetentionMs = 1000;

export function retention(text: string): number {
  const ms = Math.round(readDuration(text));
  if (Number.isSafeInteger(ms) && ms >= minRetentionMs) return ms;
  throw new UsageError(`--retention must be a duration of at least 1s, such as 7d or 12h, not ${JSON.stringify(text)}`);
}

/** Prints one line when all tables can first be restored, and one when the backup is stopped. */
export async function backUpContinuously(
  flags: CommonOptions & { readonly standby?: boolean },
  options: Omit<ContinuousOptions, "signal">,
) {
  const stop = new AbortController();
  const interrupt = (): void => stop.abort();
  let isAnnounced = false;
  const onCovered = (coverage: Coverage): void => {
    if (!isAnnounced) void announce(flags, "running", options.folder, coverage);
    isAnnounced = true;
  };
  const onWarning = (text: string): void => note(`${timeText(Date.now())} ${visible(text)}`);
  const run = flags.standby === true ? runWithStandby : runContinuousBackup;
  // A cluster that runs its own backup closes the IPC channel to stop it.
  const events = ["SIGINT", "SIGTERM", ...(flags.standby === true ? ["disconnect"] : [])];
  if (flags.standby === true && process.connected === false) return;
  for (const event of events) process.once(event, interrupt);
  try {
    const coverage = await withClient({ ...flags, isBackup: true }, (client) =>
      run(client, { ...options, signal: stop.signal, onCovered, onWarning }),
    );
    if (coverage !== undefined) await announce(flags, "stopped", options.folder, coverage);
  } catch (error) {
    if (!stop.signal.aborted || error !== stop.signal.reason) throw error;
  } finally {
    for (const event of events) process.removeListener(event, interrupt);
  }
}

function announce({ json }: CommonOptions, state: string, folder: string, coverage: Coverage): Promise<void> {
  if (json === true) return writeJson({ state, folder, ...coverage });
  const { oldestMs, coveredUntilMs, gaps } = coverage;
  if (state === "stopped" && !isRestorable(coverage))
    return write(`stopped before all tables were copied; the same command resumes the backup\n`);
  const until = state === "running" ? "on" : `to ${timeText(coveredUntilMs)}`;
  const except = gaps.length === 0 ? "" : ", except in the gaps that foreshard doctor lists";
  return write(`${state}: ${folder} can restore any time from ${timeText(oldestMs)} ${until}${except}\n`);
}

/** `given` is the name that `doctor` shows, or the backup's folder. */
export async function forgetBackup(flags: CommonOptions, given: string): Promise<void> {
  const ofFolder = (await readCatalog(given).catch(() => undefined))?.name;
  const name = await withClient(flags, async ({ admin, cluster }) => {
    const names = (await cluster.backups()).map((backup) => backup.name);
    const found = [given, ofFolder, `${hostname()}:${resolve(given)}`].find((one) => names.includes(one ?? ""));
    if (found === undefined)
      throw new FaultError(fault("NOT_FOUND", `no backup is named ${given}; there are: ${names.join(", ") || "none"}`));
    await admin.reportBackup({ name: found, remove: true });
    return found;
  });
  if (flags.json === true) return writeJson({ forgotten: name });
  await write(`${visible(name)} is no longer monitored, unless it runs again\n`);
}
