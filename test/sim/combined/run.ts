// One run of the combined workload in the simulator, with limits small enough to be reached often.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { LeaderConfig } from "../../../actors/leader/config.js";
import { runContinuousBackup } from "../../../cluster/backup/continuous/run.js";
import { checkRestore, restoreBackup } from "../../../cluster/backup/restore.js";
import { takeBackup } from "../../../cluster/backup/take.js";
import { Publisher } from "../../../cluster/changes/publisher.js";
import { initialMetadata } from "../../../cluster/changes/setup.js";
import { createClient } from "../../../cluster/client/client.js";
import { limits } from "../../../src/base/config/limits.js";
import { type Random, seededRandom } from "../../../src/base/kernel/random.js";
import type { Environment, FeedEntry } from "../../../tools/lab/workload/environment.js";
import { type Feature, featuresOf } from "../../../tools/lab/workload/features.js";
import { pick } from "../../../tools/lab/workload/scenario.js";
import { type CheckResult, passed } from "../../../tools/lab/workload/verdict.js";
import { CombinedWorkload } from "../../../tools/lab/workload/workload.js";
import { MemoryStream } from "../../cluster/changes/memory-stream.js";
import { checkDamage } from "../check/damage.js";
import { checkIndexes } from "../check/indexes.js";
import { checkPrimaries } from "../check/primaries.js";
import { checkReplicas } from "../check/replicas.js";
import { followLedgers } from "../check/views.js";
import { witnessOf } from "../check/witness.js";
import type { DiskConditions } from "../disk.js";
import { Faults } from "../faults.js";
import { calm } from "../network.js";
import { calmProfile, type FaultKind, faultsRandom, narrowed, type Profile, profileOf } from "../profile.js";
import { commonReport, type RunOptions, type RunReport, settle, shapeOf } from "../run.js";
import { Trace } from "../trace.js";
import { World } from "../world.js";
import { BulkLoads, loadedTables } from "./bulk-loads.js";
import { Sessions } from "./sessions.js";
import { cacheConditions, scheduleStall } from "./slow-disks.js";
import { raiseDuring } from "./upgrade.js";
import { override, VirtualTime } from "./virtual-time.js";

/** From the restart of the last host until valid requests must succeed. */
const recoveryMs = 8000;
const finishTimeoutMs = 400_000;
const settleTimeoutMs = 60_000;
const logDamage: readonly FaultKind[] = ["loseTail", "loseOne", "recreateLog"];

export async function runCombined(options: RunOptions): Promise<RunReport> {
  const folder = mkdtempSync(join(tmpdir(), "foreshard-sim-"));
  const restoreLimits = override(limits, smallLimits(seededRandom(options.seed).fork("limits")));
  try {
    return await simulate(options, folder);
  } finally {
    restoreLimits();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function simulate(options: RunOptions, folder: string): Promise<RunReport> {
  const startedMs = performance.now();
  const { seed, cast, hash, mutant, seconds } = options;
  const random = seededRandom(seed);
  const drawn = options.features ?? mutant?.features ?? featuresOf(seed);
  const features = drawn.filter((feature) => feature !== "faults" || options.calm !== true);
  const profile = narrowed(profileFor(seed, features), options.only);
  const base = shapeOf(options, random.fork("shape").next(), profile);
  const shape = {
    ...base,
    ...(mutant === undefined && random.fork("streams").next() < 0.4
      ? { logGroups: 2 * base.partitions, initialLogGroups: base.partitions }
      : {}),
    ...(readsLog(features) ? { logRetainBytes: 64 * 1024 * 1024 } : {}),
    ...(mutant === undefined && { leaderSettings: (member: string) => leaderSettings(seed, member, features) }),
    ...(mutant === undefined && { diskOf: (node: string) => smallDisk(seed, node) }),
    routerRequests: pick(random.fork("queues"), [16, 60]),
    holdVersion: mutant === undefined && random.fork("version").next() < 0.3,
    sampleIntervalMs: mutant === undefined ? pick(random.fork("sampling"), [0, 500]) : 0,
    admission: pick(random.fork("admission"), [
      {},
      {},
      { admissionSlice: { work: 1, pauseMs: 2 }, latencyObjectiveMs: 10 },
    ]),
  };
  const cache = mutant === undefined && options.cached !== true ? cacheConditions(random.fork("cache")) : undefined;
  const world = new World({ seed, cache, shape, cast, trace: new Trace(options.tell), tamper: mutant?.tamper?.() });
  world.log.batchesTails = mutant === undefined && random.fork("batching").next() < 0.5;
  mutant?.prepare?.(world);
  const witness = witnessOf(world.log);
  const ledgers = followLedgers(witness, shape.partitions);
  const faults = new Faults(world, profile, faultsRandom(random), [], [], ledgers);
  const time = new VirtualTime(world.clock, random.fork("process"));
  const problems: string[] = [];
  const verdicts: CheckResult[] = [];
  let workload: CombinedWorkload | undefined;
  const main = async (): Promise<void> => {
    world.open();
    await sleep(2500);
    const sessions = new Sessions(world, time, hash);
    const env = environment(world, sessions, profile, folder);
    workload = await CombinedWorkload.open(env, seed, features);
    faults.onStrike = () => workload?.recordFault({ startMs: Date.now(), endMs: Date.now() });
    workload.start();
    faults.start();
    if (features.includes("faults") && options.only === undefined)
      scheduleStall(world, random.fork("stall"), seconds * 1000, (ms) =>
        workload?.recordFault({ startMs: Date.now(), endMs: Date.now() + ms }),
      );
    const raised = shape.holdVersion && raiseDuring(seconds * 1000, env.request, ledgers, random.fork("raise"));
    const loads = shape.movesFiles
      ? new BulkLoads(world, sessions.library().client, hash, random.fork("loads"))
      : undefined;
    const loading = loads?.run(world.clock.nowMs + seconds * 1000);
    await sleep(seconds * 1000);
    faults.stop();
    while (world.seats.some(({ host }) => host === undefined)) await sleep(200);
    await raised;
    await loading;
    await workload.finish(recoveryMs);
    if (loads !== undefined) verdicts.push(await loads.check());
  };
  await time
    .run(main, seconds * 1000 + finishTimeoutMs, () => world.thrown.length > 0)
    .catch((error: unknown) => problems.push(String(error)));
  const isComplete = problems.length + world.thrown.length === 0;
  // The history of an interrupted run lacks the requests that were in progress.
  const report = isComplete ? workload?.report() : undefined;
  if (report !== undefined) {
    const unsettled = settle(world, ledgers, settleTimeoutMs);
    if (unsettled !== undefined) problems.push(`replicas did not converge: ${unsettled}`);
    verdicts.push(...report.verdicts, checkReplicas(world, ledgers(), hash), {
      ...checkIndexes(world, ledgers()),
      needed: 0,
    });
    verdicts.push(checkPrimaries(witness, hash, world.log.counts.lostRecords > 0), checkDamage(world, ledgers(), 0));
  }
  const violations = [...world.thrown, ...problems];
  verdicts.push({ checker: "run completed", unit: "events", judged: world.clock.steps, needed: 1, violations });
  world.close();
  const { ok = 0, ...codes } = report?.outcomes ?? {};
  return {
    ...commonReport({ ...options, features }, world, faults, startedMs),
    passed: verdicts.every(passed),
    verdicts,
    operations: Object.values(codes).reduce((sum, count) => sum + count, ok),
    acknowledged: ok,
    codes,
    cache: world.cacheCounts,
    overlaps: report?.overlaps ?? [],
  };
}

/** Sizes keep the proportions that they have in production. */
function smallLimits(random: Random): object {
  const divisor = pick(random, [16, 32]);
  return {
    recordBytes: limits.recordBytes / divisor,
    batchBytes: limits.batchBytes / divisor,
    documentBytes: limits.documentBytes / divisor,
    sliceRows: pick(random, [4, 16, limits.sliceRows]),
    expiredRowsPerRecord: pick(random, [1, 2, limits.expiredRowsPerRecord]),
    expiryScanIntervalMs: pick(random, [500, 500, limits.expiryScanIntervalMs]),
    nodeOps: pick(random, [200, limits.nodeOps]),
    routerRequests: pick(random.fork("send windows"), [32, limits.routerRequests]),
  };
}

/** Some disks are so small that parked rows give way, and replicas move to the larger ones. */
function smallDisk(seed: number, node: string): DiskConditions {
  return { totalBytes: pick(seededRandom(seed).fork(`disk ${node}`), [40e3, 200e3, 2e6, 2e6, 2e6]), isEnforced: false };
}

/** Leaders may differ in their lease length, as while that option is being changed. */
function leaderSettings(seed: number, member: string, features: readonly Feature[]): Partial<LeaderConfig> {
  const trimsEarly = !readsLog(features) && seededRandom(seed).fork("retention").next() < 0.25;
  return {
    leaseMs: pick(seededRandom(seed).fork(`lease ${member}`), [1500, 1500, 3000]),
    minWarmedBytes: 0,
    ...(features.includes("split") && {
      fragmentBytes: pick(
        seededRandom(seed).fork("sizes"),
        features.includes("bulk") ? [4096, 32_768, 65_536] : [1024, 4096, 65_536],
      ),
    }),
    ...(trimsEarly && { logRetention: { ms: 2000, bytes: 200_000 } }),
  };
}

function readsLog(features: readonly Feature[]): boolean {
  return features.some((feature) => ["watch", "publish", "backup", "pitr"].includes(feature));
}

function profileFor(seed: number, features: readonly Feature[]): Profile {
  const copy = { floorBytesPerS: 64 * 1024, ceilingBytesPerS: 256 * 1024, chunkBytes: 1024 };
  if (!features.includes("faults")) return { ...calmProfile, copy };
  const profile = profileOf(seed);
  // The workload makes its own load, splits and merges.
  const excluded: FaultKind[] = ["overload", "split", "merge", "flipBit"];
  if (features.includes("ttl") || features.includes("pitr")) excluded.push("wallJump");
  if (readsLog(features)) excluded.push("trimHead");
  if (!features.includes("move")) excluded.push("move", "copyOnWrite", "moveCrash");
  const everyS = new Map([...profile.everyS].filter(([kind]) => !excluded.includes(kind)));
  // NATS does not duplicate messages or let a retry overtake its original. If it did, no rejection would be final.
  return { ...profile, everyS, copy, link: { ...profile.link, duplicate: 0, straggleMs: 50 } };
}

function environment(world: World, sessions: Sessions, profile: Profile, folder: string): Environment {
  const { client } = sessions.library();
  const { trace } = world.options;
  const nothing = async (): Promise<void> => undefined;
  return {
    // Simulated clocks drift by up to 0.5 %, and faults delay the messages that carry the cluster's time.
    get skewMs() {
      return world.clock.nowMs * 0.005 + (profile.everyS.size > 0 ? 1500 : 20);
    },
    maxDelayMs: 10_000,
    thinkMs: 200,
    operatorMs: 2000,
    batchBytes: limits.batchBytes,
    losesLog: logDamage.some((kind) => profile.everyS.has(kind)),
    loadedTables,
    request: sessions.plain(),
    addUser: async (user) => sessions.addUser(user),
    connect: async (kind, user) =>
      kind === "library"
        ? sessions.library(user)
        : { client: createClient(sessions.plain(user), nothing), exit: nothing },
    connectTenant: (tenant, ttlMs) => sessions.tenant(tenant, ttlMs),
    async backup(name, tables, since) {
      const place = { folder: join(folder, name), since: since && join(folder, since) };
      await takeBackup(client, { ...place, tables, rateBytes: 64 * 1024, onProgress: nothing });
    },
    backUpContinuously(name, warnings) {
      const stop = new AbortController();
      const options = { folder: join(folder, name), tables: undefined, retentionMs: 3_600_000, rateBytes: 64 * 1024 };
      const onWarning = (text: string): void => void warnings.push(text);
      const running = runContinuousBackup(client, { ...options, signal: stop.signal, onWarning });
      running.catch(nothing);
      return {
        async stop() {
          stop.abort();
          await running;
          // No fault of the simulator rolls back a cluster.
          assert.doesNotMatch(warnings.join("\n"), /rolled back/);
        },
      };
    },
    backupFolder: (name) => join(folder, name),
    async restore(name, names, atMs) {
      const selection = {
        folder: join(folder, name),
        tables: atMs === undefined ? undefined : [...names.keys()],
        names,
        atMs,
      };
      await checkRestore(client, selection);
      await restoreBackup(client, { ...selection, onProgress: nothing });
    },
    async publish(table) {
      const stream = new MemoryStream(await initialMetadata(client, { table, past: false, before: false }));
      const random = world.random.fork(`stream ${table}`);
      stream.fails = () => world.network.conditions !== calm && random.next() < 0.01;
      new Publisher(table, { source: client, stream });
      return async () => stream.bodies<FeedEntry>().filter(({ key }) => key !== undefined);
    },
    log: (line) => void (trace.verbose && trace.say(world.clock.nowMs, `workload ${line()}`)),
  };
}
