#!/usr/bin/env node
// Replays a recorded load at high speed against one real cluster per policy, and compares latency and errors as seen by
// clients.

import { runTrial } from "./live/cleanup.js";
import { printProgress } from "./live/figures.js";
import { windowMs } from "./replay/meter.js";
import { parseOptions, prepareReplay } from "./replay/options.js";
import { printScores, scoreOf, writePlots } from "./replay/report.js";
import { runPolicy, type Snapshot, type TrialResult } from "./replay/trial.js";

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

/** Formats a replay's progress line: latency, errors and planned moves. */
function statusLine(name: string, { elapsedMs, meter, moves, plan, running }: Snapshot): string {
  const last = meter.window(Math.max(0, Math.floor(elapsedMs / windowMs) - 3));
  const what = last.isViolated ? `${last.refused + last.failed} rejected, p99 ${last.p99Ms.toFixed(0)} ms` : "calm";
  const trusted = (plan?.series ?? 0) - (plan?.doubted?.length ?? 0);
  const planned = (plan?.actions ?? []).map(({ fragment, from, to = "", startMs }) => {
    const waits = Math.max(0, startMs - (plan?.atMs ?? 0)) / 1000;
    return `${fragment} ${from}→${to} ${waits > 0 ? `in ${waits.toFixed(0)} s` : "now"}`;
  });
  const risks = (plan?.risks ?? []).map(({ node, before }) => `${node} ${Math.max(0, ...before).toFixed(2)}`);
  const summary =
    plan?.silence ?? `${trusted} of ${plan?.series ?? 0} forecasts trusted; risk ${risks.join(" ") || "none"}`;
  return `  ${name} ${(elapsedMs / 1000).toFixed(0).padStart(4)} s  ${String(last.queries).padStart(4)}/s ${what}; ${running} nodes; ${moves.length} moves; ${summary}${planned.length > 0 ? `; planned ${planned.join(", ")}` : ""}`;
}
