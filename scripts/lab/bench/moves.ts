#!/usr/bin/env node

// Benchmarks the impact of moves on clients. Moves one fragment with each strategy under load, and compares
// with an equally long baseline taken just before. Each host is a separate process and every write is synced.

import { setTimeout as sleep } from "node:timers/promises";
import { Command, Option } from "commander";
import type { Client, MoveInfo } from "../../../cluster/client/index.js";
import { type Strategy, strategies } from "../../../src/ledger/move.js";
import { numberIn, positiveNumber } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { loadAverage, median, printProgress, printResults } from "../live/figures.js";
import { type NodeLimits, nodeLimitsOf, withNodeLimitOptions } from "../live/node-limits.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { Generator } from "../load/generator.js";
import { libraryCaller } from "../load/peers/library.js";
import type { Answer } from "../load/statistics.js";
import type { Workload } from "../load/workloads.js";
import { type IntervalStats, intervalStatsOf } from "./moves/interval-stats.js";
import { endOf, type Phase, phasesOf } from "./moves/phases.js";

interface Choice extends NodeLimits {
  readonly json?: true;
  readonly rounds: number;
  readonly seconds: number;
  readonly clients: number;
  readonly connections: number;
  readonly rows: number;
  readonly bytes: number;
  readonly think: number;
  readonly rate?: number;
  readonly only?: Strategy;
}

interface Round {
  readonly strategy: Strategy;
  readonly round: number;
  readonly still: IntervalStats;
  readonly moved: IntervalStats;
  readonly moveMs: number;
  /** Wall-clock time. */
  readonly startedMs: number;
  readonly phases: readonly Phase[];
  /** The move phase in which the longest gap began. */
  readonly gapIn: string;
  readonly outcome: string;
  /** The reason, if the move did not complete. */
  readonly why: string;
  readonly load: number;
}

const table = "moving";
const workload: Workload = { name: "writers", mix: { put: 0.75, get: 0.25 }, distribution: "uniform" };

async function moves(choice: Choice, cleanup: Cleanup): Promise<boolean> {
  const cluster = await TrialCluster.run(cleanup, { nodes: 4, isolation: "processes", ...nodeLimitsOf(choice) });
  const operator = await cluster.client(cleanup);
  await operator.admin.createTable({ name: table, fragments: 1, replicas: 2 });
  const address = { kind: "library", login: cluster.login, table } as const;
  const callers = await Promise.all(Array.from({ length: choice.connections }, () => libraryCaller(address)));
  for (const caller of callers) cleanup.later(() => caller.close());
  const answers: Answer[] = [];
  const generator = new Generator(callers, { rows: choice.rows, documents: choice.bytes, isVerified: true }, (answer) =>
    // An open loop numbers every request, so gaps are measured between the writes of all clients together.
    answers.push(choice.rate === undefined ? answer : { ...answer, client: 0 }),
  );
  await generator.load(64);
  answers.length = 0;
  const pace = choice.rate === undefined ? { callers: choice.clients, thinkMs: choice.think } : { rate: choice.rate };
  const running = generator.run(workload, { ...pace, seconds: Number.POSITIVE_INFINITY });
  await sleep(1000);
  const rounds: Round[] = [];
  for (let round = 1; round <= choice.rounds; round++)
    for (const strategy of strategies) {
      if (choice.only !== undefined && choice.only !== strategy) continue;
      const one = await measure(operator, answers, strategy, round, choice.seconds * 1000);
      rounds.push(one);
      printRound(one);
    }
  generator.stop();
  await running;
  const { acknowledged, lost: wrong, unread } = await generator.readBack();
  const lost = wrong + unread;
  await cluster.stop();
  const failures = answers.filter(({ code }) => code !== undefined);
  for (const { why } of failures.slice(0, 5)) printProgress(`failed: ${why}`);
  report(choice, rounds, acknowledged, lost);
  return lost === 0 && failures.length === 0 && acknowledged > 0 && rounds.every(({ outcome }) => outcome === "done");
}

async function measure(
  operator: Client,
  answers: readonly Answer[],
  strategy: Strategy,
  round: number,
  forMs: number,
): Promise<Round> {
  const to = await destination(operator, strategy);
  const stillMs = performance.now();
  await sleep(forMs);
  const beganMs = performance.now();
  const move = await operator.admin.move({ ...to, strategy, why: "bench" });
  const ended = await endOf(operator, move);
  const moveMs = (ended.endedMs ?? 0) - ended.startedMs;
  await sleep(Math.max(0, beganMs + forMs - performance.now()));
  const moved = intervalStatsOf(answers, beganMs, beganMs + Math.max(forMs, moveMs + 500));
  const gapAtMs = performance.timeOrigin + moved.gap.atMs;
  return {
    strategy,
    round,
    still: intervalStatsOf(answers, stillMs, beganMs),
    moved,
    moveMs,
    startedMs: ended.startedMs,
    phases: phasesOf(ended),
    gapIn: `${phaseAt(ended, gapAtMs)} ${(gapAtMs - ended.startedMs).toFixed(0)} ms after the request`,
    outcome: ended.outcome ?? "",
    why: ended.outcome === "done" ? "" : (ended.end ?? ""),
    load: loadAverage(),
  };
}

async function destination(
  operator: Client,
  strategy: Strategy,
): Promise<{ readonly table: string; readonly fragment: number; readonly to: string }> {
  const [fragment] = await operator.cluster.fragments(table);
  if (fragment === undefined) throw new Error("the table has no fragment");
  const held = fragment.replicas.map(({ node }) => node);
  const { nodes } = await operator.cluster.nodes();
  const free = nodes.map(({ id }) => id).filter((id) => !held.includes(id));
  const to = strategy === "leader-only" ? held.find((node) => node !== fragment.primary) : free[0];
  if (to === undefined) throw new Error("there is no node to move to");
  return { table, fragment: fragment.id, to };
}

function phaseAt({ phases, endedMs = 0 }: MoveInfo, atMs: number): string {
  if (atMs >= endedMs) return "after the move,";
  return phases.filter((one) => one.atMs <= atMs).at(-1)?.phase ?? "before the move,";
}

function printRound({ strategy, round, still, moved, moveMs, phases, gapIn, outcome, why }: Round): void {
  const steps = phases.map(({ phase, ms }) => `${phase} ${ms}`).join(", ");
  printProgress(
    `${strategy} ${round}: ${outcome}${why === "" ? "" : ` (${why})`} in ${moveMs} ms (${steps}); gap ${ms(still.gap.ms)} → ${ms(moved.gap.ms)} (${gapIn}); p99 ${ms(still.p99Ms)} → ${ms(moved.p99Ms)}`,
  );
}

function report(choice: Choice, rounds: readonly Round[], acknowledged: number, lost: number): void {
  const names = strategies.filter((strategy) => rounds.some((round) => round.strategy === strategy));
  const lines = names.map((strategy) =>
    line(
      strategy,
      rounds.filter((round) => round.strategy === strategy),
    ),
  );
  printResults(
    choice.json === true,
    [
      "strategy",
      "operations",
      "failed",
      "p99 still",
      "p99 moving",
      "ratio (1.5)",
      "gap without move",
      "gap with move (target 50 ms)",
      "phases, ms",
    ],
    [
      ...lines.map((one) => [
        one.strategy,
        one.operations,
        one.failed,
        ms(one.p99StillMs),
        ms(one.p99MovingMs),
        one.p99Ratio.toFixed(2),
        `${ms(one.gapStillMs)} (${one.gapsStillMs.map(whole).join(", ")})`,
        `${ms(one.gapMovingMs)} (${one.gapsMovingMs.map(whole).join(", ")})`,
        one.phases.map(({ phase, ms }) => `${phase} ${whole(ms)}`).join(", "),
      ]),
      ["lost", `${lost} of ${acknowledged}`, "", "", "", "", "", "", ""],
    ],
    { lines, rounds, acknowledged, lost },
  );
}

/** Medians over the rounds of one strategy. */
function line(strategy: Strategy, rounds: readonly Round[]) {
  const of = (pick: (round: Round) => number): number => median(rounds.map(pick)) ?? Number.NaN;
  const first = rounds[0]?.phases ?? [];
  return {
    strategy,
    operations: rounds.reduce((sum, { still, moved }) => sum + still.operations + moved.operations, 0),
    failed: rounds.reduce((sum, { still, moved }) => sum + still.failed + moved.failed, 0),
    p50StillMs: of(({ still }) => still.p50Ms),
    p50MovingMs: of(({ moved }) => moved.p50Ms),
    p99StillMs: of(({ still }) => still.p99Ms),
    p99MovingMs: of(({ moved }) => moved.p99Ms),
    p99Ratio: of(({ still, moved }) => moved.p99Ms / still.p99Ms),
    gapStillMs: of(({ still }) => still.gap.ms),
    gapMovingMs: of(({ moved }) => moved.gap.ms),
    gapsStillMs: rounds.map(({ still }) => still.gap.ms),
    gapsMovingMs: rounds.map(({ moved }) => moved.gap.ms),
    moveMs: of(({ moveMs }) => moveMs),
    load: of(({ load }) => load),
    phases: first.map(({ phase }, at) => ({ phase, ms: of(({ phases }) => phases[at]?.ms ?? Number.NaN) })),
  };
}

function ms(number: number): string {
  return `${number.toFixed(1)} ms`;
}

function whole(number: number): string {
  return number.toFixed(0);
}

const command = withNodeLimitOptions(new Command("bench moves"))
  .description("Moves one fragment with each strategy under load, and reports latency and write pauses.")
  .option("--json", "print the results as JSON")
  .option("--rounds <count>", "measurements per strategy", positiveNumber, 5)
  .option("--seconds <seconds>", "how long each measurement lasts, without a move and with one", positiveNumber, 3)
  .option("--clients <count>", "number of closed-loop clients", positiveNumber, 8)
  .option("--rate <requests/s>", "send requests on a fixed schedule instead, and count latency from it", positiveNumber)
  .option("--connections <count>", "number of connections that the clients share", positiveNumber, 4)
  .option("--rows <count>", "rows of the fragment", positiveNumber, 20_000)
  .option("--bytes <count>", "bytes of each row's value", positiveNumber, 200)
  .option("--think <ms>", "think time between a client's operations", numberIn(0, 60_000), 2)
  .addOption(new Option("--only <strategy>", "one strategy only").choices([...strategies]))
  .allowExcessArguments(false)
  .parse();
await runTrial((cleanup) => moves(command.opts<Choice>(), cleanup));
