// Implements `foreshard backtest`, which replays a recorded load in two simulations. The first compares ways to choose
// the node count and leads to a recommendation. The second compares placement policies at a fixed node count.

import { writeFile } from "node:fs/promises";
import type { Command } from "commander";
import { predictiveScaler } from "../../actors/backtest/nodes/predictive.js";
import { type Recommendation, recommend } from "../../actors/backtest/nodes/recommendation.js";
import { frontiersOf, type ScalerFactory, study } from "../../actors/backtest/nodes/study.js";
import { dayMs, type Outcome } from "../../actors/backtest/score.js";
import { compare } from "../backtest/compare.js";
import { excerptOf } from "../backtest/excerpt.js";
import type { PolicyName, Trial } from "../backtest/jobs.js";
import { placementCells, placementHeads, placementNotes, steadyNotes } from "../backtest/placement-table.js";
import { placementCharts } from "../backtest/report.js";
import { scalingCells, scalingCharts, scalingHeads, scalingNotes, scalingRowsOf } from "../backtest/scaling-table.js";
import { type PlotPage, plotPage } from "../plot/page.js";
import { clusterSubject } from "./backtest-cluster.js";
import { type Flags, policiesOf, withBacktestOptions } from "./backtest-flags.js";
import { type Subject, scalingSetupOf } from "./backtest-scaling.js";
import { traceSubject } from "./backtest-trace.js";
import { UsageError } from "./failure.js";
import { write, writeJson, writeTable } from "./output.js";
import { startShare } from "./progress.js";
import { acting } from "./session.js";

export function addBacktestCommand(program: Command): void {
  withBacktestOptions(program.command("backtest"))
    .description(
      "replay a load trace (CSV or JSON from a monitoring tool) or a cluster's history, and recommend a node count",
    )
    .action(acting(backtest));
}

async function backtest(flags: Flags): Promise<void> {
  const names = policiesOf(flags);
  const { subject, trial } = await inputOf(flags);
  const { scenario, targetShare, notes: setupNotes } = scalingSetupOf(subject, flags);
  const predictive: ScalerFactory = (conditions, options) =>
    predictiveScaler(conditions, { ...options, calendar: subject.calendar });
  const result = study(scenario, predictive, targetShare);
  const recommendation = subject.doubt === undefined ? recommend(result, subject) : noRecommendation(subject);
  const scaling = scalingRowsOf(result, subject.bytes, subject.fullShare);
  const counts: PlotPage = {
    title: "Backtest",
    summary: recommendation.text,
    setting: subject.setting,
    heads: scalingHeads,
    rows: scalingCells(scaling),
    notes: [...subject.notes, ...scalingNotes(result, subject.fullShare), ...setupNotes],
    charts: flags.report === undefined ? [] : scalingCharts(scenario, frontiersOf(result, predictive)),
  };
  if (flags.json !== true) await print(counts);
  const placement = trial && (await comparePlacement(trial, names, flags));
  if (flags.json !== true && placement !== undefined) await print(placement);
  if (flags.report !== undefined) await writeFile(flags.report, plotPage(counts, placement));
  if (flags.json !== true) return;
  const policies = placement?.outcomes.map(({ course: _course, ...rest }) => ({ ...rest, resizes: 0 })) ?? [];
  const notes = [...(placement?.notes ?? []), ...counts.notes];
  await writeJson({ recommendation, setting: subject.setting, policies, notes, scaling });
}

function noRecommendation({ doubt, nodes }: Subject): Recommendation {
  const text = `No recommendation: ${doubt}.`;
  return { kind: "undecided", minNodes: nodes, maxNodes: nodes, text };
}

async function inputOf(flags: Flags): Promise<{ subject: Subject; trial?: Trial }> {
  if ((flags.trace === undefined) !== (flags.cluster === true))
    throw new UsageError(
      "backtest needs --trace FILE for a recorded load, or else --cluster for a cluster's own history",
    );
  return flags.trace === undefined ? { subject: await clusterSubject(flags) } : traceSubject(flags.trace, flags);
}

async function comparePlacement(
  whole: Trial,
  names: readonly PolicyName[],
  flags: Flags,
): Promise<PlotPage & { readonly outcomes: readonly Outcome[] }> {
  const { shape } = whole;
  const excerpt = flags.policies === undefined ? excerptOf(whole) : undefined;
  const progress = startShare(flags.json !== true, "placement");
  const options = { names, isKnown: flags.steady === true, told: progress.update };
  const compared = await compare(excerpt ?? whole, options).finally(progress.end);
  const { outcomes } = compared;
  const notes = [...placementNotes(compared), ...(flags.steady === true ? steadyNotes(outcomes) : [])];
  const days = ((outcomes[0]?.windows ?? 0) * shape.windowMs) / dayMs;
  if (excerpt !== undefined)
    notes.push(
      `placement was compared on the first ${days.toFixed(1)} days, as ${excerpt.recorded.length} series; --policies ${names.join(",")} uses the whole trace`,
    );
  return {
    title: "Placement",
    setting: `Placement on ${shape.nodes} fixed nodes, starting without history:`,
    heads: placementHeads,
    rows: outcomes.map(placementCells),
    notes,
    charts: flags.report === undefined ? [] : placementCharts(outcomes, shape),
    outcomes,
  };
}

async function print({ summary, setting, heads, rows, notes }: PlotPage): Promise<void> {
  await write(`${summary === undefined ? "" : `${summary}\n`}\n${setting}\n\n`);
  await writeTable(heads, rows);
  for (const text of notes) await write(`${text}\n`);
}
