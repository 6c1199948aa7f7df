#!/usr/bin/env node
// Compares Foreshard with other stores at equal durability, and with earlier commits. One system runs at a time, and
// rounds are interleaved. The exit code reflects failed requests, never speed.

import { mkdir, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { Command, Option } from "commander";
import { measureRound } from "../comparison/measure.js";
import { defaultSystems } from "../comparison/names.js";
import { provenance } from "../comparison/provenance.js";
import { reportOf } from "../comparison/report.js";
import { failedRequests, type Results, type Round, type Settings } from "../comparison/results.js";
import { prepareSystem, type System } from "../comparison/systems.js";
import { integerIn, wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { reportingSteal } from "../live/machine-speed.js";

interface Options extends Omit<Settings, "warmSeconds" | "settleSeconds" | "idleSeconds" | "valueBytes"> {
  readonly systems: readonly string[];
  readonly warm: number;
  readonly settle: number;
  readonly idle: number;
  readonly json?: string;
  readonly smoke?: true;
}

const systemsHelp = `
Systems:
  foreshard          three NATS servers, client library
  foreshard-plain    three NATS servers, plain NATS requests
  foreshard-1        one NATS server, so one durable copy; also foreshard-1-plain
  NAME@COMMIT        one of the above, built from git: foreshard@2d56c26f is release 0.3
  postgres           PostgreSQL with two standbys, one of which must confirm each commit
  mongodb            a replica set of three members, with majority writes
  etcd               three members
  kv                 a JetStream key-value bucket on three servers`;

const command = new Command("bench peers")
  .description("Measures CPU, latency and peak throughput of stores that sync two of three copies before replying.")
  .option("--systems <names>", "comma-separated systems", (text): readonly string[] => text.split(","), defaultSystems)
  .addOption(new Option("--isolation <kind>", "of Foreshard").choices(["threads", "processes"]).default("threads"))
  .option("--rounds <count>", "repetitions of each measurement", wholeNumber, 3)
  .option("--seconds <count>", "length of each measurement under load", wholeNumber, 3)
  .option("--warm <seconds>", "warm-up after the rows are loaded", wholeNumber, 10)
  .option("--settle <seconds>", "first period without load, which is measured separately", wholeNumber, 0)
  .option("--idle <seconds>", "length of the measurement of idle CPU", wholeNumber, 0)
  .option("--rates <numbers>", "fixed rates, in requests/s", (text) => text.split(",").map(wholeNumber), [200, 1000])
  .option("--callers <count>", "concurrent callers for the peaks", wholeNumber, 128)
  .option(
    "--clients <count>",
    "separate clients with one caller each, for further peaks; 0 skips them",
    integerIn(0),
    64,
  )
  .option("--rows <count>", "rows in the table", wholeNumber, 10_000)
  .option("--fragments <count>", "fragments of the Foreshard table", wholeNumber, 16)
  .option("--json <file>", "also save every measurement, with the commit and the hardware")
  .addOption(new Option("--smoke", "one short round").implies({ rounds: 1, seconds: 1, warm: 1, rows: 500 }))
  .addHelpText("after", systemsHelp)
  .parse();

/** The command that repeats this run, without the output file. */
function commandLine(): string {
  const given = Object.entries(command.opts())
    .filter(([name]) => name !== "json" && command.getOptionValueSource(name) === "cli")
    .map(([name, value]) => (value === true ? `--${name}` : `--${name} ${value}`));
  return ["npm run bench -- peers", ...given].join(" ");
}

async function compare(cleanup: Cleanup): Promise<boolean> {
  const { systems: names, json, smoke, warm, settle, idle, ...rest } = command.opts<Options>();
  const settings: Settings = { ...rest, warmSeconds: warm, settleSeconds: settle, idleSeconds: idle, valueBytes: 1000 };
  if (json !== undefined) await mkdir(dirname(json), { recursive: true });
  const origin = { command: commandLine(), ...(await provenance()) };
  const systems: (System & { readonly rounds: Round[] })[] = [];
  for (const name of new Set(names)) systems.push({ ...(await prepareSystem(name, settings)), rounds: [] });
  for (let round = 1; round <= settings.rounds; round++)
    for (const { peer, rounds } of round % 2 === 1 ? systems : systems.toReversed()) {
      printProgress(`round ${round} of ${settings.rounds}: ${peer.name}`);
      rounds.push(await reportingSteal(() => withCleanup(cleanup, (own) => measureRound(own, peer, settings, round))));
    }
  const results: Results = { ...origin, settings, systems: systems.map(({ peer, ...result }) => result) };
  process.stdout.write(`${reportOf(results)}\n`);
  if (json !== undefined) await writeFile(json, `${JSON.stringify(results, null, 2)}\n`);
  return systems.every((system) => failedRequests(system) === 0);
}

await runTrial(compare);
