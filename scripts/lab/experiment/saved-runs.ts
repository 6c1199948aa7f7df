// Saves the finished runs of the scaling experiment, which takes hours, so that it can be continued.
// Invariant: all runs in a file had the same conditions and the same load.

import { existsSync } from "node:fs";
import { readFile, rename, writeFile } from "node:fs/promises";
import * as z from "zod";
import { originSchema } from "../comparison/markdown.js";
import { policies } from "./score.js";

const subject = { trace: z.string(), policy: z.enum(policies) };

const score = z.object({
  ...subject,
  run: z.int(),
  commit: z.string(),
  nodes: z.array(z.int()).readonly(),
  violations: z.array(z.int()).readonly(),
  rejected: z.number(),
  failed: z.number(),
  lost: z.number(),
  nodeHours: z.number(),
  movedBytes: z.number(),
  machineSpeed: z.number(),
  calibration: z.object({
    estimatedQps: z.number(),
    uncertainty: z.number(),
    startMs: z.number().optional(),
    copyMs: z.number().optional(),
  }),
});

export const savedRunsSchema = originSchema.extend({
  conditions: z.record(z.string(), z.number().or(z.boolean())),
  nodeCapacity: z.number(),
  scores: z.array(score),
  /** Empty until all runs have finished. */
  predictions: z.array(z.object({ ...subject, nodeHours: z.number(), violatedShare: z.number() })).readonly(),
});

export type SavedRuns = z.infer<typeof savedRunsSchema>;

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
