// Presents the scaling study as a table, notes and charts.

import { dayMs } from "../../actors/backtest/score.js";
import { chart, type Line } from "../plot/chart.js";
import { policyColours } from "../plot/page.js";
import { scatter } from "../plot/scatter.js";
import { lowerBound, maxStaticNodes, type ScalingRow, type ScalingStudy } from "./scaling-study.js";

export const scalingHeads = [
  "NODES FOLLOW",
  "NODES",
  "VIOLATIONS",
  "NODE-HOURS",
  "OF STATIC %",
  "CHANGES/DAY",
  "GIB MOVED",
] as const;

const namesOfRows: Readonly<Record<string, string>> = {
  static: "nothing (static)",
  predictive: "the forecast",
  oracle: "the future (oracle)",
  [lowerBound]: "the load (lower bound)",
};

export function scalingRows({ rows }: ScalingStudy): string[][] {
  const fixed = rows.find(({ name }) => name === "static")?.nodeHours;
  return rows.map(({ name, fewest, highest, violations, nodeHours, changesADay, bytes }) => [
    namesOfRows[name] ?? name.replace("reactive", "present use,"),
    fewest === highest ? String(fewest) : `${fewest} to ${highest}`,
    String(violations),
    nodeHours.toFixed(0),
    fixed === undefined ? "-" : ((100 * nodeHours) / fixed).toFixed(0),
    changesADay.toFixed(1),
    name === lowerBound ? "-" : (bytes / 2 ** 30).toFixed(0),
  ]);
}

const hoursPerBlock = 3;

export function scalingNotes({ rows }: ScalingStudy): string[] {
  const predictiveRow = rows.find(({ name }) => name === "predictive");
  const fixed = rows.find(({ name }) => name === "static");
  if (predictiveRow === undefined) return [];
  const blocks = Array.from({ length: 24 / hoursPerBlock }, (_, block) => {
    const highest = Math.max(...predictiveRow.byHour.slice(block * hoursPerBlock, (block + 1) * hoursPerBlock));
    return highest > 0 ? highest.toFixed(0) : "-";
  });
  const saved =
    fixed === undefined
      ? `no fixed cluster of up to ${maxStaticNodes} nodes has as few violations`
      : savedText(fixed, predictiveRow);
  return [
    saved,
    `nodes under predictive scaling, per ${hoursPerBlock} hours of the day from the first row's time: ${blocks.join(" ")}`,
  ];
}

function savedText(fixed: ScalingRow, { nodeHours, violations }: ScalingRow): string {
  const share = Math.round(100 * (1 - nodeHours / fixed.nodeHours));
  const what = `${fixed.highest} fixed ${fixed.highest === 1 ? "node has" : "nodes have"} ${fixed.violations} violations, and predictive scaling ${violations}`;
  return share > 0
    ? `${what} with ${share} % fewer node-hours`
    : `${what} with no fewer node-hours: changing the number of nodes does not pay with this load`;
}

export function scalingCharts({ rows, points, filled }: ScalingStudy, windowMs: number): string[] {
  const colourOf = (name: string): string => policyColours[name.split(" ")[0] ?? ""] ?? "#000000";
  const days = ((rows[0]?.windows ?? 0) * windowMs) / dayMs;
  const shown = rows.filter(
    ({ name }, at) => name !== "static" && rows.findIndex((one) => colourOf(one.name) === colourOf(name)) === at,
  );
  const lines = shown.map(({ name, nodes }) => ({ name, colour: colourOf(name), values: nodes }));
  const load = { name: "load", colour: "#888888", values: filled };
  const lastDay = Math.max(0, Math.floor(days) - 1);
  const ofLastDay = ({ values, ...line }: Line): Line => ({
    ...line,
    values: Array.from(values).slice((lastDay * dayMs) / windowMs, ((lastDay + 1) * dayMs) / windowMs),
  });
  return [
    chart({
      title: "one day: node count, and load in units of one node's capacity",
      unit: "nodes",
      lines: [load, ...lines].map(ofLastDay),
      from: `day ${lastDay}`,
      to: `day ${lastDay + 1}`,
    }),
    chart({
      title: "node count under autoscaling",
      unit: "running nodes",
      lines,
      from: "start (no history)",
      to: `day ${days.toFixed(1)}`,
    }),
    scatter({
      title: "violations against node-hours, at several settings of each",
      x: "node-hours",
      y: "windows in violation",
      clouds: ["static", "reactive", "predictive", "oracle"].map((name) => ({
        name,
        colour: colourOf(name),
        points: points
          .filter((point) => point.name === name)
          .map(({ nodeHours, violations }) => ({ x: nodeHours, y: violations })),
      })),
    }),
  ];
}
