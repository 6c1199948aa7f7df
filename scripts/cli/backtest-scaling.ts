// Builds the scenario of a node-count backtest from a load and the options of `foreshard backtest`.

import { cheapestFixedSize } from "../../actors/backtest/nodes/hindsight.js";
import { allowedViolations, defaultStepMs, type Scenario, storageNodesOf } from "../../actors/backtest/nodes/model.js";
import { type ResizeCost, resizeCostOf, resizeLasting } from "../../actors/backtest/nodes/resize-cost.js";
import { learningStepsOf } from "../../actors/backtest/nodes/study.js";
import { FaultError } from "../../cluster/client/index.js";
import { decodePolicy } from "../../src/base/config/policy.js";
import { dayMs } from "../../src/base/text/time-zone.js";
import type { SpecialCalendar } from "../../src/prediction/forecast/calendar.js";
import { defaultOverloadBudget, reactiveTarget } from "../../src/prediction/scaling/settings.js";
import { type Flags, gib, maxNodes, number, optionalNumber } from "./backtest-flags.js";
import { UsageError } from "./failure.js";
import { policyChange } from "./policy-fields.js";

/** A load, and the cluster that serves it. */
export interface Subject {
  readonly setting: string;
  readonly notes: readonly string[];
  readonly startMs: number;
  /** In units of one node's capacity, for each step of `defaultStepMs`. */
  readonly load: Float64Array;
  /** The usable share of that capacity. The rest absorbs imbalance and short peaks. */
  readonly fullShare: number;
  readonly unknownShare: number;
  /** Why the input does not look like a load, and the remedy. */
  readonly doubt?: string | undefined;
  readonly calendar: SpecialCalendar | undefined;
  readonly nodes: number;
  readonly replicas: number;
  /** The size of all replicas. */
  readonly bytes: number;
  /** The rest is known only of a running cluster. */
  readonly moveMs?: number;
  readonly diskBytes?: number | undefined;
  readonly bytesPerDay?: number | undefined;
  readonly scaling?: Settings | undefined;
}

export interface ScalingSetup {
  readonly scenario: Scenario;
  /** Of the usable capacity. */
  readonly targetShare: number;
  readonly notes: readonly string[];
}

export function scalingSetupOf(subject: Subject, flags: Flags): ScalingSetup {
  const { startMs, nodes, replicas, scaling, fullShare } = subject;
  const load = subject.load.map((value) => value / fullShare);
  const given = settingsOf(flags.set);
  const least = Math.max(Math.min(replicas, nodes), given.leastNodes ?? scaling?.leastNodes ?? 1);
  const stored = storedOf(subject, flags);
  const unbounded: Scenario = {
    ...{ load, fullShare, startMs, least, most: maxNodes, initialNodes: nodes, stepMs: defaultStepMs },
    learningSteps: learningStepsOf(load.length, defaultStepMs),
    budget: given.overloadBudget ?? scaling?.overloadBudget ?? defaultOverloadBudget,
    resize: resizeOf(subject, flags),
    stored,
    storageNodes: stored && storageNodesOf(stored, Math.min(replicas, nodes)),
  };
  const needed = cheapestFixedSize(unbounded, allowedViolations(unbounded));
  if (needed > 2 * maxNodes || (stored?.at(-1) ?? 0) > maxNodes / 2)
    throw new UsageError(
      "the load or the data needs too many nodes to simulate; check --capacity, --disk-gib and --growth-gib",
    );
  const most = Math.max(least, given.mostNodes ?? scaling?.mostNodes ?? 2 * Math.max(nodes, needed));
  return {
    scenario: { ...unbounded, most },
    targetShare: (given.targetShare ?? scaling?.targetShare ?? reactiveTarget) / fullShare,
    notes: [
      `a cluster counts as overloaded above ${Math.round(100 * fullShare)} % of its capacity (fullShare)`,
      ...flags.set
        .map(fieldOf)
        .filter((field) => field.startsWith("scaling.") && !usedFields.test(field))
        .map((field) => `${field} has no effect on a backtest`),
    ],
  };
}

function resizeOf({ bytes, nodes, moveMs }: Subject, flags: Flags): ResizeCost {
  const modeled = resizeCostOf(
    bytes / nodes,
    number("--changed", flags.changed, 0, 1, false),
    number("--copy-mb", flags.copyMb, 0.001, 1e6, false) * 1e6,
  );
  const cost = {
    ...modeled,
    ...(moveMs !== undefined && { moveMs, firstMoveMs: Math.max(moveMs, modeled.firstMoveMs) }),
    copyShare: number("--resize-loss", flags.resizeLoss, 0, 0.9, false),
  };
  const minutes = optionalNumber("--resize-minutes", flags.resizeMinutes, 0, 1440, false);
  return minutes === undefined ? cost : resizeLasting(minutes * 60_000, cost);
}

/** The data starts at its present size, so that the result applies to the coming weeks. */
function storedOf({ load, bytes, diskBytes, bytesPerDay = 0 }: Subject, flags: Flags): Float64Array | undefined {
  const diskGib = optionalNumber("--disk-gib", flags.diskGib, 0.001, 1e9, false);
  const growthGib = optionalNumber("--growth-gib", flags.growthGib, 0, 1e9, false);
  const disk = diskGib === undefined ? diskBytes : diskGib * gib;
  if (disk === undefined && growthGib !== undefined) throw new UsageError("--growth-gib needs --disk-gib");
  const growth = growthGib === undefined ? Math.max(0, bytesPerDay) : growthGib * gib;
  return disk === undefined
    ? undefined
    : load.map((_, step) => (bytes + (growth * step * defaultStepMs) / dayMs) / disk);
}

const usedFields = /^scaling\.(?:targetShare|overloadBudget|(?:min|least|max|most)Nodes)$/;

type Settings = {
  readonly [Name in "leastNodes" | "mostNodes" | "targetShare" | "overloadBudget"]?: number | undefined;
};

/** The fields of the scaling policy that `--set` names. */
function settingsOf(changes: readonly string[]): Settings {
  const used = changes.filter((change) => usedFields.test(fieldOf(change)));
  const names = (field: RegExp): boolean => used.some((change) => field.test(fieldOf(change)));
  const hasMost = names(/(?:max|most)Nodes/);
  // A policy keeps its scaling fields only while autoscaling is enabled.
  const policy = decodePolicy(policyChange(hasMost ? used : [...used, `scaling.maxNodes=${maxNodes}`]));
  if (!policy.ok) throw new FaultError(policy.fault);
  const scaling: Settings | undefined = policy.value.scaling;
  return {
    leastNodes: names(/(?:min|least)Nodes/) ? scaling?.leastNodes : undefined,
    mostNodes: hasMost ? scaling?.mostNodes : undefined,
    targetShare: names(/targetShare/) ? scaling?.targetShare : undefined,
    overloadBudget: names(/overloadBudget/) ? scaling?.overloadBudget : undefined,
  };
}

function fieldOf(change: string): string {
  return change.split("=")[0] ?? "";
}
