// Implements `foreshard restart --rolling`, which starts a rolling restart and shows its progress.

import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { type Client, FaultError, type RestartState } from "../../cluster/client/index.js";
import { fault } from "../../src/base/kernel/fault.js";
import { UsageError } from "./failure.js";
import { note, write, writeJson } from "./output.js";
import { acting, type CommonOptions, withClient, withCommon } from "./session.js";

const pollIntervalMs = 300;
const longWaitMs = 5_000;

export function addRestartCommand(program: Command): void {
  withCommon(program.command("restart"))
    .description("restart the hosts of all machines one at a time, and the managed nats-servers if there are three")
    .option("--rolling", "restart one at a time (required)")
    .option("--watch", "only show the current or most recent restart")
    .option("--no-wait", "start the restart and return immediately")
    .action(acting(restart));
}

interface RestartOptions extends CommonOptions {
  readonly rolling?: boolean;
  readonly watch?: boolean;
  readonly wait: boolean;
}

async function restart({ rolling, watch, wait, ...session }: RestartOptions): Promise<void> {
  if (rolling !== true && watch !== true) throw new UsageError("pass --rolling to restart all processes one at a time");
  const state = await withClient(session, async (client) => {
    const print = once(session.json === true);
    if (watch !== true)
      await client.admin.rollingRestart((missing) =>
        print(`not started: waiting for the cluster to be healthy (${missing})`),
      );
    return wait ? follow(client, session.json === true) : client.cluster.restartState();
  });
  if (session.json === true) await writeJson(state);
  else if (!state.running) await write(`restarted: ${state.done.join(" ")}\n`);
  if (state.failed !== null) throw new FaultError(fault("UNAVAILABLE", `the rolling restart failed: ${state.failed}`));
}

/** Returns a printer that suppresses consecutive duplicate lines. */
function once(quiet: boolean): (line: string) => void {
  let last = "";
  return (line) => {
    if (!quiet && line !== last) note(line);
    last = line;
  };
}

async function follow(client: Client, quiet: boolean): Promise<RestartState> {
  const print = once(quiet);
  const waits = once(quiet);
  let waitsSinceMs = performance.now();
  let step: string | null | undefined;
  for (;;) {
    const state = await client.cluster.restartState().catch((error: unknown) => {
      // A reply may be lost while a router restarts.
      if (error instanceof FaultError && error.retry !== "no") return undefined;
      throw error;
    });
    if (state?.running === false) return state;
    if (state?.now != null) print(`${state.now} … (${state.done.length} done, ${state.left.length} remaining)`);
    // A short wait after each restart is normal and is not reported.
    if (state?.waitsFor == null || state.now !== step) waitsSinceMs = performance.now();
    else if (performance.now() - waitsSinceMs > longWaitMs) waits(`${state.now}: waiting (${state.waitsFor})`);
    step = state?.now;
    await pause(pollIntervalMs);
  }
}
