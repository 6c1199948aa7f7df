// The results of `bench backtests`, as saved by `--json`, and their tables.

import * as z from "zod";
import { lowerBound } from "../../../scripts/backtest/scaling-table.js";
import { count, originSchema, originText, table } from "./markdown.js";

const policy = z.object({ policy: z.string(), violations: z.number(), bytes: z.number() });
const scaler = z.object({ name: z.string(), violations: z.number(), nodeHours: z.number() });

/** The part of `foreshard backtest --json` that is kept. */
export const backtestSchema = z.object({ policies: z.array(policy), scaling: z.array(scaler).optional() });
export const backtestsSchema = originSchema.extend({ traces: z.array(backtestSchema.extend({ trace: z.string() })) });

export type Backtests = z.infer<typeof backtestsSchema>;
type Trace = Backtests["traces"][number];
type Scaler = z.infer<typeof scaler>;

const gib = 2 ** 30;

/** Whether prediction has at most 1.05 times the violations of reacting, plus 2. Undefined unless both were run. */
export function isWithinMargin({ policies }: Trace): boolean | undefined {
  const [reactive, predictive] = ["reactive", "predictive"].map((name) => policies.find((one) => one.policy === name));
  return reactive && predictive && predictive.violations <= 1.05 * reactive.violations + 2;
}

/** Shows the scaling study if all traces have one, unless `--policies` asked for those at a fixed node count. */
export function backtestReportOf(results: Backtests): string {
  const { traces } = results;
  const isScaled = !results.command.includes("--policies") && traces.every(({ scaling }) => scaling !== undefined);
  return `${originText(results)}\n\n${isScaled ? scalingTable(traces) : placementTable(traces)}`;
}

function placementTable(traces: readonly Trace[]): string {
  const names = traces[0]?.policies.map((one) => one.policy) ?? [];
  const rows = traces.map((one) => [
    `\`${one.trace}\``,
    ...one.policies.map(({ violations }) => count(violations)),
    one.policies.map(({ bytes }) => count(bytes / gib)).join("; "),
    isWithinMargin(one) === false ? "**worse than reactive**" : "",
  ]);
  return table(["trace", ...names, "GiB copied by each", ""], rows);
}

function scalingTable(traces: readonly Trace[]): string {
  const rows = traces.map(({ trace, scaling = [] }) => {
    // The last reactive row is the tuned one.
    const find = (name: string): Scaler | undefined => scaling.findLast((one) => one.name.startsWith(name));
    const cell = (one: Scaler | undefined): string =>
      one === undefined
        ? "-"
        : `${count(one.violations)} (${(one.nodeHours / (find(lowerBound)?.nodeHours ?? Number.NaN)).toFixed(2)})`;
    return [`\`${trace}\``, ...["static", "reactive", "predictive", "oracle"].map((name) => cell(find(name)))];
  });
  return table(["trace", "static", "reactive", "predictive", "oracle"], rows);
}
