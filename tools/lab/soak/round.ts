// One round of a soak run: the combined workload with all features, under faults, while a node is added and drained.
// The round checks its own history and then removes its tables, so that neither the checker nor the data grows.

import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { serialize } from "node:v8";
import * as z from "zod";
import { until } from "../../../cluster/nats-server/until.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { type NodesAnswer, readNodes } from "../live/locations.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { summarize, unexpectedErrors } from "../load/statistics.js";
import { mixed } from "../load/workloads.js";
import type { Environment } from "../workload/environment.js";
import { allFeatures } from "../workload/features.js";
import { liveEnvironment } from "../workload/live.js";
import { type CheckResult, passed } from "../workload/verdict.js";
import { CombinedWorkload } from "../workload/workload.js";
import { type Fault, injectFaults, stuckMs } from "./faults.js";
import { reset } from "./reset.js";
import { permanentNodes, steady, type Testbed } from "./testbed.js";

export interface RoundResult {
  readonly verdicts: readonly CheckResult[];
  readonly faults: readonly Fault[];
}

/** Time from the last recovery until every valid request must succeed. */
const recoveryMs = 15_000;

export async function runRound(cleanup: Cleanup, testbed: Testbed, seed: number, loadMs: number): Promise<RoundResult> {
  const { steadyClient } = testbed;
  const pace = { rate: steady.perSecond };
  const [seconds, result] = await steadyClient.during(mixed, pace, () => runCombined(cleanup, testbed, seed, loadMs));
  const summary = summarize(seconds);
  const wrong = unexpectedErrors(summary);
  const { lost, unread } = await steadyClient.readBack();
  const violations =
    lost + unread + wrong === 0 ? [] : [`${lost} rows lost, ${unread} unreadable, ${wrong} unexpected replies`];
  const verdict = { checker: "steady table", unit: "requests", judged: summary.succeeded, needed: 1, violations };
  return { ...result, verdicts: [...result.verdicts, verdict] };
}

async function runCombined(cleanup: Cleanup, testbed: Testbed, seed: number, loadMs: number): Promise<RoundResult> {
  const { login, ready } = testbed.cluster;
  const live = await liveEnvironment(cleanup, { login, ready, folder: await temporaryFolder(cleanup) }, false);
  const tenants = new Set<string>();
  const connectTenant: Environment["connectTenant"] = (tenant, ttlMs) => {
    tenants.add(tenant);
    return live.connectTenant(tenant, ttlMs);
  };
  const trace: string[] = [];
  const log: Environment["log"] = (line) => void trace.push(line());
  const workload = await CombinedWorkload.open({ ...live, connectTenant, log, permanentNodes }, seed, allFeatures);
  workload.start();
  const faults = await disturb(testbed, seed, loadMs);
  await workload.finish(recoveryMs);
  await awaitScaleIn(testbed);
  await reset(testbed.db, tenants);
  const { verdicts } = workload.report();
  if (!verdicts.every(passed)) await saveTrace(seed, trace, workload);
  return { verdicts, faults };
}

/** A failure on real processes may not reproduce, so its requests are kept, as text and for the checker. */
async function saveTrace(seed: number, trace: readonly string[], workload: CombinedWorkload): Promise<void> {
  const file = join(await mkdtemp(join(tmpdir(), "foreshard-soak-")), `seed-${seed}.log`);
  await writeFile(file, trace.join("\n"));
  await writeFile(`${file}.v8`, serialize(workload.histories()));
  printProgress(`the requests of the failed round are in ${file}, and serialized for findDeadEnd in ${file}.v8`);
}

/** Scales out in the first half of `loadMs` and in during the second, with faults throughout. */
async function disturb(testbed: Testbed, seed: number, loadMs: number): Promise<readonly Fault[]> {
  let isScaling = true;
  const scale = async (): Promise<void> => {
    try {
      await Promise.all([scaleOut(testbed), sleep(loadMs / 2)]);
      await Promise.all([startScaleIn(testbed), sleep(loadMs / 2)]);
    } finally {
      isScaling = false;
    }
  };
  const [faults] = await Promise.all([
    injectFaults(testbed, seededRandom(seed).fork("faults"), () => isScaling),
    scale(),
  ]);
  return faults;
}

type Nodes = NodesAnswer["nodes"];

/**
 * Makes the autoscaler start a node, and later drain and stop it, by changing the bounds of its policy. Resolves once
 * an additional node holds replicas.
 */
async function scaleOut(testbed: Testbed): Promise<void> {
  await setNodeCount(testbed, permanentNodes.length + 1);
  await awaitNodes(testbed, "no node was added", (added) => added.some(({ replicas }) => replicas > 0));
}

function startScaleIn(testbed: Testbed): Promise<void> {
  return setNodeCount(testbed, permanentNodes.length);
}

function awaitScaleIn(testbed: Testbed): Promise<void> {
  return awaitNodes(testbed, "an added node was not removed", (added) => added.length === 0);
}

async function setNodeCount({ queryClient }: Testbed, count: number): Promise<void> {
  const scaling = { minNodes: count, maxNodes: count, keep: permanentNodes.join() };
  await queryClient.cluster("setPolicy", { policy: { scaling } }, z.unknown(), stuckMs);
}

async function awaitNodes({ queryClient }: Testbed, failure: string, holds: (added: Nodes) => boolean): Promise<void> {
  let nodes: Nodes = [];
  const isReached = async (): Promise<boolean> => {
    nodes = (await readNodes(queryClient, stuckMs)).nodes;
    return nodes.length > 0 && holds(nodes.filter(({ id }) => !permanentNodes.includes(id)));
  };
  if (!(await until(isReached, stuckMs, 1000))) throw new Error(`${failure}: ${JSON.stringify(nodes)}`);
}
