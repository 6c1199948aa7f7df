// The options of `foreshard backtest`.

import type { Command } from "commander";
import { resizeDefaults } from "../../actors/backtest/nodes/resize-cost.js";
import { type GapKind, gapKinds } from "../../src/prediction/recorded/align.js";
import { type PolicyName, policyNames } from "../backtest/jobs.js";
import { listArgument } from "./arguments.js";
import { type CalendarFlags, withCalendar } from "./calendar-options.js";
import { UsageError } from "./failure.js";
import { type CommonOptions, withCommonButDeadline } from "./session.js";
import { repeatsHelp, repeatsOption } from "./trace-file.js";

export interface Flags extends CalendarFlags, CommonOptions {
  readonly cluster?: boolean;
  readonly trace?: string;
  readonly series?: string;
  readonly repeats?: string;
  readonly interval?: string;
  readonly gaps: string;
  readonly days: string;
  readonly nodes?: string;
  readonly capacity?: string;
  readonly fill: string;
  readonly policies?: string;
  readonly set: readonly string[];
  readonly fragments?: string;
  readonly groups: string;
  readonly lag: string;
  readonly home: string;
  readonly replicas?: string;
  readonly fragmentGib: string;
  readonly reads: string;
  readonly writes?: string;
  readonly changed: string;
  readonly window?: string;
  readonly shuffleDays?: string | true;
  readonly steady?: boolean;
  readonly keepSizes?: boolean;
  readonly resizeMinutes?: string;
  readonly resizeLoss: string;
  readonly copyMb: string;
  readonly diskGib?: string;
  readonly growthGib?: string;
  readonly report?: string;
}

export const gib = 2 ** 30;
export const maxNodes = 1000;
export const defaultCluster = { nodes: 6, capacityQps: 2000, replicas: 3 };
type ClusterFlags = typeof defaultCluster;

export function withBacktestOptions(command: Command): Command {
  command
    .option(
      "--trace <files>",
      "load trace; several comma-separated files are pieces of one export, or else tenants with equal shares",
    )
    .option("--cluster", "use the load history, nodes and disks of a running cluster instead of a trace")
    .option("--keep-sizes", "keep the recorded sizes of several files, as is always done within a file")
    .option("--series <names>", "only these series, comma-separated")
    .option(repeatsOption, repeatsHelp)
    .option(
      "--interval <seconds>",
      "forecast step (default: the traces' finest interval, at least 300, or 60 for traces under two days)",
    )
    .option(
      "--gaps <kind>",
      `how to treat gaps (${gapKinds.join(", ")}): repeat the last value, assume no load, or omit the period`,
      "hold",
    )
    .option("--days <count>", "use only this many days: the first of a trace, or the last of a cluster", "21")
    .option("--nodes <count>", `number of nodes (default: ${defaultCluster.nodes}, or the cluster's)`)
    .option(
      "--capacity <qps>",
      `node capacity in queries per second; a trace is scaled to it (default: ${defaultCluster.capacityQps}, or the cluster's)`,
    )
    .option("--fill <share>", "peak load, with the work of followers, as a fraction of total capacity", "0.75")
    .option(
      "--policies <names>",
      `placement policies to compare on the whole trace: ${policyNames.join(", ")} (default: all, on an excerpt if the trace is large)`,
    )
    .option("--set <change...>", "fields of the policy, such as scaling.overloadBudget=0.01 risk=0.1", [])
    .option("--fragments <count>", "fragments per series (default: 48 in total, at least 4 each)")
    .option("--groups <count>", "client groups of each series", "4")
    .option("--lag <hours>", "time offset between consecutive client groups, in hours", "0")
    .option("--home <share>", "share of each fragment's load that comes from one of the groups", "0.8")
    .option("--replicas <count>", `replicas per fragment (default: ${defaultCluster.replicas}, or the cluster's)`)
    .option("--fragment-gib <size>", "size of each replica in GiB", "10")
    .option("--reads <share>", "share of the load that any replica may serve", "0")
    .option("--writes <share>", "share of the load that is writes (default: half of what only primaries serve)")
    .option("--changed <share>", "share of the rows that is rewritten in a day", String(resizeDefaults.changedShare))
    .option(
      "--copy-mb <rate>",
      "megabytes per second at which a node is filled",
      String(resizeDefaults.copyBytesPerSecond / 1e6),
    )
    .option(
      "--resize-minutes <count>",
      "time to add or remove a node (default: from the size of the data, --changed and --copy-mb, or the cluster's)",
    )
    .option(
      "--resize-loss <share>",
      "share of the capacity that copies take during a resize",
      String(resizeDefaults.copyShare),
    )
    .option("--disk-gib <size>", "disk space of each node (default: unlimited, or the cluster's)")
    .option("--growth-gib <size>", "daily growth of all replicas together (default: 0, or the cluster's)")
    .option("--window <seconds>", "planning and scoring interval (default: 300, at most one forecast step)")
    .option("--shuffle-days [seed]", "shuffle the hours to make the load unpredictable (default seed: 1)")
    .option("--steady", "hold every series at its mean, which should cause no moves")
    .option("--report <file>", "write an HTML report with plots");
  return withCommonButDeadline(withCalendar(command));
}

export function clusterFlagsOf(flags: Flags, defaults: ClusterFlags): ClusterFlags {
  return {
    nodes: optionalNumber("--nodes", flags.nodes, 1, maxNodes, true) ?? defaults.nodes,
    capacityQps: optionalNumber("--capacity", flags.capacity, 1e-3, 1e9, false) ?? defaults.capacityQps,
    replicas: optionalNumber("--replicas", flags.replicas, 1, 9, true) ?? defaults.replicas,
  };
}

export function daysOf({ days }: Flags): number {
  return number("--days", days, 0.1, 36_600, false);
}

export function gapsOf({ gaps }: Flags): GapKind {
  const kind = gapKinds.find((known) => known === gaps);
  if (kind !== undefined) return kind;
  throw new UsageError(`--gaps must be one of ${gapKinds.join(", ")}, not ${JSON.stringify(gaps)}`);
}

export function policiesOf({ policies: text }: Flags): readonly PolicyName[] {
  if (text === undefined) return policyNames;
  const given = listArgument(text);
  const unknown = given.find((name) => !policyNames.some((known) => known === name));
  if (unknown !== undefined || given.length === 0)
    throw new UsageError(`--policies accepts ${policyNames.join(", ")}, not ${JSON.stringify(unknown ?? text)}`);
  return policyNames.filter((name) => given.includes(name));
}

export function number(name: string, text: string, min: number, max: number, isWhole: boolean): number {
  const value = Number(text);
  if (text.trim() !== "" && value >= min && value <= max && (!isWhole || Number.isInteger(value))) return value;
  throw new UsageError(
    `${name} must be a ${isWhole ? "whole " : ""}number from ${min} to ${max}, not ${JSON.stringify(text)}`,
  );
}

export function optionalNumber(
  name: string,
  text: string | undefined,
  min: number,
  max: number,
  isWhole: boolean,
): number | undefined {
  return text === undefined ? undefined : number(name, text, min, max, isWhole);
}
