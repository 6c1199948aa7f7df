#!/usr/bin/env node
// Checks on real nodes that a tenant which outgrows a node is spread in time.

import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { Command, Option } from "commander";
import { provenance } from "../comparison/provenance.js";
import { type Recorded, recordedSchema } from "../comparison/recorded.js";
import { loadFolder, startLaunchCluster } from "../launch/cluster.js";
import { burstsOf, type Conditions, cycleSeconds, launchOf, measuredLaunchOf } from "../launch/conditions.js";
import {
  announcedRow,
  burstsRow,
  hasPassed,
  head,
  launchAtS,
  measuredRows,
  type Run,
  scoreOf,
  titles,
  unannouncedRow,
} from "../launch/score.js";
import { LaunchTrial } from "../launch/trial.js";
import { integerIn } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printProgress, printTable } from "../live/figures.js";
import { errorsText, summarize } from "../load/statistics.js";

const parts = ["range", "hash", "unannounced", "measured", "bursts"] as const;
type Part = (typeof parts)[number];

interface Options {
  readonly parts: readonly Part[];
  readonly notice: number;
  readonly seconds: number;
  readonly cycles: number;
  readonly rows: number;
  readonly verbose?: true;
  readonly json?: string;
}

const command = new Command("check launch")
  .description("Lets one tenant outgrow a node, with and without notice. Each part takes 7 to 10 minutes.")
  .addOption(new Option("--parts <names...>", "parts to run").choices(parts).default(parts, "all"))
  .option("--notice <seconds>", "time from the announcement to the launch", integerIn(1), 305)
  .option("--seconds <count>", "duration of the launch; `unannounced` needs over 60", integerIn(1), 120)
  .option("--cycles <count>", "cycles of the recurring bursts", integerIn(2), 8)
  .option("--rows <count>", "rows of 1 kB of the tenant in `measured`", integerIn(1000), 220_000)
  .option("--verbose", "also print each move")
  .option("--json <file>", "save the table for `bench tables`, keeping other parts of the same commit and options")
  .parse();
const options = command.opts<Options>();

const runners: Readonly<Record<Part, (cleanup: Cleanup) => Promise<string[][]>>> = {
  range: async (cleanup) => [announcedRow(titles.range, await play(cleanup, titles.range, launchOf(options)))],
  async hash(cleanup) {
    return [announcedRow(titles.hash, await play(cleanup, titles.hash, { ...launchOf(options), layout: "hash" }))];
  },
  async unannounced(cleanup) {
    return [unannouncedRow(await play(cleanup, titles.unannounced, { ...launchOf(options), isAnnounced: false }))];
  },
  // Side by side, so that both have the same machine.
  async measured(cleanup) {
    const conditions = measuredLaunchOf(options, options.rows);
    printProgress(`loading ${options.rows} rows, without limits`);
    const folder = await loadFolder(cleanup, conditions);
    const runs = await Promise.all([
      play(cleanup, titles.measured, conditions, folder),
      play(cleanup, titles.measuredUnannounced, { ...conditions, isAnnounced: false }, folder),
    ]);
    return measuredRows(...runs);
  },
  bursts: async (cleanup) => [burstsRow(await play(cleanup, "recurring bursts", burstsOf(options.cycles)))],
};

async function play(cleanup: Cleanup, title: string, conditions: Conditions, folder?: string): Promise<Run> {
  const running = await startLaunchCluster(cleanup, conditions, folder);
  printProgress(`${title}: ${conditions.seconds} s`);
  const trial = new LaunchTrial(cleanup, running, conditions);
  const run = { conditions, observed: await trial.run() };
  const oomKills = running.cluster.limiter?.usage().oomKills ?? 0;
  const answer = trial.answer === undefined ? [] : [`expect: ${trial.answer.summary}`];
  const lines = [...answer, ...linesOf(run), ...(oomKills > 0 ? [`${oomKills} nodes ran out of memory`] : [])];
  process.stdout.write(`${[`\n${title}`, ...lines].join("\n  ")}\n`);
  return run;
}

function linesOf(run: Run): string[] {
  const { conditions, observed } = run;
  const { hot, others, transfers, plan } = observed;
  const line = (fromS: number, toS?: number): string => scoreOf(observed, conditions, fromS, toS).line;
  const [atS, isRecurring] = [launchAtS(run), conditions.bursts.length > 1];
  const seconds = isRecurring
    ? Array.from({ length: options.cycles }, (_, cycle) => {
        const score = scoreOf(observed, conditions, cycle * cycleSeconds, (cycle + 1) * cycleSeconds);
        return `cycle ${cycle + 1}  ${score.line}  ${score.moves} moves`;
      })
    : [
        "plan, before the launch:",
        ...plan
          .trimEnd()
          .split("\n")
          .map((text) => `  ${text}`),
        `before  ${line(0, atS)}`,
        `launch  ${line(atS)}`,
      ];
  const { lagMs } = summarize([...hot, ...others]);
  return [
    ...seconds,
    `hot: ${errorsText(summarize(hot))}; others: ${errorsText(summarize(others))}; sent up to ${lagMs.toFixed(0)} ms late`,
    ...(options.verbose ? transfers : []).map(
      ({ atS, fragment, from, to, why }) => `${atS.toFixed(1)} s: fragment ${fragment} from ${from} to ${to}: ${why}`,
    ),
  ];
}

async function save(file: string, rows: readonly string[][]): Promise<void> {
  const changed = (["notice", "seconds", "cycles", "rows"] as const).filter(
    (name) => command.getOptionValueSource(name) === "cli",
  );
  const args = ["check", "launch", ...changed.flatMap((name) => [`--${name}`, String(options[name])])];
  const origin = { command: `npm run check -- ${args.slice(1).join(" ")}`, ...(await provenance()) };
  const earlier = existsSync(file) ? recordedSchema.parse(JSON.parse(await readFile(file, "utf8"))) : undefined;
  const kept = earlier?.commit === origin.commit && earlier.command === origin.command ? earlier.tables[0]?.rows : [];
  const known = [...rows, ...(kept ?? [])];
  const all = Object.values(titles).flatMap((title) => known.filter(([first]) => first === title).slice(0, 1));
  const recorded: Recorded = { ...origin, args, passed: hasPassed(all), tables: [{ head, rows: all }] };
  await writeFile(file, `${JSON.stringify(recorded)}\n`);
}

await runTrial(async (cleanup) => {
  const rows: string[][] = [];
  for (const part of options.parts) {
    rows.push(...(await withCleanup(cleanup, runners[part])));
    if (options.json !== undefined) await save(options.json, rows);
  }
  printTable(head, rows);
  return hasPassed(rows);
});
