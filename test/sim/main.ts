// The command `npm run simulate`: runs one seed with an optional trace, or many seeds on all cores. See `--help`.

import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { Command, InvalidArgumentError } from "commander";
import { loadHash } from "../../cluster/platform/hash.js";
import { allFeatures, type Feature, featuresOf, overlapTable } from "../../tools/lab/workload/features.js";
import { entryLine } from "../../tools/lab/workload/keys/history-file.js";
import { describe, passed } from "../../tools/lab/workload/verdict.js";
import { realCast } from "./actors.js";
import type { Thrash } from "./check/thrash.js";
import { runCombined } from "./combined/run.js";
import { runLaunches } from "./launch/command.js";
import { type LaunchCase, launchCases } from "./launch/scenario.js";
import { coverage } from "./move-cells.js";
import { isCaughtBy, type Mutant, maxMutantSeeds, mutants, secondsFor, seedsFor } from "./mutants.js";
import { allFaults, type FaultKind, profileOf } from "./profile.js";
import { type RunOptions, type RunReport, run } from "./run.js";

interface Options {
  readonly seed?: number;
  readonly seeds?: readonly [number, number];
  readonly seconds: number;
  readonly nodes: number;
  readonly jobs: number;
  readonly json?: boolean;
  readonly trace?: boolean;
  readonly calm?: boolean;
  readonly combined?: boolean;
  readonly features?: readonly Feature[];
  readonly launch?: readonly LaunchCase[] | true;
  readonly scale?: number;
  readonly verbose?: boolean;
  readonly cached?: boolean;
  readonly files?: boolean;
  readonly wild?: boolean;
  readonly only?: readonly FaultKind[];
  readonly history?: string;
  readonly mutants?: readonly Mutant[] | true;
  readonly mutant?: Mutant;
  readonly untilFailure?: boolean;
  readonly minimise?: boolean;
  readonly coverage?: boolean;
  readonly share?: readonly [number, number];
}

const shownViolations = 5;
const shortestS = 3;
const progressEveryMs = 30_000;

function whole(text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0) throw new InvalidArgumentError("expected a non-negative integer");
  return value;
}

function pair(mark: string): (text: string) => readonly [number, number] {
  return (text) => {
    const [from = "", to = ""] = text.split(mark);
    const range = [whole(from), whole(to)] as const;
    if (from === "" || to === "") throw new InvalidArgumentError(`expected two integers separated by ${mark}`);
    return range;
  };
}

function listOf<Word extends string>(words: readonly Word[]): (text: string) => readonly Word[] {
  return (text) =>
    text.split(",").map((given) => {
      const word = words.find((one) => one === given);
      if (word === undefined) throw new InvalidArgumentError(`choose from ${words.join(", ")}`);
      return word;
    });
}

function mutantNames(text: string): readonly Mutant[] {
  return text.split(",").map((word) => {
    const mutant = mutants.find(({ name }) => name === word);
    if (mutant === undefined)
      throw new InvalidArgumentError(`choose from ${mutants.map(({ name }) => name).join(", ")}`);
    return mutant;
  });
}

const program = new Command("simulate")
  .description("Runs a cluster in a deterministic simulation. The same seed always gives the same run.")
  .option("--seed <n>", "run this seed", whole)
  .option("--seeds <a..b>", "run the seeds from a to b, inclusive", pair(".."))
  .option("--seconds <n>", "virtual seconds of fault injection; each mutant has its own default", whole, 60)
  .option("--nodes <n>", "nodes", whole, 5)
  .option("--jobs <n>", "number of parallel processes", whole, availableParallelism())
  .option("--json", "one line of JSON per run")
  .option("--trace", "print a trace of the run")
  .option("--calm", "no faults")
  .option("--cached", "no cache misses in the combined workload")
  .option("--files", "copy replicas as files, as stores on RocksDB do")
  .option("--wild", "drive the planner with erratic load forecasts")
  .option("--only <kinds>", "inject only these of the seed's faults", listOf(allFaults))
  .option("--combined", "run the combined workload and check it against the reference model")
  .option("--features <names>", "with --combined: these features instead of the seed's", listOf(allFeatures))
  .option("--launch [cases]", `judge the planner on a tenant's launch: ${launchCases.join(", ")}`, listOf(launchCases))
  .option("--scale <n>", "with --launch: divide the planner's times by this; default 5", whole)
  .option("--verbose", "with --launch: print the scenario, each split, merge and move, and each second")
  .option("--history <file>", "write the clients' history as JSON lines")
  .option(
    "--mutants [names]",
    "inject each known bug, or only these, and show the first seed that detects it",
    mutantNames,
  )
  .option("--mutant <name>", "inject one known bug", (text) => mutantNames(text)[0])
  .option("--minimise", "reduce a failing seed to fewer faults and a shorter run")
  .option("--coverage", "fail unless the source, destination and leader each crashed in every phase of a move")
  .option("--until-failure", "stop at the first seed that fails")
  .option("--share <i/n>", "run only the seeds that equal i modulo n", pair("/"));

const options = program.parse().opts<Options>();
if (options.launch !== undefined) {
  const { launch, seed = 1, seeds = [seed, seed] } = options;
  await runLaunches({ ...options, seeds, cases: launch === true ? launchCases : launch });
} else if (options.minimise === true) await minimise(options);
else if (options.mutants !== undefined) await runMutants(options, options.mutants === true ? mutants : options.mutants);
else if (options.seeds !== undefined && options.share === undefined) await runMany(options, options.seeds);
else if (options.seeds !== undefined && options.share !== undefined)
  await runShare(options, options.seeds, options.share);
else await runShare(options, [options.seed ?? 1, options.seed ?? 1], [0, 1]);

async function runOne({ combined, history: file }: Options, options: RunOptions): Promise<RunReport> {
  if (combined === true || options.mutant?.features !== undefined) return runCombined(options);
  const { report, history } = run(options);
  if (file !== undefined) writeFileSync(file, `${history.map(entryLine).join("\n")}\n`);
  return report;
}

async function runShare(options: Options, [from, to]: readonly [number, number], share: readonly [number, number]) {
  const hash = await loadHash();
  const cast = realCast(hash);
  const { seconds, nodes, calm = false, only, mutant, wild, features } = options;
  const tell = options.trace === true ? (line: string) => process.stdout.write(`${line}\n`) : undefined;
  for (const seed of seedsFor(from, to, mutant ?? {})) {
    if ((seed - from) % share[1] !== share[0]) continue;
    const report = await runOne(options, {
      seed,
      seconds,
      nodes,
      cast,
      hash,
      tell,
      calm,
      cached: options.cached,
      files: options.files,
      only,
      mutant,
      wild,
      features,
    });
    process.stdout.write(`${options.json === true ? JSON.stringify(report) : story(report)}\n`);
    if (mutant === undefined ? report.passed : !isCaughtBy(report)) continue;
    process.exitCode = 1;
    if (options.untilFailure === true) return;
  }
}

/** Removes features and fault kinds one by one, then shortens the run, as long as it still fails. */
async function minimise(options: Options): Promise<void> {
  const hash = await loadHash();
  const cast = realCast(hash);
  const { nodes, mutant, wild, seed = 1 } = options;
  let features = options.combined === true ? (options.features ?? featuresOf(seed)) : undefined;
  const attempt = (only: readonly FaultKind[], seconds: number, enabled = features): Promise<RunReport> =>
    runOne(options, {
      seed,
      seconds,
      nodes,
      cast,
      hash,
      only,
      mutant,
      cached: options.cached,
      files: options.files,
      wild,
      features: enabled,
    });
  let only = options.only ?? [...profileOf(seed).everyS.keys()];
  let { seconds } = options;
  let last = await attempt(only, seconds);
  const keep = (report: RunReport): boolean => {
    process.stdout.write(`${report.passed ? "passes" : "fails "}  ${report.flags}\n`);
    if (!report.passed) last = report;
    return !report.passed;
  };
  if (!keep(last)) return;
  for (const feature of features ?? []) {
    const fewer = features?.filter((one) => one !== feature);
    if (keep(await attempt(only, seconds, fewer))) features = fewer;
  }
  for (const kind of [...only]) {
    const fewer = only.filter((one) => one !== kind);
    if (keep(await attempt(fewer, seconds))) only = fewer;
  }
  while (seconds > shortestS && keep(await attempt(only, Math.ceil(seconds * 0.7)))) seconds = Math.ceil(seconds * 0.7);
  process.stdout.write(`${story(last)}\n`);
  process.exitCode = 1;
}

/** Runs each mutant in its own process, until the first seed that detects it. */
async function runMutants(options: Options, chosen: readonly Mutant[]): Promise<void> {
  const [from, to] = options.seeds ?? [1, maxMutantSeeds];
  const waiting = [...chosen];
  let missed = 0;
  const worker = async (): Promise<void> => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const caught = await hunt(options, mutant, from, to);
      if (typeof caught === "string") missed++;
      const end =
        typeof caught === "string"
          ? caught
          : `caught by seed ${caught.seed}: ${caught.verdicts
              .filter((verdict) => !passed(verdict))
              .map(({ checker }) => checker)
              .join(", ")}`;
      process.stdout.write(`${mutant.name.padEnd(22)} ${end}\n${" ".repeat(23)}(${mutant.what})\n`);
    }
  };
  await Promise.all(Array.from({ length: options.jobs }, worker));
  process.stdout.write(`${chosen.length - missed} of ${chosen.length} mutants were caught\n`);
  if (missed > 0) process.exitCode = 1;
}

/** The mutant's first failing run, or the reason why there is none. */
async function hunt(options: Options, mutant: Mutant, from: number, to: number): Promise<RunReport | string> {
  const seconds = program.getOptionValueSource("seconds") === "cli" ? options.seconds : secondsFor(mutant);
  const size = ["--seconds", String(seconds), "--nodes", String(options.nodes)];
  const args = [
    "--mutant",
    mutant.name,
    "--seeds",
    `${from}..${to}`,
    "--share",
    "0/1",
    "--until-failure",
    "--json",
    ...size,
  ];
  let caught: RunReport | undefined;
  const code = await child(args, (line) => {
    const report = readReport(line);
    if (report !== undefined && isCaughtBy(report)) caught ??= report;
  });
  return caught ?? (code === 0 ? `NOT CAUGHT in seeds ${from}..${to}` : "NOT JUDGED: a run ended with the error above");
}

/** One child process per core, each with its share of the seeds. */
async function runMany(options: Options, [from, to]: readonly [number, number]): Promise<void> {
  const jobs = Math.max(1, Math.min(options.jobs, to - from + 1));
  const startedMs = performance.now();
  const failing: RunReport[] = [];
  const faults = new Map<string, number>();
  const leaderCrashes = new Map<string, number>();
  const moveCrashes = new Map<string, number>();
  const moveEnds = new Map<string, number>();
  const reshaped = new Map<string, number>();
  const thrashes: Thrash[] = [];
  const nodes = new Map<string, number>();
  const overlaps: (readonly string[])[] = [];
  let done = 0;
  let told = startedMs;
  let broken = false;
  const codes = await Promise.all(
    Array.from({ length: jobs }, (_, index) =>
      child([...process.argv.slice(2), "--json", "--share", `${index}/${jobs}`], (line) => {
        const report = readReport(line);
        if (report === undefined) return;
        done++;
        told = printProgress(options, done, to - from + 1, failing.length, startedMs, told);
        addUp(faults, report.faults);
        addUp(leaderCrashes, report.leaderCrashes);
        addUp(moveCrashes, report.moveCrashes);
        addUp(moveEnds, report.moveEnds);
        addUp(reshaped, report.reshaped);
        if (report.thrash !== undefined) thrashes.push(report.thrash);
        if (report.overlaps !== undefined) overlaps.push(report.overlaps);
        addUp(nodes, report.nodes ?? {});
        if (options.json === true) process.stdout.write(`${line}\n`);
        if (report.passed) return;
        failing.push(report);
        if (options.json !== true) process.stdout.write(`${story(report)}\n`);
      }),
    ),
  );
  if (codes.some((code) => code !== 0 && code !== 1)) broken = true;
  const expected = to - from + 1;
  const spentS = ((performance.now() - startedMs) / 1000).toFixed(1);
  if (options.json !== true) {
    process.stdout.write(
      `faults: ${counted(faults)}\ncarried out: ${counted(reshaped)}\nleaders died right after: ${counted(leaderCrashes)}\n`,
    );
    process.stdout.write(`moves: ${counted(moveEnds)}\n`);
    if (thrashes.length > 0)
      process.stdout.write(`planner: ${thrashText(thrashes)}\nnodes by the planner: ${counted(nodes)}\n`);
    const { lines, missing } = coverage(moveCrashes);
    for (const line of lines) process.stdout.write(`  ${line}\n`);
    process.stdout.write(missing.length === 0 ? "  complete\n" : `  missing: ${missing.join(", ")}\n`);
    if (options.coverage === true && missing.length > 0) broken = true;
    if (overlaps.length > 0) process.stdout.write(`${overlapTable(overlaps)}\n`);
    const seeds = failing.map(({ seed }) => seed).sort((a, b) => a - b);
    process.stdout.write(
      `${done} of ${expected} seeds run in ${spentS} s, ${failing.length} failed${seeds.length > 0 ? `: ${seeds.join(" ")}` : ""}\n`,
    );
  }
  if (failing.length > 0 || broken || done !== expected) process.exitCode = 1;
}

/** Periodically prints progress to stderr. Returns the time of the last line. */
function printProgress(
  { json }: Options,
  done: number,
  total: number,
  failed: number,
  startedMs: number,
  toldMs: number,
): number {
  const nowMs = performance.now();
  if (json === true || nowMs - toldMs < progressEveryMs) return toldMs;
  const leftMinutes = Math.ceil((((nowMs - startedMs) / done) * (total - done)) / 60_000);
  process.stderr.write(`${done} of ${total} seeds, ${failed} failed, about ${leftMinutes} min left\n`);
  return nowMs;
}

function addUp(sums: Map<string, number>, counts: Readonly<Record<string, number>>): void {
  for (const [name, count] of Object.entries(counts)) sums.set(name, (sums.get(name) ?? 0) + count);
}

/** Summarizes the planner's activity: totals, and maxima per run. */
function thrashText(all: readonly Thrash[]): string {
  const sum = (of: (one: Thrash) => number): number => all.reduce((total, one) => total + of(one), 0);
  const most = (of: (one: Thrash) => number): number => Math.max(0, ...all.map(of));
  return [
    `${sum(({ moves }) => moves)} moves (${sum(({ copies }) => copies)} with a copy, at most ${most(({ copies }) => copies)} in a run) and ${sum(({ splits }) => splits)} splits`,
    `${sum(({ hasty }) => hasty)} within a cool-down (at most ${most(({ hasty }) => hasty)})`,
    `${sum(({ back }) => back)} back to where a copy had been`,
    `at most ${(most(({ maxShare }) => maxShare) * 100).toFixed(1)} % of the data in a round`,
  ].join(", ");
}

function counted(sums: ReadonlyMap<string, number>): string {
  const parts = [...sums].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, count]) => `${name} ${count}`);
  return parts.length === 0 ? "none" : parts.join(", ");
}

function child(args: readonly string[], onLine: (line: string) => void): Promise<number | null> {
  return new Promise((resolve) => {
    // Most objects are short-lived, so a large young generation saves about 10 % of the run time.
    const running = spawn(process.execPath, ["--max-semi-space-size=64", fileURLToPath(import.meta.url), ...args], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    createInterface({ input: running.stdout }).on("line", onLine);
    running.on("close", resolve);
  });
}

function readReport(line: string): RunReport | undefined {
  try {
    return JSON.parse(line) as RunReport;
  } catch {
    process.stderr.write(`${line}\n`);
    return undefined;
  }
}

function story(report: RunReport): string {
  const { seed, hash, verdicts, operations, acknowledged, virtualS, realMs, events } = report;
  const lines = [
    `seed ${seed} ${report.passed ? "passed" : "FAILED"}  hash ${hash}  ${virtualS} s in ${realMs} ms, ${events} events, ${acknowledged} of ${operations} operations acknowledged`,
    `  faults ${JSON.stringify(report.faults)}  answers ${JSON.stringify(report.codes)}`,
  ];
  if (report.thrash !== undefined) lines.push(`  planner ${thrashText([report.thrash])}`);
  if (report.nodes !== undefined) lines.push(`  nodes ${JSON.stringify(report.nodes)}`);
  for (const verdict of verdicts) {
    lines.push(`  ${passed(verdict) ? "✓" : "✗"} ${describe(verdict)}`);
    for (const violation of verdict.violations.slice(0, shownViolations)) lines.push(`      ${violation}`);
    const more = verdict.violations.length - shownViolations;
    if (more > 0) lines.push(`      … and ${more} more`);
  }
  if (report.passed && report.overlaps !== undefined) lines.push(overlapTable([report.overlaps]));
  if (!report.passed) lines.push(`  again: npm run simulate -- --seed ${seed} ${report.flags} --trace`);
  return lines.join("\n");
}
