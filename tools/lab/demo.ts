#!/usr/bin/env node

// Plays one tenant's launch on two real clusters side by side. One is told in advance, and the other only reacts.
// - All started processes are stopped on exit.
// - Exits with 0 only if at least one move preceded the launch.

import { spawn } from "node:child_process";
import { Command } from "commander";
import {
  freeCores,
  headLine,
  loadLine,
  moveLine,
  resultRows,
  type Side,
  warningsAfter,
  warningsBefore,
} from "./demo/screen.js";
import { startLaunchCluster } from "./launch/cluster.js";
import { type Conditions, hotTenant, launchCapacity, launchOf, tenants } from "./launch/conditions.js";
import { LaunchTrial } from "./launch/trial.js";
import { type Cleanup, runTrial } from "./live/cleanup.js";
import { printTable } from "./live/figures.js";
import { observing } from "./live/loops.js";
import { Meter } from "./replay/meter.js";
import { nodeRangeOf, refuse } from "./replay/options.js";

const notice = 80;
const secondsPerLine = 5;
const pollMs = 500;

const given = new Command("demo")
  .description("Plays a tenant's launch on two real clusters. One is told in advance, and the other only reacts.")
  .option("--seconds <count>", "duration of the launch", "90")
  .option("--nodes <count>", "nodes of each cluster; a range such as 3..6 also scales it", "6")
  .option("--enough <count>", "stop once this many moves have preceded the launch; implies --alone")
  .option("--page <port>", "port of the dashboard, or off", "0")
  .option("--alone", "skip the cluster that only reacts")
  .allowExcessArguments(false)
  .parse()
  .opts<{ seconds: string; nodes: string; enough?: string; page: string; alone?: true }>();
const enough = given.enough === undefined ? Number.POSITIVE_INFINITY : Number(given.enough);
const { nodes } = nodeRangeOf(given.nodes, 2);
const seconds = Math.ceil(Number(given.seconds));
if (!(seconds >= 5 && seconds <= 3600)) refuse(`--seconds must be a number from 5 to 3600, not ${given.seconds}`);
const port = given.page === "off" ? undefined : Number(given.page.replace(/^127\.0\.0\.1:|^localhost:/, ""));
if (port !== undefined && !(Number.isInteger(port) && port >= 0 && port < 65_536))
  refuse(`--page must be a port of this machine or off, not ${given.page}`);
if (!(enough >= 1)) refuse(`--enough must be at least 1, not ${given.enough}`);

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const launch: Conditions = { ...launchOf({ notice, seconds }, nodes), nodes: given.nodes };
const reactive: Conditions = { ...launch, isAnnounced: false, policy: { mode: "reactive" } };

interface Shown {
  readonly title: string;
  readonly trial: LaunchTrial;
}

await runTrial(async (cleanup) => {
  const rate = launch.bursts[0]?.rate;
  print(
    `${given.nodes} nodes serve ${launchCapacity} requests/s each, and ${tenants.length} tenants share ${launch.baseRate}.`,
  );
  print(`Tenant ${hotTenant} lives on one node. Its launch will add ${rate} requests/s for ${seconds} s.`);
  for (const line of warningsBefore(await freeCores())) print(line);
  const announced = await open(cleanup, "announced", launch, port);
  const isAlone = given.alone === true || Number.isFinite(enough);
  const shown = isAlone
    ? [announced]
    : [announced, await open(cleanup, "reactive", reactive, port === undefined ? undefined : 0)];
  print(`\nforeshard expect --tenant ${hotTenant} --at +${notice}s --for ${seconds}s --rate ${rate}\n`);
  print(headLine(shown.map(({ title }) => title)));

  const early = () => announced.trial.observed().transfers.filter(({ atS }) => atS >= 0 && atS < notice);
  let [lines, moves] = [0, 0];
  const show = (elapsedS: number): void => {
    for (const move of early().slice(moves)) print(moveLine(move, notice));
    moves = early().length;
    // The second must be over, and its replies must have arrived.
    if (elapsedS >= lines * secondsPerLine + 1.5) print(loadLine(secondsPerLine * lines++, shown.map(sideOf)));
    if (moves >= enough) announced.trial.stop();
  };
  await observing(Promise.all(shown.map(({ trial }) => trial.run())), show, pollMs);

  const sides = shown.map(sideOf);
  if (moves < enough) printTable(["", ...sides.map(({ title }) => title)], resultRows(sides));
  if (moves === 0) print(`No move preceded the launch. The cluster's answer was: ${announced.trial.answer?.summary}`);
  for (const line of warningsAfter(new Meter(() => sideOf(announced).observed.others).windows())) print(line);
  print("To announce a launch yourself, follow docs/start/tutorial.md");
  return moves > 0;
});

function sideOf({ title, trial }: Shown): Side {
  return { title, conditions: trial.conditions, observed: trial.observed() };
}

async function open(cleanup: Cleanup, title: string, conditions: Conditions, pagePort?: number): Promise<Shown> {
  print(`Starting the ${title} cluster …`);
  const page = pagePort === undefined ? [] : ["--page", `127.0.0.1:${pagePort}`];
  const running = await startLaunchCluster(cleanup, {
    ...conditions,
    startOptions: [...conditions.startOptions, ...page],
  });
  const { pageUrl } = running.cluster.ready;
  if (pageUrl !== undefined) print(`Dashboard: ${pageUrl}`);
  if (pageUrl !== undefined && conditions.isAnnounced) openBrowser(pageUrl);
  return { title, trial: new LaunchTrial(cleanup, running, conditions) };
}

/** Does nothing without a desktop session. */
function openBrowser(url: string): void {
  const hasScreen = process.stdout.isTTY && (process.env.DISPLAY ?? process.env.WAYLAND_DISPLAY ?? "") !== "";
  if (!hasScreen) return;
  spawn("xdg-open", [url], { stdio: "ignore", detached: true })
    .on("error", () => undefined)
    .unref();
}
