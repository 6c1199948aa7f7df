#!/usr/bin/env node

// Replays a synthetic day at high speed on a real cluster, showing scaling and moves ahead of each peak. It then repeats
// the day with the Kubernetes autoscaler's algorithm and on the smallest fixed cluster, and compares the results.
// - All started processes are stopped on exit.
// - Exits with 0 only if at least one action preceded its peak.

import { spawn } from "node:child_process";
import { Command } from "commander";
import { freeCores, warningsAfter, warningsBefore } from "./demo/busy.js";
import { type Course, createCourse } from "./demo/course.js";
import { type Distance, dailyDemand, dayMs, regionNames } from "./demo/day.js";
import { createDayClock } from "./demo/day-clock.js";
import { compare, type ShownDay, summaryOf } from "./demo/figures.js";
import { changeLine, intro, legend, loadLine, moveLine, type Scale } from "./demo/screen.js";
import { createStage } from "./demo/stage.js";
import { type Cleanup, runTrial } from "./live/cleanup.js";
import { printTable } from "./live/figures.js";
import { openScriptedDashboard } from "./live/scripted-dashboard.js";
import { nodeRangeOf, policyAt, refuse, scalingHorizon } from "./replay/options.js";
import { runPolicy, type TrialResult } from "./replay/trial.js";

const ceiling = { far: 100, near: 50 } as const;
const fill = { far: 0.45, near: 0.81 } as const;
/**
 * The scaling controller looks for cycles of 288 slots, and needs over three of them. A slot takes 3 s here, so a day
 * that scales must divide 864 s.
 */
const periods = { far: { secondsPerDay: 60, pastDays: 7 }, near: { secondsPerDay: 72, pastDays: 60 } } as const;
/** The fixed cluster moves nothing, so its day can pass this many times faster. */
const fixedSpeedUp = 4;
const sampleMs = 100;
const stayMs = 600_000;

const command = new Command("demo")
  .description(
    "Plays a synthetic day at high speed on a real cluster, which adds nodes before the load rises and removes them afterwards.",
  )
  .option("--seconds <count>", "duration of each run (default: one simulated day)")
  .option("--nodes <count>", "a range such as 2..5 scales with the forecast; a fixed count only moves data", "2..5")
  .option(
    "--enough <count>",
    "stop once this many scale-outs (or moves, with a fixed node count) have preceded their peak",
  )
  .option("--page <port>", "port of the dashboard, or off", "0")
  .option("--alone", "skip the comparison runs without forecasts")
  .allowExcessArguments(false)
  .parse();
const given = command.opts<{ seconds?: string; nodes: string; enough?: string; page: string; alone?: true }>();
const enough = given.enough === undefined ? Number.POSITIVE_INFINITY : Number(given.enough);
const { nodes, minNodes } = nodeRangeOf(given.nodes, 2);
const distance: Distance = minNodes === undefined ? "far" : "near";
const { secondsPerDay, pastDays } = periods[distance];
const shownMs = Number(given.seconds ?? secondsPerDay) * 1000;
if (!(shownMs >= 5000 && shownMs <= 3_600_000))
  refuse(`--seconds must be a number from 5 to 3600, not ${given.seconds}`);
const port = given.page === "off" ? undefined : Number(given.page.replace(/^127\.0\.0\.1:|^localhost:/, ""));
if (port !== undefined && !(Number.isInteger(port) && port >= 0 && port < 65_536))
  refuse(`--page must be a port of this machine or off, not ${given.page}`);
if (!(enough >= 1)) refuse(`--enough must be at least 1, not ${given.enough}`);

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const speed = dayMs / 1000 / secondsPerDay;
const days = pastDays + 2 + Math.ceil((shownMs * speed) / dayMs);
const demand = dailyDemand(days, nodes * ceiling[distance] * fill[distance], distance);
const fullShare = 0.85;
const pollMs = 1000;
const pollsPerLine = 2;
let order: readonly number[] = [];
const scale: Scale = {
  ceiling: ceiling[distance],
  fullShare,
  hoursPerSecond: speed / 3600,
  hourAtBegin: 0,
  regionOf: (fragment) => regionNames[order.indexOf(fragment) % regionNames.length] ?? `fragment ${fragment}`,
};

const options = {
  demand,
  nodes,
  minNodes,
  replicas: 1,
  ceiling: ceiling[distance],
  writeShare: 0.1,
  rows: 500,
  rowBytes: 1000,
  copyRate: 256,
  seed: 1,
  speed,
  sampleMs,
  fromMs: (pastDays + 1) * dayMs,
  pastMs: (pastDays * dayMs) / speed,
  warmMs: 0,
  judgedMs: shownMs,
  policy: {
    ...policyAt(sampleMs),
    ...(minNodes === undefined ? {} : { scaling: { horizonMs: scalingHorizon(sampleMs) } }),
  },
};

interface Shown {
  readonly result: TrialResult;
  readonly course: Course;
  readonly moves: number;
  /** Number of moves that started before the load peak they prepare for. */
  readonly ahead: number;
}

await runTrial(async (cleanup) => {
  for (const line of [...intro(distance, nodes, secondsPerDay), ...warningsBefore(await freeCores())]) print(line);
  const page = port === undefined ? undefined : await openScriptedDashboard(cleanup, port);
  const stage =
    page &&
    createStage(page, { speed, shownMs, lookMs: pollMs, ceiling: ceiling[distance], isScaled: minNodes !== undefined });
  print(`Starting the cluster with ${pastDays} days of synthetic load history to train the forecaster …`);
  const first = await day("predictive", cleanup, () => {
    if (page === undefined) return;
    print(`Dashboard: ${page.url}`);
    openBrowser(page.url);
  });
  const runs: ShownDay[] = [first];
  const early = first.ahead + first.course.cameEarly();
  if (early === 0)
    print("No action preceded its peak: the forecaster had too little time, or the machine was too busy.");
  if (given.alone !== true && !Number.isFinite(enough)) {
    const how = minNodes === undefined ? "" : ", as the Kubernetes autoscaler does";
    print(`\nThe same day again, without forecasts: the cluster only reacts to the current load${how} …`);
    stage?.turn();
    const second = await day("reactive", cleanup, () => undefined);
    const fixed = await fixedDay(cleanup);
    runs.push(second, fixed);
    const figures = compare(first, second, fixed, scale.ceiling);
    stage?.end(figures, summaryOf(figures));
    print("");
    printTable(figures.heads, figures.rows);
    print(summaryOf(figures));
  }
  for (const line of warningsAfter(runs.flatMap(({ result }) => result.meter.windows()))) print(line);
  if (runs.length > 1 && page !== undefined && page.viewers() > 0) await lookedAt(page.url);
  print("To try your own load: npx foreshard backtest --trace FILE.csv");
  return early > 0;

  /** Runs and displays one day. Stops early once `enough` actions have preceded their peaks. */
  async function day(mode: "predictive" | "reactive", outer: Cleanup, begun: () => void): Promise<Shown> {
    const seenMoves = new Set<number>();
    const course = createCourse(scale.ceiling * fullShare);
    let [ahead, polls] = [0, 0];
    const result = await runPolicy(mode, options, outer, (snapshot) => {
      const clock = createDayClock(snapshot.beganAtMs, speed);
      if (order !== snapshot.fragments) {
        order = snapshot.fragments;
        begun();
        print(legend(scale.ceiling));
      }
      for (const move of [...snapshot.moves].sort((a, b) => a.startedMs - b.startedMs)) {
        if (seenMoves.has(move.move) || move.startedMs < snapshot.beganAtMs) continue;
        seenMoves.add(move.move);
        if (move.cause !== "plan") continue;
        if (move.deadlineMs > move.startedMs) ahead++;
        // With autoscaling, moves are so frequent that they would hide the node changes.
        if (minNodes !== undefined) continue;
        print(moveLine({ ...move, why: clock.text(move.why, move.startedMs) }, snapshot.beganAtMs, scale));
      }
      const change = course.look(snapshot);
      if (change !== undefined)
        print(changeLine({ ...change, why: clock.text(change.why, change.atMs) }, snapshot.elapsedMs, scale));
      if (minNodes === undefined || polls++ % pollsPerLine === 0 || change !== undefined)
        print(loadLine(snapshot, scale));
      stage?.show(snapshot, course);
      return (minNodes === undefined ? ahead : course.cameEarly()) < enough;
    });
    return { result, course, moves: seenMoves.size, ahead };
  }
});

async function fixedDay(cleanup: Cleanup): Promise<ShownDay> {
  const count = minNodes === undefined ? nodes : Math.max(minNodes, Math.ceil(nodes * fill[distance]));
  const why = minNodes === undefined ? "without any moves" : "the fewest that hold the peak";
  print(`\nThe same day on ${count} fixed nodes, ${why} …`);
  const faster = { speed: fixedSpeedUp * speed, judgedMs: shownMs / fixedSpeedUp, pastMs: 0 };
  const result = await runPolicy("static", { ...options, ...faster, nodes: count, policy: {} }, cleanup, () => true);
  return { result, course: createCourse(scale.ceiling) };
}

/** Does nothing without a desktop session. */
function openBrowser(url: string): void {
  const hasScreen = process.stdout.isTTY && (process.env.DISPLAY ?? process.env.WAYLAND_DISPLAY ?? "") !== "";
  if (!hasScreen) return;
  spawn("xdg-open", [url], { stdio: "ignore", detached: true })
    .on("error", () => undefined)
    .unref();
}

/** Keeps serving the results until Ctrl-C, or for ten minutes. */
function lookedAt(url: string): Promise<void> {
  print(`The results remain visible at ${url} until Ctrl-C.`);
  return new Promise((resolve) => setTimeout(resolve, stayMs));
}
