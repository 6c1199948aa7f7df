// Generates the marked sections of the manual's benchmark pages from the files in docs/benchmarks.
// Invariant: every section has a file, and every file has a section.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { currentBuild } from "../upgrade/release.js";
import { type Backtests, backtestReportOf, backtestsSchema } from "./backtests.js";
import { excerptOf, parseSelection } from "./excerpt.js";
import { type Forecasts, forecastReportOf, forecastsSchema } from "./forecasts.js";
import { type Recorded, recordedReportOf, recordedSchema } from "./recorded.js";
import { reportOf } from "./report.js";
import { type Results, resultsSchema } from "./results.js";
import { type SavedRuns, savedRunsSchema, scalingReportOf } from "./scaling.js";
import { type SoakResults, soakReportOf, soakSchema } from "./soak.js";

type Saved = Results | Backtests | SoakResults | SavedRuns | Forecasts | Recorded;

export const pageFiles: readonly string[] = ["reference/benchmarks.md", "benchmarks/results.md"].map((page) =>
  join(currentBuild, "docs", page),
);
const resultsFolder = join(currentBuild, "docs", "benchmarks");
const endMarker = "<!-- end of results -->";
const section = /(<!-- results: (\S+)(.*?) -->).*?(<!--.*?-->|$)/gs;

/** Results by file name. */
export function savedResults(): ReadonlyMap<string, Saved> {
  const files = existsSync(resultsFolder) ? readdirSync(resultsFolder).filter((file) => file.endsWith(".json")) : [];
  return new Map(files.map((file) => [file, readResults(file)]));
}

function readResults(file: string): Saved {
  try {
    return resultsSchema
      .or(backtestsSchema)
      .or(soakSchema)
      .or(savedRunsSchema)
      .or(forecastsSchema)
      .or(recordedSchema)
      .parse(JSON.parse(readFileSync(join(resultsFolder, file), "utf8")));
  } catch (cause) {
    throw new Error(`docs/benchmarks/${file} is not the saved result of a benchmark or check; write it again`, {
      cause,
    });
  }
}

export function requireSections(pages: readonly string[], saved: ReadonlyMap<string, Saved>): void {
  for (const file of saved.keys()) {
    const start = `<!-- results: ${file} `;
    if (!pages.some((page) => page.includes(start)))
      throw new Error(`the manual has no section for ${file}; add the lines ${start}--> and ${endMarker}`);
  }
}

export function withTables(page: string, saved: ReadonlyMap<string, Saved>): string {
  return page.replace(section, (_, marker: string, file: string, selection: string, nextMarker: string) => {
    if (nextMarker !== endMarker) throw new Error(`the section for ${file} must end with ${endMarker}`);
    const results = saved.get(file);
    if (results === undefined)
      throw new Error(`${file} is missing; run its benchmark and save the result as docs/benchmarks/${file}`);
    return [marker, excerptOf(textOf(results), parseSelection(selection)), endMarker].join("\n\n");
  });
}

function textOf(results: Saved): string {
  if ("traces" in results) return backtestReportOf(results);
  if ("tables" in results) return recordedReportOf(results);
  if ("accuracy" in results) return forecastReportOf(results);
  if ("scores" in results) return scalingReportOf(results);
  return "trends" in results ? soakReportOf(results) : reportOf(results);
}
