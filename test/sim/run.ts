// Runs one seed: sets up a cluster, injects faults under load, lets it recover and checks the result.
// - The same seed gives the same run and the same trace hash.
// - A run passes only if every checker passed and had enough data.

import { defaultTiming } from "../../src/base/config/limits.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { seededRandom } from "../../src/base/kernel/random.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { defaultSharing, type Sharing } from "../../src/replication/log/shared-writer.js";
import type { Feature } from "../../tools/lab/workload/features.js";
import { codesOf } from "../../tools/lab/workload/keys/checks.js";
import { KeyClients } from "../../tools/lab/workload/keys/clients.js";
import type { Entry } from "../../tools/lab/workload/keys/history.js";
import { createPlans, type WorkloadTable } from "../../tools/lab/workload/keys/plans.js";
import { Transactions, transactionTable } from "../../tools/lab/workload/keys/transactions.js";
import { type CheckResult, passed } from "../../tools/lab/workload/verdict.js";
import type { CacheCounts } from "./cache.js";
import type { Cast, Shape } from "./cast.js";
import { damageLeft } from "./check/damage.js";
import { judge } from "./check/judge.js";
import { longestCopyMs, unsettled } from "./check/replicas.js";
import { checkRequests } from "./check/requests.js";
import { type Thrash, ThrashMeter } from "./check/thrash.js";
import { foldLedger, followLedgers } from "./check/views.js";
import { witnessOf } from "./check/witness.js";
import { connectionOf } from "./connection.js";
import { FakeForecaster, wildCapacityQps, wildCoolDownMs } from "./fake-forecaster.js";
import { Faults } from "./faults.js";
import type { Mutant } from "./mutants.js";
import { NodeStarter } from "./node-starter.js";
import { People, peopleTable } from "./people.js";
import { calmProfile, type FaultKind, faultsRandom, narrowed, type Profile, profileOf } from "./profile.js";
import { Services, serviceTables } from "./services.js";
import { Trace } from "./trace.js";
import { Watchers } from "./watchers.js";
import { World } from "./world.js";

export interface RunOptions {
  readonly seed: number;
  /** Virtual seconds under faults. */
  readonly seconds: number;
  readonly nodes: number;
  readonly cast: Cast;
  readonly hash: Hash;
  /** Receives each line of the trace. */
  readonly tell?: ((line: string) => void) | undefined;
  /** The bug to inject. */
  readonly mutant?: Mutant | undefined;
  /** Injects no faults. */
  readonly calm?: boolean;
  /** The combined workload has no cache misses. */
  readonly cached?: boolean | undefined;
  /** Copies replicas as files where they can. */
  readonly files?: boolean | undefined;
  readonly only?: readonly FaultKind[] | undefined;
  /** Drives the planner with erratic load forecasts. */
  readonly wild?: boolean | undefined;
  /** Overrides the features that the seed selects for the combined workload. */
  readonly features?: readonly Feature[] | undefined;
}

export interface RunReport {
  readonly seed: number;
  readonly passed: boolean;
  readonly hash: string;
  readonly verdicts: readonly CheckResult[];
  readonly events: number;
  /** The copies whose rows arrived as files. */
  readonly fileCopies: number;
  /** The replicas that took the files of a bulk load. */
  readonly fileLoads: number;
  readonly cache?: CacheCounts;
  readonly operations: number;
  readonly acknowledged: number;
  readonly codes: Readonly<Record<string, number>>;
  readonly faults: Readonly<Record<string, number>>;
  /** Acknowledged splits and merges. */
  readonly reshaped: Readonly<Record<string, number>>;
  /** Burst requests rejected as overloaded. */
  readonly turnedAway: number;
  /** How often a leader died right after a ledger event, by kind of event. */
  readonly leaderCrashes: Readonly<Record<string, number>>;
  /** Crash counts by `strategy phase victim`, and move counts by `strategy outcome`. */
  readonly moveCrashes: Readonly<Record<string, number>>;
  readonly moveEnds: Readonly<Record<string, number>>;
  /** The planner's activity in a `--wild` run. */
  readonly thrash?: Thrash | undefined;
  /** Scaling activity in a `--wild` run with autoscaling. */
  readonly nodes?: NodeStarter["counts"] | undefined;
  /** Pairs of features that were active together in the combined workload. */
  readonly overlaps?: readonly string[];
  readonly virtualS: number;
  readonly realMs: number;
  /** The command-line flags that reproduce this run, besides the seed. */
  readonly flags: string;
}

export interface Run {
  readonly report: RunReport;
  readonly history: readonly Entry[];
  readonly world: World;
}

/** Timeouts in virtual time. The time needed for copies is added to `agreeMs` and `comparisonMs`. */
export const timeouts = {
  tablesMs: 30_000,
  clientsMs: 30_000,
  finalMs: 20_000,
  agreeMs: 20_000,
  comparisonMs: 40_000,
} as const;
const afterFaultsMs = 3_000;
const agreeEveryMs = 1_000;
/** A copy is repeated if the log is trimmed past it while it runs. */
const copiesInARow = 2;
/** Share of runs whose tables are watched. */
const watchedRuns = 0.5;
/** Share of runs with a unique index across fragments. */
const uniqueRuns = 0.25;
/** The minimum throughput for the checks to be meaningful, even under heavy faults. */
const neededPerSecond = 2;

export function run(options: RunOptions): Run {
  const startedMs = performance.now();
  const trace = new Trace(options.tell);
  const random = seededRandom(options.seed);
  const drawn = options.calm === true ? calmProfile : profileOf(options.seed);
  const profile = narrowed(drawn, options.only);
  const shape = shapeOf(options, random.fork("shape").next(), profile);
  const world = new World({ seed: options.seed, shape, cast: options.cast, trace, tamper: options.mutant?.tamper?.() });
  options.mutant?.prepare?.(world);
  const tables = tablesFor(random.fork("tables").next());
  const services = new Services(connectionOf(world, "s0"), random.fork("services"), profile.everyS.has("wallJump"));
  const lateTries = profile.link.duplicate > 0 || profile.link.straggle > 0;
  const transactions = new Transactions(connectionOf(world, "t0"), random.fork("transactions"), lateTries);
  const plans = createPlans(random.fork("workload"), {
    tables,
    hot: profile.hotKeys ? 0.6 : 0.1,
    maxStaleMs: 800,
    relaxed: 0.3,
  });
  const clients = new KeyClients(plans, random.fork("clients"), {
    clients: 6,
    thinkMs: profile.thinkMs,
    retryForMs: 12_000,
    connectionOf: (client) => connectionOf(world, `u${client}`),
  });
  const watchers = new Watchers(world, random.fork("watchers"));
  const late: string[] = [];
  const witness = witnessOf(world.log);
  const ledgers = followLedgers(witness, shape.partitions);
  const people = new People(world, random.fork("people"), ledgers);
  const cut = [...tables, transactionTable, peopleTable];
  const faults = new Faults(world, profile, faultsRandom(random), plans.finalReads(), cut, ledgers);
  const fakeForecaster = options.wild === true ? new FakeForecaster(world, random.fork("prophet"), ledgers) : undefined;
  const nodeStarter =
    fakeForecaster?.scales === true ? new NodeStarter(world, random.fork("starter"), ledgers) : undefined;
  const jumps = profile.everyS.has("wallJump");
  const meter = fakeForecaster && new ThrashMeter(world, wildCoolDownMs, jumps, fakeForecaster.isThrifty);
  const fold = () =>
    Array.from({ length: shape.partitions }, (_, partition) => foldLedger(witness, partition, options.hash));

  world.open();
  const made = makeTables(world, cut);
  if (!waitFor(world, timeouts.tablesMs, () => made.done === cut.length + serviceTables.length))
    late.push("creating the tables timed out");
  // Some runs have no index, to cover the fast path for log records.
  const kept = indexes.slice(0, random.fork("indexes").next() < 0.5 ? 1 : 2);
  // Values never repeat, so the same checks apply when a unique index turns writes into transactions.
  const wanted = random.fork("unique").next() < uniqueRuns ? kept.map((index) => ({ ...index, unique: true })) : kept;
  const indexed = makeIndexes(world, wanted);
  if (!waitFor(world, timeouts.tablesMs, () => indexed.done === wanted.length))
    late.push("creating the indexes timed out");
  clients.start();
  services.open();
  transactions.open();
  people.open();
  const watched = random.fork("watched").next() < watchedRuns;
  if (watched) watchers.open(tables.map(({ name }) => name));
  faults.start();
  fakeForecaster?.start();
  nodeStarter?.start();
  const needed = Math.floor(options.seconds * neededPerSecond);
  const runWhile = (isOpen: () => boolean): void =>
    world.clock.runUntil(world.clock.nowMs + options.seconds * 1000, () => world.thrown.length > 0 || !isOpen());
  runWhile(() => true);
  // Faults may overlap so densely that few operations end. They then go on, for at most the same time again.
  if (clients.history.length < needed) runWhile(() => clients.history.length < needed);
  faults.stop();
  fakeForecaster?.stop();
  nodeStarter?.stop();
  trace.note(world.clock.nowMs, "run", "faults end");
  world.clock.runUntil(world.clock.nowMs + afterFaultsMs);
  clients.stop();
  services.stop();
  transactions.stop();
  people.stop();
  if (!waitFor(world, timeouts.clientsMs, () => clients.busy + services.busy + transactions.busy + people.busy === 0))
    late.push("clients were still waiting for answers");
  services.finish();
  transactions.finish();
  people.finish();
  if (!waitFor(world, timeouts.clientsMs, () => services.busy + transactions.busy + people.busy === 0))
    late.push("counters and accounts could not be read");
  watchers.stop();
  if (!waitFor(world, timeouts.clientsMs, () => watchers.busy === 0)) late.push("change feeds did not catch up");
  const finals = { left: 0, failed: 0 };
  for (const plan of plans.finalReads()) {
    finals.left++;
    clients.run(0, plan, (entry) => {
      finals.left--;
      if (entry.ending !== "ok") finals.failed++;
    });
  }
  if (!waitFor(world, timeouts.finalMs, () => finals.left === 0) || finals.failed > 0)
    late.push(`${finals.left + finals.failed} of the final reads were not answered`);
  const copiesMs = copiesInARow * longestCopyMs(world, ledgers(), profile.copy.floorBytesPerS);
  const requestsNow = () => checkRequests(world, witness, ledgers(), clients.history, options.hash);
  let waitsFor = settle(world, ledgers, timeouts.agreeMs);
  const earlyRequests = [requestsNow()];
  if (waitsFor !== undefined) {
    waitsFor = settle(world, ledgers, copiesMs);
    earlyRequests.push(requestsNow());
  }
  // Only a comparison of replicas can detect corruption in rows that are no longer accessed.
  if (waitsFor === undefined && faults.flipAtRest())
    waitsFor = settle(world, ledgers, timeouts.comparisonMs + copiesMs);
  if (waitsFor !== undefined) late.push(`replicas did not converge: ${waitsFor}`);
  const judged = judge({
    world,
    witness,
    folded: fold(),
    history: clients.history,
    hash: options.hash,
    late,
    faults,
    feeds: watchers.feeds,
    watched,
    services: [services.verdict(), ...transactions.verdicts(), people.verdict()],
    earlyRequests,
    lateTries,
    needed,
  });
  const verdicts = meter === undefined ? judged : [...judged, meter.verdict()];
  world.close();
  const report: RunReport = {
    ...commonReport(options, world, faults, startedMs),
    passed: verdicts.every(passed),
    verdicts,
    operations: clients.history.length,
    acknowledged: clients.history.filter((entry) => entry.ending === "ok").length,
    codes: codesOf(clients.history),
    thrash: meter?.score,
    nodes: nodeStarter?.counts,
  };
  return { report, history: clients.history, world };
}

/** The part of a report that does not depend on the workload. */
export function commonReport(
  options: RunOptions,
  world: World,
  faults: Faults,
  startedMs: number,
): Omit<RunReport, "passed" | "verdicts" | "operations" | "acknowledged" | "codes"> {
  return {
    seed: options.seed,
    hash: world.options.trace.hash,
    events: world.clock.steps,
    fileCopies: world.files.attached,
    fileLoads: world.files.loaded,
    faults: Object.fromEntries(faults.counts),
    reshaped: { ...Object.fromEntries(faults.reshaped), "log move": world.log.counts.logMoves },
    turnedAway: faults.turnedAway,
    leaderCrashes: Object.fromEntries(faults.leaderCrashes),
    moveCrashes: Object.fromEntries(faults.moveCrashes.counts),
    moveEnds: Object.fromEntries(faults.moveCrashes.ends),
    virtualS: Math.round(world.clock.nowMs / 1000),
    realMs: Math.round(performance.now() - startedMs),
    flags: flagsOf(options),
  };
}

/** Runs until all replicas are complete and equal. On timeout, returns the reason. */
export function settle(world: World, views: () => readonly ClusterView[], withinMs: number): string | undefined {
  for (let spentMs = 0; ; spentMs += agreeEveryMs) {
    const damage = damageLeft(world) > 0 ? "a flipped bit was not found yet" : undefined;
    const waitsFor = unsettled(world, views()) ?? damage;
    if (waitsFor === undefined || spentMs >= withinMs) return waitsFor;
    world.clock.runUntil(world.clock.nowMs + agreeEveryMs);
  }
}

function flagsOf({ seconds, nodes, calm, cached, files, only, wild, features }: RunOptions): string {
  const flags = [`--seconds ${seconds}`, `--nodes ${nodes}`];
  if (features !== undefined) flags.push(`--combined --features ${features.join(",")}`);
  if (calm === true) flags.push("--calm");
  if (cached === true) flags.push("--cached");
  if (files === true) flags.push("--files");
  if (wild === true) flags.push("--wild");
  if (only !== undefined) flags.push(`--only ${only.join(",")}`);
  return flags.join(" ");
}

/** Runs until `met` returns true or `withinMs` has passed. Returns false on timeout. */
export function waitFor(world: World, withinMs: number, met: () => boolean): boolean {
  world.clock.runUntil(world.clock.nowMs + withinMs, met);
  return met();
}

const sharings: readonly Sharing[] = [
  defaultSharing,
  { burstRecords: 1, anchorMessages: 6 },
  { burstRecords: 1, anchorMessages: 40 },
  { burstRecords: 2, anchorMessages: 256 },
];

export function shapeOf({ nodes, wild, files, mutant }: RunOptions, draw: number, { copy }: Profile): Shape {
  return {
    nodes,
    routers: 2,
    control: 3,
    partitions: draw < 0.3 ? 2 : 1,
    logGroups: 2,
    timing: defaultTiming,
    copyBounds: copy,
    movesFiles: mutant?.files ?? files,
    sharing: sharings[Math.floor(draw * 1000) % sharings.length] ?? defaultSharing,
    snapshotEvery: 12,
    logRetainBytes: 24 * 1024,
    logTailKept: 20,
    routerRequests: 60,
    ceilingQps: wild === true ? wildCapacityQps : undefined,
  };
}

function tablesFor(draw: number): readonly WorkloadTable[] {
  const few = draw < 0.5;
  return [
    { name: "users", partitioning: "hash", partitions: few ? 3 : 8, sorts: few ? 3 : 6 },
    { name: "events", partitioning: "range", partitions: few ? 8 : 40, sorts: 0 },
  ];
}

/** Every row has a string in `a`, so an index scan over all strings finds every row. */
const indexes = [
  { table: "users", name: "by-a", fields: ["a"] },
  { table: "events", name: "by-a-b", fields: ["a", "b"] },
] as const;

function makeIndexes(world: World, wanted: readonly object[]): { done: number } {
  const made = { done: 0 };
  for (const index of wanted) {
    const ask = (): void =>
      world.network.ask("u0", subjects.cluster("createIndex"), { ...index, deadlineMs: 5000 }, 6000, (outcome) => {
        const answer = outcome.kind === "answer" ? outcome.body : undefined;
        if (typeof answer === "object" && answer !== null && !("fault" in answer)) made.done++;
        else world.clock.after(500, ask);
      });
    ask();
  }
  return made;
}

function makeTables(world: World, tables: readonly WorkloadTable[]): { done: number } {
  const made = { done: 0 };
  const bodies = tables.map((table) => ({
    name: table.name,
    partitioning: table.partitioning,
    key: table.sorts === 0 ? { partition: "number" } : { partition: "string", sort: "number" },
    ...(table.partitioning === "hash" ? { fragments: 3 } : { splitAt: [Math.floor(table.partitions / 2)] }),
    replicas: 3,
    deadlineMs: 5000,
  }));
  const small = serviceTables.map((name) => ({ name, fragments: 1, replicas: 3, deadlineMs: 5000 }));
  for (const body of [...bodies, ...small]) {
    const ask = (): void =>
      world.network.ask("u0", subjects.cluster("createTable"), body, 6000, (outcome) => {
        const answer = outcome.kind === "answer" ? outcome.body : undefined;
        const text = JSON.stringify(answer ?? outcome.kind);
        world.options.trace.say(world.clock.nowMs, `u0 createTable ${body.name}: ${text}`);
        const there =
          typeof answer === "object" && answer !== null && (!("fault" in answer) || text.includes("TABLE_EXISTS"));
        if (there) made.done++;
        else world.clock.after(500, ask);
      });
    world.clock.after(200, ask);
  }
  return made;
}
