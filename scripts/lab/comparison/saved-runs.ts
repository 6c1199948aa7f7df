// Saves the finished runs of the scaling experiment, which takes hours, so that it can be continued.
// Invariant: all runs in a file had the same conditions and the same load.

import { existsSync } from "node:fs";
import { readFile, rename, writeFile } from "node:fs/promises";
import { type SavedRuns, savedRunsSchema } from "./scaling.js";

/** Undefined if there is no such file. `nodeCapacity` is undefined if the saved one is to be used. */
export async function loadRuns(
  file: string,
  conditions: SavedRuns["conditions"],
  nodeCapacity: number | undefined,
): Promise<SavedRuns | undefined> {
  if (!existsSync(file)) return undefined;
  const saved = parse(await readFile(file, "utf8"));
  if (saved === undefined) throw new Error(`${file} does not contain runs of this check; name another file`);
  const known: SavedRuns["conditions"] = { ...saved.conditions, nodeCapacity: saved.nodeCapacity };
  for (const [name, value] of Object.entries({ ...conditions, nodeCapacity }))
    if (value !== undefined && value !== known[name])
      throw new Error(
        `the runs in ${file} had ${name} ${known[name]}, not ${value}; use the same options, or name another file`,
      );
  return saved;
}

/** Replaces the file atomically. */
export async function saveRuns(file: string, runs: SavedRuns): Promise<void> {
  await writeFile(`${file}.new`, `${JSON.stringify(runs)}\n`);
  await rename(`${file}.new`, file);
}

function parse(text: string): SavedRuns | undefined {
  try {
    return savedRunsSchema.safeParse(JSON.parse(text)).data;
  } catch {
    return undefined;
  }
}
