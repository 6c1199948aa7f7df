// The planner's policy: accepted risk, horizon, move budgets and cooldowns.
// Decoding rejects out-of-range values, contradictions and unknown fields.

import * as z from "zod";
import { interpreted } from "../kernel/decoder.js";
import { fail, ok, type Result } from "../kernel/fault.js";
import { lazily } from "../kernel/lazily.js";
import { currentPolicyName, withStoredPolicyNames } from "./renamed-fields.js";

export const policyModes = ["static", "reactive", "shadow", "predictive"] as const;
/**
 * `static` never moves data; `reactive` acts on current load; `shadow` only reports what it would do on forecasts;
 * `predictive` acts on forecasts.
 */
export type PolicyMode = (typeof policyModes)[number];

const share = (min: number, max: number) => z.number().min(min).max(max);
const whole = (min: number, max: number) => z.int().min(min).max(max);
const ms = (max: number) => z.number().min(0).max(max);
const dayMs = 86_400_000;

const reactive = lazily(() =>
  z.strictObject({
    /**
     * Rebalancing starts above (1 + this) × mean utilisation and stops below (1 + `calmExcess`) × the mean, like
     * CockroachDB's rebalance threshold.
     */
    hotExcess: share(0.01, 10).default(0.1),
    calmExcess: share(0, 10).default(0.05),
    /** Below this utilisation a node is never overloaded, because imbalance at low load is harmless. */
    floorShare: share(0, 1).default(0.2),
    /** Above this utilisation a node is overloaded, regardless of the other nodes. */
    overloadShare: share(0.05, 1).default(0.85),
  }),
);

const budget = lazily(() =>
  z.strictObject({
    /** Fraction of all stored bytes, including replicas, that one round may start to move. */
    dataShare: share(0, 0.09).default(0.09),
    /** Bytes that may move per round regardless of `dataShare`, so that a nearly empty cluster can rebalance. */
    freeBytes: z
      .number()
      .min(0)
      .max(2 ** 40)
      .default(64 * 1024 * 1024),
    concurrentMoves: whole(0, 256).default(4),
    concurrentMovesPerNode: whole(1, 64).default(2),
    handOversPerRound: whole(0, 10_000).default(64),
  }),
);

const prices = lazily(() =>
  z.strictObject({
    copyBytesPerSecond: z
      .number()
      .min(1024)
      .max(2 ** 36)
      .default(16 * 1024 * 1024),
    /** Share of a node's capacity that a copy takes, at either end. */
    copyShare: share(0, 0.9).default(0.05),
    /** Minimum duration of a move, for attaching, verifying and handing over. */
    copyAtLeastMs: ms(dayMs).default(5000),
    handOverMs: ms(dayMs).default(1000),
    /** Lead time of a copy before its deadline, as a multiple of its expected duration. */
    haste: z.number().min(1).max(10).default(1.5),
  }),
);

const consolidation = lazily(() =>
  z.strictObject({
    act: z.boolean().default(false),
    /** Accepted probability of overload on the remaining nodes, per step. */
    risk: share(0.0001, 0.5).default(0.01),
    leastNodes: whole(1, 10_000).default(2),
  }),
);

const scaling = lazily(() =>
  z.strictObject({
    leastNodes: whole(1, 10_000).default(1),
    /** 0 disables autoscaling. */
    mostNodes: whole(0, 10_000).default(0),
    horizonMs: z.number().min(1000).max(dayMs).default(21_600_000),
    /** Comma-separated names of nodes that are never drained. */
    keep: z.string().max(4096).default(""),
    /** The utilisation that the reactive policy aims for. Optional because version 0.2 lacks it. */
    targetShare: share(0.05, 1).optional(),
    /** The share of time that may be overloaded. Default: `risk` / 50. Optional because version 0.3 lacks it. */
    overloadBudget: share(0.00001, 0.2).optional(),
  }),
);

export const policySchema = lazily(() =>
  z.strictObject({
    mode: z.enum(policyModes).default("predictive"),
    /** Accepted P(load > capacity), per node and step. */
    risk: share(0.001, 0.5).default(0.05),
    /** Utilisation at which a node is full. Above it, latency grows and short bursts are rejected. */
    fullShare: share(0.05, 1).default(0.85),
    /** Hysteresis: rebalancing continues until the risk is below this share of `risk`. */
    calmShare: share(0.01, 1).default(0.5),
    horizonMs: z.number().min(1000).max(dayMs).default(3_600_000),
    roundMs: z.number().min(100).max(3_600_000).default(10_000),
    /** Minimum time between moves of a fragment. For predictive moves, see `predictiveCooldownMs`. */
    coolDownMs: ms(30 * dayMs).default(600_000),
    /**
     * Delay after a split before its two fragments may split or merge, like CockroachDB's
     * kv.range_split.by_load_merge_delay.
     */
    splitCoolDownMs: ms(30 * dayMs).default(300_000),
    /** If set, a fragment whose load exceeds this share of its node's capacity is split even if it fits. */
    splitShare: share(0.01, 1).optional(),
    /**
     * Halves are merged when their total load is below this share of `splitShare`, as in CockroachDB's merge queue.
     * Default: 0.5.
     */
    joinShare: share(0, 0.9).optional(),
    /** The price of a handover in the planner's objective. A copy has twice that. */
    minimumGain: share(0.001, 1000).default(0.1),
    /** The further price of each GiB copied. */
    minimumGainPerGib: share(0, 1000).default(0.02),
    /** A forecast is ignored once it is this many slots old. */
    staleSlots: z.number().min(1).max(1000).default(3),
    /**
     * A forecast is used only if at least this share of recent values stayed within its p95, and its pinball loss is at
     * most `mostPinballRatio` times that of the seasonal naive forecast.
     */
    leastCoverage95: share(0, 1).default(0.85),
    mostPinballRatio: z.number().min(0.1).max(100).default(1.2),
    leastMatured: whole(0, 1_000_000).default(48),
    splits: z.boolean().default(true),
    readReplicas: z.boolean().default(true),
    mostReplicas: whole(1, 9).default(5),
    /** Cost of a write on a follower relative to the primary. Used only where work has not been measured yet. */
    applyShare: share(0, 1).default(0.3),
    budget: budget().prefault({}),
    prices: prices().prefault({}),
    consolidation: consolidation().prefault({}),
    reactive: reactive().prefault({}),
    /** Absent: no autoscaling. Optional because earlier versions lack the field. */
    scaling: scaling().optional(),
  }),
);

export type Policy = z.output<ReturnType<typeof policySchema>>;

/**
 * Cooldown after a predictive move. Long-range forecasts change every round, and following each change costs more in
 * copies than it saves in overload.
 */
export function predictiveCooldownMs({ coolDownMs, horizonMs }: Policy): number {
  return Math.max(coolDownMs, horizonMs / 3);
}

const defaultSplitShare = 0.1;
const defaultJoinShare = 0.5;

/** Split and merge thresholds, as shares of a node's capacity. */
export function splitThresholds({ splitShare = defaultSplitShare, joinShare = defaultJoinShare }: Policy): {
  readonly split: number;
  readonly join: number;
} {
  return { split: splitShare, join: splitShare * joinShare };
}

/** The default scaling policy. */
export const fixedNodes = lazily(() => scaling().parse({}, interpreted));
/** Parses the node names in `keep`. */
export function protectedNodes(keep: string): readonly string[] {
  return keep.split(",").flatMap((name) => name.trim() || []);
}
export type ScalingPolicy = z.output<ReturnType<typeof scaling>>;

export const defaultPolicy = lazily((): Policy => policySchema().parse({}, interpreted));

/** Decodes a policy from the ledger. An invalid one, written by another version, is replaced by the default. */
export const storedPolicySchema = z
  .record(z.string(), z.unknown())
  .transform((stored): Policy => policySchema().safeParse(stored).data ?? defaultPolicy());

/** Applies a partial policy to `base` and validates the result. */
export function decodePolicy(given: unknown, base: Policy = defaultPolicy()): Result<Policy> {
  if (typeof given !== "object" || given === null || Array.isArray(given))
    return fail("BAD_POLICY", `a policy is an object such as {"mode": "reactive"}; its fields are ${names(base)}`);
  const checked = policySchema().safeParse(merge(base, withStoredPolicyNames(given)));
  if (!checked.success) return fail("BAD_POLICY", describeIssues(checked.error, base));
  const contradiction = contradictionIn(checked.data);
  if (contradiction !== undefined) return fail("BAD_POLICY", contradiction);
  const { scaling, ...rest } = checked.data;
  return ok(scaling === undefined || scaling.mostNodes === 0 ? rest : checked.data);
}

function contradictionIn({
  reactive: { hotExcess, calmExcess, floorShare, overloadShare },
  scaling,
}: Policy): string | undefined {
  if (scaling !== undefined && scaling.mostNodes > 0 && scaling.leastNodes > scaling.mostNodes)
    return `scaling.minNodes must not be above scaling.maxNodes (${scaling.mostNodes}), not ${scaling.leastNodes}; maxNodes=0 disables autoscaling`;
  if (calmExcess >= hotExcess)
    return `reactive.calmExcess must be below reactive.hotExcess (${hotExcess}), not ${calmExcess}: without a gap between them data would move back and forth`;
  if (floorShare >= overloadShare)
    return `reactive.floorShare must be below reactive.overloadShare (${overloadShare}), not ${floorShare}`;
  return undefined;
}

/** Merges recursively. Unknown fields are kept so that the schema rejects them. */
function merge(base: Readonly<Record<string, unknown>>, given: object): Record<string, unknown> {
  const merged: Record<string, unknown> = { ...base };
  for (const [name, value] of Object.entries(given)) {
    const before = base[name];
    merged[name] = isGroup(before) && isGroup(value) ? merge(before, value) : value;
  }
  return merged;
}

function isGroup(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function describeIssues(error: z.ZodError, base: Policy): string {
  return error.issues
    .slice(0, 4)
    .map((issue) => {
      const where = issue.path.map(String).map(currentPolicyName).join(".");
      if (issue.code === "unrecognized_keys") {
        const group = issue.path.reduce<unknown>((at, name) => (isGroup(at) ? at[String(name)] : undefined), base);
        return `there is no field ${issue.keys.map((key) => JSON.stringify(key.slice(0, 64))).join(", ")}${where === "" ? "" : ` in ${where}`}; the fields are ${names(group)}`;
      }
      return `${where}: ${issue.message}`;
    })
    .join("; ");
}

function names(group: unknown): string {
  return isGroup(group) ? Object.keys(group).map(currentPolicyName).join(", ") : "";
}
