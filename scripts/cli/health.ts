// Implements `foreshard health`, and fetches the same report for other commands.

import type { Command } from "commander";
import { type Client, FaultError, type HealthReport } from "../../cluster/client/index.js";
import {
  capacityRange,
  cpuText,
  logText,
  overloadLines,
  verdictLines,
} from "../../cluster/monitoring/messages/health.js";
import { delayedVerdict, unknownVerdict } from "../../src/control/health/verdict.js";
import { storageSentences } from "../../src/control/storage/texts.js";
import { exitCodes } from "./failure.js";
import { commandOf } from "./operation-command.js";
import { write, writeJson, writeList } from "./output.js";
import { acting, type CommonOptions, withClient, withCommon } from "./session.js";
import { visible } from "./terminal.js";

const maxReplyMs = 3_000;

export function addHealthCommand(program: Command): void {
  withCommon(commandOf(program, "health")).action(acting(health));
}

/** The verdict is `unknown` if the request fails, for example during an election or an upgrade. */
export async function fetchHealth(
  cluster: Pick<Client["cluster"], "health">,
  nowMs = (): number => performance.now(),
): Promise<HealthReport> {
  const startedMs = nowMs();
  const report = await cluster.health().catch((error: unknown): HealthReport => {
    if (!(error instanceof FaultError)) throw error;
    return { verdict: unknownVerdict(`The load could not be checked: ${error.message}`), nodes: [] };
  });
  const delayMs = nowMs() - startedMs;
  const isDelayed = delayMs > maxReplyMs && report.verdict.state !== "saturated";
  return isDelayed ? { ...report, verdict: delayedVerdict(delayMs) } : report;
}

export async function writeVerdict({ verdict }: HealthReport): Promise<void> {
  await write(`${verdictLines(verdict).map(visible).join("\n")}\n`);
}

async function health(options: CommonOptions): Promise<void> {
  const report = await withClient(options, ({ cluster }) => fetchHealth(cluster));
  if (report.nodes.length === 0) process.exitCode = exitCodes.fault;
  if (options.json === true) return writeJson(report);
  await writeVerdict(report);
  for (const line of overloadLines(report.overloads)) await write(`${visible(line)}\n`);
  await write("\n");
  await writeList(options, ["nodes", report.nodes], "no node statistics are available", {
    NODE: ({ id }) => id,
    LOAD: ({ utilization }) => `${Math.round(utilization * 100)} %`,
    "QUERIES/S": ({ qps }) => qps.toFixed(0),
    CAPACITY: ({ capacityQps }) => capacityQps.toFixed(0),
    RANGE: capacityRange,
    SOURCE: ({ source }) => source,
    "WORK/S": ({ work }) => work?.toFixed(0),
    CORES: cpuText,
    "DISK READS/S": ({ disk }) =>
      disk && [disk.readsPerSecond, disk.readLimit].flatMap((rate) => rate?.toFixed(0) ?? []).join("/"),
    CACHED: ({ disk }) => disk && `${Math.round(disk.cacheHitRate * 100)} %`,
    "QUEUE MS": ({ queueMs }) => queueMs?.toFixed(0),
    "SHED/S": ({ shedQps }) => shedQps?.toFixed(0),
    BOTTLENECK: ({ bottleneck }) => bottleneck,
  });
  if (report.storage !== undefined) await write(`\n${storageSentences(report.storage).join("\n")}\n`);
  if (report.leaseMs !== undefined) await write(`\nNode leases last ${report.leaseMs / 1000} s.\n`);
  if (report.log !== undefined) await write(`${logText(report.log)}.\n`);
}
