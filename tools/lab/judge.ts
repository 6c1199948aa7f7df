#!/usr/bin/env node
// Runs the consistency checkers on a saved history file.

import { readFile } from "node:fs/promises";
import { Command } from "commander";
import { printProgress } from "./live/figures.js";
import { checkHistory } from "./workload/keys/checks.js";
import { historyOf } from "./workload/keys/history-file.js";
import { describe, passed } from "./workload/verdict.js";

const shown = 5;
const command = new Command("judge")
  .description("Checks a history written by `npm run chaos -- --history FILE` or `npm run simulate -- --history FILE`.")
  .argument("<file>", "the history file; see docs/internals/testing.md for its format")
  .option(
    "--late",
    "allow a rejected write to be applied later, as the simulated network can duplicate requests",
    false,
  )
  .parse();
const [file = ""] = command.args;
const { late } = command.opts<{ late: boolean }>();

const text = await readFile(file, "utf8").catch(() => undefined);
const history = text === undefined ? undefined : historyOf(text);
if (history === undefined || !history.ok) {
  printProgress(
    history === undefined ? `NOT_FOUND: ${file} cannot be read` : `${history.fault.code}: ${history.fault.message}`,
  );
  process.exit(1);
}
const verdicts = checkHistory(history.value, 1, late);
for (const verdict of verdicts) {
  printProgress(describe(verdict));
  for (const violation of verdict.violations.slice(0, shown)) printProgress(`  ${violation}`);
}
process.exit(verdicts.every(passed) ? 0 : 1);
