#!/usr/bin/env node
// Writes saved benchmark results into the manual.

import { readFile, writeFile } from "node:fs/promises";
import { Command } from "commander";
import { pageFiles, requireSections, savedResults, withTables } from "../comparison/page.js";
import { runTrial } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";

new Command("bench tables")
  .description("Fills the marked sections of the manual from the JSON files in docs/benchmarks.")
  .parse();

await runTrial(async () => {
  const saved = savedResults();
  const pages = await Promise.all(pageFiles.map((file) => readFile(file, "utf8")));
  requireSections(pages.join(), saved);
  for (const [at, file] of pageFiles.entries()) await writeFile(file, withTables(pages[at] ?? "", saved));
  printProgress(saved.size === 0 ? "docs/benchmarks has no results" : `wrote ${[...saved.keys()].join(", ")}`);
  return true;
});
