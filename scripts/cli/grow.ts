// Implements `foreshard grow`, which announces the pause, starts the growth and follows it.

import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import {
  type Client,
  FaultError,
  type GrowOptions,
  type GrowthPlan,
  type GrowthState,
} from "../../cluster/client/index.js";
import { folderKeyOf } from "../../cluster/supervisor/growth/join-file.js";
import { limits } from "../../src/base/config/limits.js";
import { fault } from "../../src/base/kernel/fault.js";
import { UsageError } from "./failure.js";
import { commandOf } from "./operation-command.js";
import { note, write, writeJson } from "./output.js";
import { acting, type CommonOptions, positive, withClient, withCommon } from "./session.js";

const pollIntervalMs = 500;
/** Every poll fails during the pause. */
const maxSilenceMs = 300_000;

interface Flags extends CommonOptions {
  readonly natsServers?: string;
  readonly machines?: string;
  readonly routePort?: number;
  readonly dryRun?: boolean;
  readonly cancel?: boolean;
  readonly watch?: boolean;
  readonly wait: boolean;
}

export function addGrowCommand(program: Command): void {
  withCommon(commandOf(program, "grow"))
    .option("--nats-servers <3>", "replicate the log over three NATS servers on this machine")
    .option("--machines <list>", "name=address of 3, 5, 7 or 9 machines, comma-separated, this one first")
    .option(
      "--route-port <port>",
      "port for traffic between the machines' NATS servers (default: 6222)",
      positive("--route-port"),
    )
    .option("--dry-run", "only check the preconditions and estimate the pause")
    .option("--no-wait", "start the growth and return immediately")
    .option("--watch", "only follow the current growth")
    .option("--cancel", "abandon a growth that is waiting for its servers")
    .action(acting(grow));
}

async function grow(flags: Flags): Promise<void> {
  const { natsServers, machines, cancel, watch, dryRun, wait, json } = flags;
  if ([natsServers, machines, cancel, watch].filter((given) => given !== undefined).length !== 1)
    throw new UsageError("pass one of --nats-servers 3, --machines LIST, --watch and --cancel");
  if (natsServers !== undefined && natsServers !== "3") throw new UsageError("--nats-servers must be 3");
  if (dryRun && (cancel || watch)) throw new UsageError("--dry-run applies to --nats-servers and --machines");
  await withClient(flags, async (client) => {
    if (cancel) {
      await client.admin.cancelGrowth();
      return json ? writeJson({ cancelled: true }) : write("cancelled; stop the machines that have joined\n");
    }
    const request = watch ? undefined : await requestOf(flags);
    const plan = request && (await client.admin.grow({ ...request, dryRun: true }));
    if (plan !== undefined) announce(plan);
    if (request !== undefined && !dryRun) await client.admin.grow(request);
    if (plan?.joinFile !== undefined && !dryRun)
      note(
        `copy ${plan.joinFile} to each other machine, and run there: foreshard-start --join join.json --machine NAME`,
      );
    const state = dryRun || !wait ? undefined : await follow(client);
    if (state?.phase === "failed")
      throw new FaultError(fault("NOT_POSSIBLE", `the growth failed, and nothing was changed: ${state.detail}`));
    if (state?.phase === "none" && plan?.isNeeded)
      throw new FaultError(fault("NOT_POSSIBLE", "the growth was cancelled"));
    if (json) await writeJson({ ...plan, ...state });
    else if (state !== undefined) await write(`${summaryOf(state)}\n`);
  });
}

async function requestOf({ machines, routePort, dataDir = "data" }: Flags): Promise<GrowOptions> {
  if (machines === undefined) return { natsServers: 3 };
  const folderKey = await folderKeyOf(dataDir);
  return { machines, ...(routePort && { routePort }), ...(folderKey && { folderKey }) };
}

function announce({ isNeeded, bytes, pauseMs, joinFile, warnings }: GrowthPlan): void {
  if (!isNeeded) return note("the cluster already has these servers");
  const when = joinFile === undefined ? "once the new servers have started" : "once all machines have joined";
  note(
    `${when}, requests will pause for about ${Math.ceil(pauseMs / 1000)} s while ${Math.ceil(bytes / 2 ** 20)} MiB of streams are copied`,
  );
  note(
    `calls that reach their deadline meanwhile fail (default: ${limits.defaultDeadlineMs / 1000} s); a busy machine pauses for longer, so give applications a deadlineMs of ${limits.deadlineMs}`,
  );
  if (joinFile !== undefined) note("NATS will then listen on all network interfaces of this machine");
  for (const warning of warnings) note(warning);
}

function summaryOf({ phase, pausedMs }: GrowthState): string {
  if (phase === "none") return "the cluster has the servers of its first start";
  return `the cluster has grown${pausedMs === undefined ? "" : `; requests paused for ${(pausedMs / 1000).toFixed(1)} s`}`;
}

async function follow(client: Client): Promise<GrowthState> {
  let [shown, heardMs] = ["", performance.now()];
  for (; ; await pause(pollIntervalMs)) {
    const state = await client.cluster.growthState().catch((error: unknown) => {
      if (error instanceof FaultError && error.retry !== "no" && performance.now() < heardMs + maxSilenceMs)
        return undefined;
      throw error;
    });
    if (state === undefined) continue;
    if (state.phase !== "preparing" && state.phase !== "spreading") return state;
    if (state.detail !== shown) note(`${state.phase}: ${state.detail}`);
    [shown, heardMs] = [state.detail, performance.now()];
  }
}
