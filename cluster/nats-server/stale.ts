// Stops a nats-server left behind by an earlier run on the same data folder.
// - Pids are reused, so a process is stopped only if its command line names this folder's configuration file.

import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { until } from "./until.js";

const run = promisify(execFile);

/** Returns true if a leftover server was found and stopped. */
export async function stopStaleServer(pidFile: string, configFile: string): Promise<Result<boolean>> {
  const pid = Number.parseInt(await readFile(pidFile, "utf8").catch(() => ""), 10);
  if (!Number.isSafeInteger(pid) || pid <= 1) return ok(false);
  const runs = async (): Promise<boolean> => (await commandLine(pid)).includes(configFile);
  if (!(await runs())) return ok(false);
  const gone = async (): Promise<boolean> => !(await runs());
  signal(pid, "SIGTERM");
  if (await until(gone, 5_000)) return ok(true);
  signal(pid, "SIGKILL");
  if (await until(gone, 5_000)) return ok(true);
  return fail("ENGINE", `a previous nats-server of this data folder (pid ${pid}) did not exit: stop it manually`, {
    pid,
  });
}

async function commandLine(pid: number): Promise<string> {
  const fromProc = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => undefined);
  if (fromProc !== undefined) return fromProc;
  if (process.platform === "linux") return "";
  return run("ps", ["-o", "command=", "-p", String(pid)]).then(
    ({ stdout }) => stdout,
    () => "",
  );
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    // The process has already exited.
  }
}
