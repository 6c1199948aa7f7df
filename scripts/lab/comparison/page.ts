// Generates the marked sections of docs/reference/benchmarks.md from the files in docs/benchmarks.
// Invariant: every section has a file, and every file has a section.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { currentBuild } from "../upgrade/release.js";
import { type Backtests, backtestReportOf, backtestsSchema } from "./backtests.js";
import { type Forecasts, forecastReportOf, forecastsSchema } from "./forecasts.js";
import { type Recorded, recordedReportOf, recordedSchema } from "./recorded.js";
import { reportOf } from "./report.js";
import { type Results, resultsSchema } from "./results.js";
import { type SavedRuns, savedRunsSchema, scalingReportOf } from "./scaling.js";
import { type SoakResults, soakReportOf, soakSchema } from "./soak.js";

type Saved = Results | Backtests | SoakResults | SavedRuns | Forecasts | Recorded;

export const pageFile = join(currentBuild, "docs", "reference", "benchmarks.md");
const resultsFolder = join(currentBuild, "docs", "benchmarks");
const endMarker = "<!-- end of results -->";
const startMarker = (file: string): string => `<!-- results: ${file} -->`;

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

export function withTables(page: string, saved: ReadonlyMap<string, Saved>): string {
  for (const file of saved.keys())
    if (!page.includes(startMarker(file)))
      throw new Error(`the page has no section for ${file}; add the lines ${startMarker(file)} and ${endMarker}`);
  return page.replace(/<!-- results: (\S+) -->.*?(<!--.*?-->|$)/gs, (_, file: string, nextMarker: string) => {
    if (nextMarker !== endMarker) throw new Error(`the section for ${file} must end with ${endMarker}`);
    const results = saved.get(file);
    if (results === undefined)
      throw new Error(`${file} is missing; run its benchmark and save the result as docs/benchmarks/${file}`);
    return [startMarker(file), textOf(results), endMarker].join("\n\n");
  });
}

function textOf(results: Saved): string {
  if ("traces" in results) return backtestReportOf(results);
  if ("tables" in results) return recordedReportOf(results);
  if ("accuracy" in results) return forecastReportOf(results);
  if ("scores" in results) return scalingReportOf(results);
  return "trends" in results ? soakReportOf(results) : reportOf(results);
}
