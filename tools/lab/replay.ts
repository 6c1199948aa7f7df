#!/usr/bin/env node
// Replays a recorded load at high speed against one real cluster per policy, and compares latency and errors as seen by
// clients.

import { runTrial } from "./live/cleanup.js";
import { printProgress } from "./live/figures.js";
import { parseOptions, prepareReplay } from "./replay/options.js";
import { printScores, scoreOf, writePlots } from "./replay/report.js";
import { statusLine } from "./replay/status.js";
import { runPolicy, type TrialResult } from "./replay/trial.js";

const choice = parseOptions();
await runTrial(async (cleanup) => {
  const staged = await prepareReplay(choice);
  const { warmMs, judgedMs, pastMs, speed, sampleMs } = staged.options;
  for (const note of staged.notes) printProgress(note);
  printProgress(
    `${staged.names.join(", ")} at ${speed} times real time: ${(judgedMs / 1000).toFixed(0)} s measured after ${(warmMs / 1000).toFixed(0)} s of warm-up for each policy; sample interval ${sampleMs} ms`,
  );
  if (pastMs > 0)
    printProgress(`the preceding ${choice.pastDays} days are written to FORESHARD_LOAD as the forecaster's history`);
  const results: TrialResult[] = [];
  for (const mode of choice.policies) {
    printProgress(
      `${mode}: a fresh cluster of ${choice.minNodes === undefined || mode === "static" ? "" : `${choice.minNodes} to `}${choice.nodes} nodes`,
    );
    const result = await runPolicy(mode, staged.options, cleanup, (snapshot) =>
      printProgress(statusLine(mode, snapshot)),
    );
    results.push(result);
    const { violated, judged, moves } = scoreOf(result, staged.options);
    printProgress(`${mode}: ${violated} of ${judged} windows violated, ${moves} moves`);
  }
  printScores(choice, staged, results);
  await writePlots(choice, staged, results);
  return results.every((result) => scoreOf(result, staged.options).judged > 0);
});
