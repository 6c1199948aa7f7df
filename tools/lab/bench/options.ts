// Common options and runner for benchmarks. The exit code reflects correctness, never speed.

import { Command } from "commander";
import { integerIn, wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { type NodeLimits, nodeLimitsOf, withNodeLimitOptions } from "../live/node-limits.js";

export interface BenchOptions extends NodeLimits {
  readonly isJson: boolean;
  readonly seed: number;
  readonly tries: number;
}

export interface BenchDefinition {
  readonly name: string;
  readonly description: string;
  readonly tries: number;
  /** Whether the benchmark runs nodes, and therefore accepts --node-cpu. */
  readonly hasNodes?: true;
}

/** `bench` returns whether its correctness checks passed. */
export async function runBench(
  about: BenchDefinition,
  bench: (choice: BenchOptions, cleanup: Cleanup) => Promise<boolean>,
): Promise<void> {
  const command = new Command(about.name)
    .description(about.description)
    .option("--json", "print the results as JSON")
    .option("--seed <number>", "random seed of the workload", integerIn(0), 1)
    .option("--tries <count>", "repetitions of each measurement", wholeNumber, about.tries)
    .allowExcessArguments(false);
  if (about.hasNodes) withNodeLimitOptions(command);
  command.parse();
  const { json, seed, tries } = command.opts<{ json?: true; seed: number; tries: number }>();
  const choice = { isJson: json === true, seed, tries };
  await runTrial((cleanup) => bench({ ...choice, ...nodeLimitsOf(command.opts()) }, cleanup));
}
