// Saves the results of the scaling experiment, so that further days can be added.
// Invariant: all runs in a file had the same conditions.

import { existsSync } from "node:fs";
import { readFile, rename, writeFile } from "node:fs/promises";
import { type SavedRuns, savedRunsSchema } from "./scaling.js";

/** Undefined if there is no such file. */
export async function loadRuns(file: string, conditions: SavedRuns["conditions"]): Promise<SavedRuns | undefined> {
  if (!existsSync(file)) return undefined;
  const saved = parse(await readFile(file, "utf8"));
  if (saved === undefined) throw new Error(`${file} does not contain runs of this check; name another file`);
  for (const name of Object.keys({ ...saved.conditions, ...conditions })) {
    const [known, value] = [saved.conditions[name] ?? "unset", conditions[name] ?? "unset"];
    if (value !== known)
      throw new Error(
        `the runs in ${file} had ${name} ${known}, not ${value}; use the same options, or name another file`,
      );
  }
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
