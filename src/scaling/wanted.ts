// Computes the desired node count, now and over the horizon, as a pure function of the forecast and the cost of
// resizing. A new node helps only once it has its data, so it is requested that far ahead of the load. Nodes are
// removed when the saving exceeds the cost of removing and re-adding them. If the horizon is too short to show that,
// past idle time also counts (ski rental: at most twice the cost of the offline optimum).
// - No scale-in without a trusted forecast, or on one that is a guess.
// - Never fewer nodes than the current load needs, or than `surprise.ts` requires.
// - Headroom covers the forecast's upper quantile, which the forecaster derives from its own errors, and the uncertainty
//   of the capacity. A scale-in must hold at a higher quantile than a scale-out, so that the count does not flap.
// - Copies take capacity, so resizes are moved to times at which the nodes can spare it.
// - The result is within the configured bounds.

import { valueAt } from "../forecast/paths.js";
import { quantileCount } from "../forecast/quantiles.js";
import { formatDuration } from "../text/duration.js";
import { cheapestSchedule } from "./schedule.js";
import { rememberedHorizons } from "./settings.js";
import { noSurprises, type Reaction, react, type Surprises } from "./surprise.js";

/** Forecast of the cluster's total load. */
export interface Outlook {
  /** Time from now at which each step ends, ascending. */
  readonly endsMs: readonly number[];
  /** Forecast load, laid out as [step × quantile]. */
  readonly quantiles: ArrayLike<number>;
  /** Set if the forecast lacks evidence; see `TotalNews`. */
  readonly guess?: string | undefined;
}

export interface ScalingInput {
  readonly nowMs: number;
  /** Recent load, in the unit of `nodeLoad`. */
  readonly load: number;
  /** Undefined if there is no trusted forecast. */
  readonly outlook: Outlook | undefined;
  /** The highest recent load according to the forecaster. It stands in for what an earlier leader had seen. */
  readonly recentPeak?: number;
  /** Load at which one node is full. */
  readonly nodeLoad: number;
  /** `nodeLoad` as a share of the node's capacity. The rest absorbs imbalance and errors. Default: 1. */
  readonly fullShare?: number;
  /** The factor by which the capacity may be overestimated. Default: 1. */
  readonly uncertainty?: number;
  /** Accepted probability, per step, that load exceeds total capacity. */
  readonly risk: number;
  /** How far a forecast looks ahead. */
  readonly horizonMs: number;
  /** Time from requesting a node until it joins. */
  readonly startMs: number;
  /** Time to fill or drain one node; `movedAtOnce` nodes do so in parallel. */
  readonly moveMs: number;
  readonly movedAtOnce: number;
  /** The share of a node's capacity that copies take meanwhile. Default: 0. */
  readonly copyShare?: number;
  readonly least: number;
  readonly most: number;
  /** Current node count, including requested nodes and excluding leaving ones. */
  readonly present: number;
  readonly memory: ScalingMemory;
}

/** State that the caller passes back on the next call. */
export interface ScalingMemory extends Surprises {
  /** When this memory began. */
  readonly sinceMs: number;
  /** When each node count was last needed, indexed by count. */
  readonly neededMs: readonly number[];
  /** When the node count last changed. */
  readonly changedMs: number;
}

export interface ScalingDecision {
  readonly wanted: number;
  /** The next planned resize and when it will be requested. */
  readonly next: { readonly nodes: number; readonly atMs: number } | undefined;
  readonly why: string;
  readonly memory: ScalingMemory;
}

export function noMemory(nowMs: number): ScalingMemory {
  return { sinceMs: nowMs, neededMs: [], changedMs: nowMs, ...noSurprises };
}

/** Multiplier on the accepted risk for adding nodes, because growth detection corrects a shortfall quickly. */
const riskFactor = 2;
/** The part of the capacity's uncertainty that a scale-out allows for, matching `riskFactor`. Scale-in allows for all. */
const scaleOutDoubt = 0.75;
/** Errors may use this part of the capacity above `nodeLoad`. Imbalance between nodes takes the rest. */
const errorReserve = 0.5;
/** Bounds of the fixed cost of a resize, in horizons. */
const minChangeHorizons = 1 / 72;
const maxChangeHorizons = 1 / 3;
/** The min factor on the median for a scale-in, even with an exact forecast: a drain leaves the load uneven at first. */
const minScaleInHeadroom = 1.1;
/** Quantile used beyond the provisioning lead time. The median would remove nodes only to add them again. */
const farLevel = 0.75;

export function wantedNodes(needs: ScalingInput): ScalingDecision {
  const { nowMs, present, memory, least, most, horizonMs } = needs;
  const outlook = isSound(needs.outlook) ? needs.outlook : undefined;
  const now = nodesFor(needs, needs.load);
  const neededMs = Array.from({ length: Math.max(memory.neededMs.length, now + 1) }, (_, nodes) =>
    nodes <= now ? nowMs : (memory.neededMs[nodes] ?? memory.changedMs),
  );
  const isRemembered = (atMs: number): boolean => nowMs - atMs < rememberedHorizons * horizonMs;
  const inherited = isRemembered(memory.sinceMs) ? nodesFor(needs, needs.recentPeak ?? 0) : 0;
  const remembered = Math.max(inherited, neededMs.findLastIndex(isRemembered));
  const { coming, required, surprises } = reactTo(needs, outlook, remembered);
  const answer = (wanted: number, why: string, next?: ScalingDecision["next"]): ScalingDecision => ({
    wanted,
    next,
    why,
    memory: { ...memory, neededMs, ...surprises, changedMs: wanted === present ? memory.changedMs : nowMs },
  });
  if (present < least) return answer(Math.max(least, now), `${counted(least)} the minimum, and the load needs ${now}`);
  if (present > most) return answer(most, `${counted(most)} the maximum`);
  const surprise = `the load is about to need ${coming} nodes, more than forecast; it recently needed ${remembered}`;
  if (outlook === undefined)
    return required > present
      ? answer(required, surprise)
      : answer(present, "no reliable forecast; keeping the node count");
  const steps = stepsOf(outlook.guess === undefined ? needs : { ...needs, least: present }, outlook, required);
  const { nodes } = cheapestSchedule(
    steps.map(({ beginMs, endMs, need }) => ({
      ms: endMs - beginMs,
      need,
      extraCost: overloadCost(needs, steps, beginMs),
    })),
    present,
    most,
    (from, to) => changeCost(needs, from, to),
    (from, to) => changeCost(needs, from, to) - idleCost(needs, neededMs, to),
  );
  const planned = nodes.find((count) => count !== present) ?? present;
  const wanted = planned < present ? Math.min(present, needWithHeadroom(steps, nodes, planned)) : planned;
  const at = wanted === present ? -1 : nodes.indexOf(planned);
  const beginMs = steps[at]?.beginMs ?? 0;
  const orderMs = beginMs - leadMs(needs, wanted - present);
  if (at < 0 && outlook.guess !== undefined) {
    const cause =
      outlook.guess === "specialDay" ? "a special day has no earlier one of its kind" : "the load history has a gap";
    return answer(present, `${cause}; keeping the node count`);
  }
  if (at < 0)
    return answer(
      present,
      `${counted(present)} enough: resizing would not pay off within ${formatDuration(steps.at(-1)?.endMs ?? 0)}`,
    );
  if (orderMs > 0)
    return answer(present, `${counted(present)} enough for now`, { nodes: wanted, atMs: nowMs + orderMs });
  if (wanted > present && coming > present) return answer(wanted, surprise);
  const why =
    wanted < present
      ? `${counted(wanted)} enough for now, and removing ${present - wanted} saves more than it costs`
      : `${wanted} nodes are needed ${beginMs <= 0 ? "now" : `in ${formatDuration(beginMs)}`}; a node started now can take load after ${formatDuration(leadMs(needs, wanted - present))}`;
  return answer(wanted, why);
}

function reactTo(needs: ScalingInput, outlook: Outlook | undefined, remembered: number): Reaction {
  return react({
    ...needs,
    forecast: outlook?.quantiles,
    leadMs: leadMs(needs, 1),
    remembered: Math.min(needs.most, remembered),
    nodesFor: (load) => nodesFor(needs, load),
  });
}

/** A forecast with out-of-range values is treated as missing. */
function isSound(outlook: Outlook | undefined): outlook is Outlook {
  return outlook !== undefined && Array.from(outlook.quantiles).every((load) => load >= 0 && load < 1e15);
}

interface Step {
  readonly beginMs: number;
  readonly endMs: number;
  readonly need: number;
  /** Nodes needed including scale-in headroom. */
  readonly firmNeed: number;
  /** Nodes, not rounded, that would serve the load and the copies of a resize. */
  readonly copyingNeed: number;
}

/** Nodes needed, including headroom, for as long as the schedule stays at the given count. */
function needWithHeadroom(steps: readonly Step[], nodes: readonly number[], planned: number): number {
  const from = nodes.indexOf(planned);
  const length = nodes.slice(from).findIndex((count) => count !== planned);
  const span = steps.slice(from, length < 0 ? undefined : from + length);
  return span.reduce((most, { firmNeed }) => Math.max(most, firmNeed), planned);
}

/**
 * Nodes needed per step. Within the provisioning lead time, demand is covered up to the accepted risk; later steps only
 * determine whether a resize pays off.
 */
function stepsOf(needs: ScalingInput, { endsMs, quantiles }: Outlook, now: number): Step[] {
  const { fullShare = 1, uncertainty = 1, copyShare = 0, risk } = needs;
  const loadAt = (step: number, level: number): number => valueAt(quantiles, step * quantileCount, level);
  const coveredAt = (step: number, level: number, doubt: number): number => {
    const [median, upper] = [loadAt(step, 0.5), loadAt(step, level)];
    // The errors of the forecast and of the capacity estimate are independent.
    const worst = median + Math.hypot(upper - median, doubt * (uncertainty - 1) * median);
    return Math.max(median, upper * fullShare ** errorReserve, worst * fullShare);
  };
  const needAt = (step: number, level: number): number => nodesFor(needs, coveredAt(step, level, scaleOutDoubt));
  const sureLevel = Math.max(farLevel, 1 - riskFactor * risk);
  const scaleInLevel = Math.max(farLevel, 1 - risk);
  const highest = endsMs.reduce((most, _, step) => Math.max(most, needAt(step, 1 - needs.risk)), now);
  const sureMs = leadMs(needs, highest - needs.least);
  return endsMs.map((endMs, step) => {
    const beginMs = step === 0 ? 0 : (endsMs[step - 1] ?? 0);
    const level = beginMs <= sureMs ? sureLevel : farLevel;
    const need = needAt(step, level);
    const firmLevel = beginMs <= sureMs ? scaleInLevel : level;
    const expected = step === 0 ? Math.max(needs.load, loadAt(step, 0.5)) : loadAt(step, 0.5);
    const drainLoad = minScaleInHeadroom * expected * Math.max(1, uncertainty * fullShare);
    const firmLoad = Math.max(coveredAt(step, firmLevel, 1), drainLoad);
    return {
      beginMs,
      endMs,
      need: step === 0 ? Math.max(now, need) : need,
      firmNeed: nodesFor(needs, firmLoad),
      copyingNeed:
        (expected * (1 + scaleOutDoubt * (uncertainty - 1)) * fullShare) / ((1 - copyShare) * needs.nodeLoad),
    };
  });
}

function nodesFor({ nodeLoad, least, most }: ScalingInput, load: number): number {
  const nodes = Math.ceil(load / nodeLoad - 1e-9);
  return Math.min(most, Math.max(least, nodes >= 0 ? nodes : most));
}

/** Time until `more` additional nodes carry their share of the load. */
function leadMs(needs: ScalingInput, more: number): number {
  return more <= 0 ? 0 : needs.startMs + fillMs(needs, more);
}

function fillMs({ moveMs, movedAtOnce }: ScalingInput, nodes: number): number {
  return moveMs * Math.max(1, nodes / movedAtOnce);
}

/** Node time spent starting, filling or draining, plus the fixed cost of a resize. */
function changeCost(needs: ScalingInput, from: number, to: number): number {
  const moving = to > from ? leadMs(needs, to - from) : fillMs(needs, from - to);
  return Math.abs(to - from) * moving + changeMsOf(needs) * Math.max(from, to);
}

/** The fixed cost of a resize, as running time of the whole cluster, which the moves slow down while they run. */
function changeMsOf({ moveMs, horizonMs }: ScalingInput): number {
  return Math.min(maxChangeHorizons * horizonMs, Math.max(minChangeHorizons * horizonMs, moveMs));
}

/**
 * The cost of a resize at `atMs` whose copies overload the nodes: the fixed cost again for each missing node. Nodes are
 * filled before that time, as far as that is still possible, and drained after it.
 */
function overloadCost(needs: ScalingInput, steps: readonly Step[], atMs: number): (from: number, to: number) => number {
  const needFrom = (fromMs: number): number =>
    steps.reduce(
      (max, { beginMs, endMs, copyingNeed }) =>
        endMs > fromMs && beginMs < fromMs + needs.moveMs ? Math.max(max, copyingNeed) : max,
      0,
    );
  const [filling, draining] = [needFrom(Math.max(needs.startMs, atMs - needs.moveMs)), needFrom(atMs)];
  const fixedMs = changeMsOf(needs);
  return (from, to) => fixedMs * Math.max(from, to) * Math.max(0, to > from ? filling - from : draining - to);
}

/** Node time wasted on surplus nodes since the last resize, capped at the fixed cost of a resize. */
function idleCost(needs: ScalingInput, neededMs: readonly number[], to: number): number {
  const { nowMs, present, memory } = needs;
  if (to >= present) return 0;
  const sinceMs = Math.max(neededMs[to + 1] ?? memory.changedMs, memory.changedMs);
  return Math.min(changeMsOf(needs) * present, (present - to) * (nowMs - sinceMs));
}

function counted(nodes: number): string {
  return nodes === 1 ? "1 node is" : `${nodes} nodes are`;
}
