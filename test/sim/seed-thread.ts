// Runs one seed in a worker thread, so that tests of many seeds use all cores.

import { loadHash } from "../../cluster/platform/hash.js";
import { realCast } from "./actors.js";
import { runCombined } from "./combined/run.js";
import { mutants } from "./mutants.js";
import { type RunReport, run } from "./run.js";

export interface SeedJob {
  readonly seed: number;
  readonly seconds: number;
  readonly nodes: number;
  /** Name of the bug to inject. */
  readonly mutant?: string | undefined;
  readonly combined?: boolean;
  readonly cached?: boolean;
  readonly files?: boolean;
  readonly wild?: boolean;
}

const hash = await loadHash();

export default async function runSeed({ mutant: name, combined, ...size }: SeedJob): Promise<RunReport> {
  const mutant = mutants.find((one) => one.name === name);
  if (name !== undefined && mutant === undefined) throw new Error(`unknown mutant ${name}`);
  const options = { ...size, cast: realCast(hash), hash, mutant };
  return combined === true || mutant?.features !== undefined ? runCombined(options) : run(options).report;
}
