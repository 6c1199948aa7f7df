// Fills the marked sections of the manual's benchmark pages from the files in docs/benchmarks.
// Invariant: the pages have one section for each entry of `published`, and the folder has no other results.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { currentBuild } from "../upgrade/release.js";
import { originSchema, originText, table } from "./markdown.js";
import { published } from "./published.js";

export const pageFiles = ["reference/benchmarks.md", "internals/benchmark-methods.md"].map((page) =>
  join(currentBuild, "docs", page),
);
const resultsFolder = join(currentBuild, "docs", "benchmarks");
const endMarker = "<!-- end of results -->";
const section = /(<!-- results: (\S+) -->).*?(<!--.*?-->|$)/gs;

/** The parsed JSON of each saved result, by file name. */
export function savedResults(): ReadonlyMap<string, unknown> {
  const files = existsSync(resultsFolder) ? readdirSync(resultsFolder).filter((file) => file.endsWith(".json")) : [];
  return new Map(files.map((file) => [file, JSON.parse(readFileSync(join(resultsFolder, file), "utf8"))]));
}

export function requireSections(page: string, saved: ReadonlyMap<string, unknown>): void {
  for (const file of new Set([...published.keys(), ...saved.keys()])) {
    const start = `<!-- results: ${file} -->`;
    if (!page.includes(start))
      throw new Error(`the manual has no section for ${file}; add the lines ${start} and ${endMarker}`);
  }
}

export function withTables(page: string, saved: ReadonlyMap<string, unknown>): string {
  return page.replace(section, (_, marker: string, file: string, nextMarker: string) => {
    if (nextMarker !== endMarker) throw new Error(`the section for ${file} must end with ${endMarker}`);
    return [marker, sectionText(file, saved.get(file)), endMarker].join("\n\n");
  });
}

function sectionText(file: string, saved: unknown): string {
  const tableOf = published.get(file);
  if (tableOf === undefined) throw new Error(`${file} has no table; add one to tools/lab/comparison/published.ts`);
  if (saved === undefined) return "No current result is saved.";
  try {
    const { head, rows, note, hasFailed } = tableOf(saved);
    const caption = [originText(originSchema.parse(saved)), note ?? [], hasFailed ? "**The run failed.**" : []];
    return `${table(head, rows)}\n\n${caption.flat().join(" ")}`;
  } catch (cause) {
    throw new Error(`docs/benchmarks/${file} lacks a figure of its table: ${cause}`, { cause });
  }
}
