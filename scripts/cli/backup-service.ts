// Implements the start option `--backup`: keeps `foreshard backup --continuous --standby` running beside the cluster.
// - It is a process of its own, so it can neither stall nor crash the hosts.
// - It ends when its IPC channel closes, and therefore never outlives this process.

import { type ChildProcess, fork } from "node:child_process";
import { createInterface } from "node:readline";
import { keyError, keyVariable } from "../../cluster/backup/storage/encryption.js";
import { isBucketUrl, isInBucket } from "../../cluster/backup/storage/location.js";
import { pause } from "../../cluster/bulk/retry.js";
import type { StartOptions } from "../../cluster/supervisor/options.js";
import { localPathError } from "../../src/base/text/local-path.js";

type Options = Pick<StartOptions, "backup" | "backupRetention">;

const restartMs = { first: 1000, max: 60_000 };
/** A stopping backup waits up to ten seconds for the last writes. */
const stopTimeoutMs = 15_000;

/** The mistakes that can be seen without the storage, whose outage must not keep the cluster from starting. */
export function backupOptionError({ backup, backupRetention }: Options): string | undefined {
  if (backup === undefined)
    return backupRetention === undefined ? undefined : "backupRetention needs a backup: add --backup LOCATION";
  if (isInBucket(backup) && !isBucketUrl(backup)) return `backup must be a folder or s3://BUCKET/PREFIX, not ${backup}`;
  return (
    (isInBucket(backup) ? undefined : localPathError("--backup", backup)) ?? keyError(process.env[keyVariable], backup)
  );
}

/** Returns a function that stops the backup once it has the writes so far. The cluster must still be running then. */
export function startBackup(options: Options, dataDir: string, notice: (text: string) => void): () => Promise<void> {
  const { backup, backupRetention } = options;
  if (backup === undefined) return async () => undefined;
  const args = ["backup", "--continuous", "--standby", `--out=${backup}`, `--data-dir=${dataDir}`];
  if (backupRetention !== undefined) args.push(`--retention=${backupRetention}ms`);
  const stop = new AbortController();
  const running = keepRunning(args, stop.signal, (line) => notice(`backup: ${line}`));
  return () => {
    stop.abort();
    return running;
  };
}

async function keepRunning(args: readonly string[], signal: AbortSignal, say: (line: string) => void): Promise<void> {
  let delayMs = 0;
  do {
    const startedMs = performance.now();
    const child = fork(new URL("../foreshard.js", import.meta.url), args, { silent: true, execArgv: [] });
    // The notices have a time of their own.
    for (const input of [child.stdout, child.stderr])
      if (input !== null) createInterface({ input }).on("line", (line) => say(line.replace(/^[\d-]+T\S+Z /, "")));
    const end = await endOf(child, signal);
    const wasSteady = performance.now() > startedMs + restartMs.max;
    delayMs = wasSteady ? restartMs.first : Math.min(restartMs.max, Math.max(restartMs.first, 2 * delayMs));
    if (!signal.aborted) say(`the process has ended (${end}), and starts again in ${delayMs / 1000} s`);
  } while (await pause(delayMs, signal));
}

async function endOf(child: ChildProcess, signal: AbortSignal): Promise<string> {
  let timer: NodeJS.Timeout | undefined;
  const stop = (): void => {
    if (child.connected) child.disconnect();
    timer = setTimeout(() => child.kill("SIGKILL"), stopTimeoutMs);
  };
  signal.addEventListener("abort", stop);
  const end = await new Promise<string>((resolve) => {
    child.once("exit", (code, killer) => resolve(killer ?? `exit code ${code}`));
    child.on("error", ({ message }) => resolve(message));
  });
  signal.removeEventListener("abort", stop);
  clearTimeout(timer);
  return end;
}
