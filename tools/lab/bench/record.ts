#!/usr/bin/env node
// Runs a benchmark or check, and saves the tables that it prints for docs/reference/benchmarks.md.
// Invariant: a run that prints no table leaves the saved result unchanged. A run that fails is saved as failed.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { provenance } from "../comparison/provenance.js";
import { printedTableSchema, type Recorded, recordedSchema } from "../comparison/recorded.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { tablesFileVariable } from "../live/figures.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { currentBuild } from "../upgrade/release.js";

const scripts: readonly string[] = ["bench", "check", "chaos", "replay"];
const example = "`bench resize --rows 600000`";

const [file = "", ...given] = new Command("bench record")
  .description("Runs a benchmark or check, and saves its tables with the command, the commit and the hardware.")
  .argument("<file>", "the JSON file to write")
  .argument("[command...]", `for example ${example} (default: the command that is saved in the file)`)
  .passThroughOptions()
  .parse().args;

async function savedArgs(): Promise<string[]> {
  try {
    return recordedSchema.parse(JSON.parse(await readFile(file, "utf8"))).args;
  } catch (cause) {
    throw new Error(`${file} contains no command to repeat; add one, such as ${example}`, { cause });
  }
}

function argvOf([script = "", ...rest]: readonly string[]): string[] {
  if (script === "bench" || script === "check") return [join(currentBuild, "tools", "lab", "run.mjs"), script, ...rest];
  return [fileURLToPath(new URL(`../${script}.js`, import.meta.url)), ...rest];
}

async function runProgram(args: readonly string[], cleanup: Cleanup): Promise<Pick<Recorded, "passed" | "tables">> {
  const tablesFile = join(await temporaryFolder(cleanup), "tables.jsonl");
  await writeFile(tablesFile, "");
  const child = spawn(process.execPath, argvOf(args), {
    stdio: "inherit",
    env: { ...process.env, [tablesFileVariable]: tablesFile },
  });
  const exited = once(child, "exit");
  cleanup.later(() => {
    child.kill("SIGTERM");
    return exited;
  });
  await exited;
  if (cleanup.hasStarted()) throw new Error("interrupted");
  const lines = (await readFile(tablesFile, "utf8")).split("\n").filter(Boolean);
  return { passed: child.exitCode === 0, tables: lines.map((line) => printedTableSchema.parse(JSON.parse(line))) };
}

await runTrial(async (cleanup) => {
  const args = given.length > 0 ? given : await savedArgs();
  const [group = "", ...rest] = args;
  if (!scripts.includes(group))
    throw new Error(`the command must start with bench, check, chaos or replay, as in ${example}`);
  const origin = { command: ["npm run", group, "--", ...rest].join(" "), ...(await provenance()) };
  const recorded: Recorded = { ...origin, args, ...(await runProgram(args, cleanup)) };
  if (recorded.tables.length === 0)
    throw new Error(`the command printed no table, so ${file} was not written; check its messages, and omit --json`);
  await writeFile(file, `${JSON.stringify(recorded)}\n`);
  return recorded.passed;
});
