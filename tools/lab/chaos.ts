#!/usr/bin/env node

// Runs a seeded workload and seeded faults against a cluster of real processes, and checks every reply. Exits with 0
// only if no acknowledged write is lost, all checks pass, and every requested fault was injected and recovered from.

import { writeFile } from "node:fs/promises";
import * as z from "zod";
import { seededRandom } from "../../src/base/kernel/random.js";
import { damagesLog, needsOf } from "./chaos/catalogue.js";
import type { FaultContext } from "./chaos/fault.js";
import { type InjectionResult, injectFaults } from "./chaos/injector.js";
import { type ChaosOptions, readOptions } from "./chaos/options.js";
import { floodTable, floodWriters } from "./chaos/pressure.js";
import { failureReasons, type Outcome, printJson, printOutcome } from "./chaos/report.js";
import { partNames } from "./limits/plan.js";
import { runLimitsProfile } from "./limits/profile.js";
import { type Cleanup, runTrial } from "./live/cleanup.js";
import { printProgress, secondsText } from "./live/figures.js";
import { readIncidents } from "./live/locations.js";
import { type MoveCount, Mover } from "./live/mover.js";
import { nodeLimitsOf } from "./live/node-limits.js";
import { overlapTable } from "./workload/features.js";
import { countOf } from "./workload/keys/checks.js";
import { type Fixture, openFixture, readBack } from "./workload/keys/fixture.js";
import { entryLine } from "./workload/keys/history-file.js";
import { Receipts, receiptKey } from "./workload/keys/receipts.js";
import { liveEnvironment } from "./workload/live.js";
import { type CombinedReport, CombinedWorkload } from "./workload/workload.js";

const fragmentsPerTable = 6;
const diskMiB = 480;
/** NATS reserves this much of that disk for each published table. */
const smallStreamBytes = 32 * 2 ** 20;
/** Time from the end of the last fault until every valid request must succeed. */
const recoveryMs = 8000;

async function chaos(options: ChaosOptions, cleanup: Cleanup): Promise<boolean> {
  const { nodes, natsServers, seed, clients, faults, isolation, nodeThreads } = options;
  const needs = needsOf(faults);
  const settings = {
    nodes,
    natsServers,
    ...nodeLimitsOf(options),
    isolation,
    exposesThreads: isolation === "threads",
    more: [
      ...(nodeThreads === undefined ? [] : ["--node-threads", String(nodeThreads)]),
      ...(options.features.includes("split") ? ["--fragment-size", "64KiB"] : []),
    ],
    restart: "always",
    isWired: needs.has("wires"),
    ...(needs.has("disk") ? { diskMiB } : {}),
  } as const;
  const fixture = await openFixture(cleanup, settings, { seed, clients, fragmentsPerTable });
  const impossible = unsupportedFaults(fixture, options);
  for (const [name, why] of impossible) printProgress(`SKIPPED: ${name}: ${why}`);
  const readyIn = secondsText(fixture.cluster.readyMs);
  const possible = faults
    .filter(({ name }) => !impossible.has(name))
    // While all threads are frozen, a second fault could neither find nor reach its target.
    .map((kind) => (kind.name === "pause" && isolation === "threads" ? { ...kind, joins: false } : kind));
  printProgress(
    `cluster of ${nodes} nodes and ${natsServers} nats-server(s) ready in ${readyIn}, ${possible.length} kinds of faults, seed ${seed}`,
  );
  const stage = await createFaultContext(fixture, options);
  const mover = options.moves ? new Mover(fixture.queryClient, seededRandom(seed).fork("moves")) : undefined;
  const { login, folder, ready } = fixture.cluster;
  const live = { login, folder, ready, streamBytes: needs.has("disk") ? smallStreamBytes : undefined };
  const environment = await liveEnvironment(cleanup, live, possible.some(damagesLog));
  const combined = await CombinedWorkload.open(environment, seed, options.features);
  combined.start();
  fixture.start();
  mover?.start();
  const healed =
    possible.length === 0
      ? []
      : await injectFaults(stage, possible, options.durationMs, seededRandom(seed).fork("faults"));
  await mover?.stop();
  await fixture.stop();
  for (const { beganMs, lastedMs, recoveredMs = lastedMs } of healed) {
    const startMs = performance.timeOrigin + beganMs;
    combined.recordFault({ startMs, endMs: startMs + Math.max(lastedMs, recoveredMs) });
  }
  printProgress("checking the combined workload");
  await combined.finish(recoveryMs);
  return judge(options, stage, impossible, healed, mover?.count(), combined.report());
}

function unsupportedFaults({ cluster: { disk } }: Fixture, options: ChaosOptions): ReadonlyMap<string, string> {
  const reasons = new Map<string, string>();
  for (const { name, needs } of options.faults) {
    if (needs.includes("disk") && typeof disk === "string") reasons.set(name, disk);
    if (needs.includes("processes") && options.isolation === "threads")
      reasons.set(name, "it needs --isolation processes");
  }
  return reasons;
}

/** The supervisor restarts a node that the kernel has killed, so nothing else would reveal it. */
function memoryVerdicts({ cluster }: Fixture, { nodeMemory, nodes }: ChaosOptions): Outcome["verdicts"] {
  const kills = cluster.limiter?.usage().oomKills;
  const violations = kills ? [`${kills} out-of-memory kills`] : [];
  return nodeMemory === undefined
    ? []
    : [{ checker: "memory limit", unit: "nodes", judged: nodes, needed: 1, violations }];
}

async function createFaultContext(
  fixture: Fixture,
  { durationMs, faults, isolation }: ChaosOptions,
): Promise<FaultContext> {
  const flood = new Receipts(fixture.queryClient, {
    table: floodTable,
    writers: floodWriters,
    rowsPerRequest: 1,
    thinkMs: 0,
  });
  if (faults.some(({ name }) => name === "overload")) {
    const settings = { name: floodTable, partitioning: "hash", key: receiptKey, fragments: fragmentsPerTable };
    await fixture.queryClient.cluster("createTable", { ...settings, deadlineMs: 30_000 }, z.unknown(), 60_000);
  }
  const beganMs = performance.now();
  return {
    fixture,
    isolation,
    flood,
    log(line) {
      const written = countOf(fixture.load.history, true).acknowledged + fixture.receipts.acknowledged();
      const clock = `${secondsText(performance.now() - beganMs)} of ${secondsText(durationMs)}`;
      printProgress(`${clock.padStart(19)}  ${String(written).padStart(6)} writes  ${line}`);
    },
  };
}

async function judge(
  options: ChaosOptions,
  { fixture, flood }: FaultContext,
  impossible: ReadonlyMap<string, string>,
  healed: readonly InjectionResult[],
  moves: MoveCount | undefined,
  combined: CombinedReport,
): Promise<boolean> {
  printProgress("verifying the data");
  const read = await readBack(fixture, options.durationMs / 100);
  const { history } = fixture.load;
  if (options.history !== undefined) await writeFile(options.history, `${history.map(entryLine).join("\n")}\n`);
  const outcome: Outcome = {
    ...read,
    verdicts: [...read.verdicts, ...combined.verdicts, ...memoryVerdicts(fixture, options)],
    flood: await floodCount(flood, options),
    seed: options.seed,
    history,
    asked: options.faults.map(({ name }) => name),
    impossible,
    healed,
    moves,
    incidents: await readIncidents(fixture.queryClient),
  };
  if (options.isJson) printJson(outcome);
  else printOutcome(outcome);
  printProgress(`combined workload: ${JSON.stringify(combined.outcomes)}\n${overlapTable([combined.overlaps])}`);
  const why = failureReasons(outcome);
  for (const failing of why) printProgress(`FAILED: ${failing}`);
  printProgress(
    why.length === 0
      ? `passed: nothing acknowledged was lost (seed ${options.seed})`
      : `reproduce with: npm run chaos -- ${process.argv.slice(2).join(" ")}`,
  );
  return why.length === 0;
}

function floodCount(flood: Receipts, { faults }: ChaosOptions): Promise<Outcome["flood"]> | Outcome["flood"] {
  if (faults.some(({ name }) => name === "overload")) return flood.compare();
  return { acknowledged: 0, failed: 0, unknown: 0, lost: 0, strange: 0, examples: [] };
}

const options = readOptions(process.argv, partNames);
if ("mistake" in options) {
  process.stderr.write(`CONFIG: ${options.mistake}\n`);
  process.exit(1);
}
await runTrial((cleanup) => ("parts" in options ? runLimitsProfile(options, cleanup) : chaos(options, cleanup)));
