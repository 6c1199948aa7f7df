// Turns a layout into splits, copies and handovers, and gives each a start time.
// - The whole queue ends before the first overload if it can, with the policy's lead factor to spare.
// - Actions start only in planning rounds, so a deferral lasts at least one round.

import { predictiveCooldownMs } from "../../base/config/policy.js";
import { type Action, shorten } from "./action.js";
import { Budget } from "./budget.js";
import { cutReason, moveReason } from "./explain.js";
import type { LoadModel, Part } from "./load-model.js";
import { present } from "./periods.js";
import type { Layout } from "./pieces.js";
import { isRoleFirst, priceOf } from "./price.js";
import type { Choice } from "./search.js";

type Distributive<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never;

interface Task {
  /** `deadlineMs` is still relative to now. */
  readonly action: Distributive<Action, "startMs" | "isLate">;
  readonly part: Part;
  /** The nodes that it keeps busy. */
  readonly ends: readonly number[];
  /** Its time was chosen together with its place. */
  readonly isDue?: boolean;
  /** It does not relieve a present overload, so it waits for the plan's first cut, whose result may change it. */
  readonly mayWait?: boolean;
}

/** A load trough is worth waiting for only if it is below this fraction of the load at the earliest start time. */
const troughShare = 0.9;

/** `start` is the cluster before the plan. Returns the actions in the order in which they start. */
export function schedule(start: LoadModel, layout: Layout): Action[] {
  const { search } = layout;
  const { model } = search.objective;
  const moves = [...search.choices].flatMap(([part, choice]) => movesOf(start, model, part, choice));
  const tasks = [...splitsOf(start, layout, moves), ...moves];
  const endOf = ([{ action }, startMs]: readonly [Task, number]): number => startMs + action.lastsMs;
  const queueMs = Math.max(0, ...queue(start, tasks, () => 0).map(endOf));
  const readyMs = new Map(tasks.map((task) => [task, readyTime(start, task, queueMs)]));
  // The steps of one fragment keep their order, and a split is not held back behind the moves of its pieces.
  const firstMs = new Map<number, number>();
  for (const [{ part }, atMs] of readyMs) firstMs.set(part.at, Math.min(firstMs.get(part.at) ?? atMs, atMs));
  const readyOf = ({ part }: Task): number => firstMs.get(part.at) ?? 0;
  const { nowMs } = start.input;
  return queue(start, tasks, readyOf)
    .sort((a, b) => a[1] - b[1])
    .map(([{ action }, startMs]) => ({
      ...action,
      startMs: nowMs + startMs,
      deadlineMs: action.deadlineMs === 0 ? 0 : nowMs + action.deadlineMs,
      isLate: action.cause === "forecast" && action.deadlineMs > 0 && startMs + action.lastsMs > action.deadlineMs,
    }));
}

/** Returns each task with its start. A piece waits for its split, and a part for its earlier steps. */
function queue(start: LoadModel, tasks: readonly Task[], readyOf: (task: Task) => number): [Task, number][] {
  const budget = new Budget(start);
  const [cutMs, freeMs] = [new Map<number, number>(), new Map<Part, number>()];
  return [...tasks]
    .sort((a, b) => readyOf(a) - readyOf(b))
    .map((task) => {
      const { action, part, ends } = task;
      const waitsMs = task.mayWait === true ? Math.min(...cutMs.values()) : 0;
      const ownMs = Math.max(readyOf(task), cutMs.get(part.at) ?? 0, freeMs.get(part) ?? 0);
      let startMs = Math.max(ownMs, waitsMs < Infinity && waitsMs < (action.deadlineMs || Infinity) ? waitsMs : 0);
      if (action.kind === "handOver") startMs = budget.queueHandOver(startMs);
      else if ("to" in action) startMs = budget.queueCopy(action.bytes, ends, startMs, action.lastsMs);
      const endMs = startMs + Math.max(action.lastsMs, start.policy.roundMs);
      if (action.kind === "split") cutMs.set(part.at, endMs);
      else freeMs.set(part, endMs);
      return [task, startMs];
    });
}

/**
 * The load trough before the deadline: early enough for the queue, but at most `predictiveCooldownMs` earlier than
 * that. An earlier start would rely on a long-range forecast, and could not be corrected if that changes.
 */
function readyTime(model: LoadModel, { action, part, ends, isDue }: Task, queueMs: number): number {
  const { policy, periods } = model;
  const latestMs = action.deadlineMs - queueMs * policy.prices.haste - policy.roundMs;
  if (latestMs <= 0 || isDue) return 0;
  const earliestMs = Math.max(0, latestMs - predictiveCooldownMs(policy));
  const loadIn = (period: number): number => ends.reduce((sum, node) => sum + model.loadOn(node, period), 0);
  const current = periods.findIndex(({ kind, endMs }) => kind === "forecast" && endMs > earliestMs);
  let startMs = earliestMs;
  let minLoad = troughShare * Math.min(loadIn(Math.max(present, current)), earliestMs > 0 ? Infinity : loadIn(present));
  // Only a single copy is worth a trough. The steps of a cut need the time that is left for corrections.
  if (action.kind === "moveReplica" && part.piece === undefined)
    for (const [period, { kind, beginMs }] of periods.entries())
      if (kind === "forecast" && beginMs > earliestMs && beginMs <= latestMs && loadIn(period) < minLoad)
        [minLoad, startMs] = [loadIn(period), beginMs];
  // An action due before the next round starts now; the next round would only defer it again.
  return startMs < policy.roundMs ? 0 : startMs;
}

function splitsOf(start: LoadModel, { search, reasons }: Layout, moves: readonly Task[]): Task[] {
  const { model } = search.objective;
  const { prices } = start.policy;
  return [...model.cuts].flatMap(([at, pieces]): Task[] => {
    const [part, need] = [start.parts[at], reasons.get(at)];
    if (part === undefined) return [];
    const [primary = -1] = part.home;
    const deadlines = moves.flatMap((move) => (move.part.at === at ? move.action.deadlineMs : []));
    const action = {
      kind: "split",
      ...{ pieces, fragment: part.fragment.id, from: start.idOf(primary), bytes: 0, gain: 0 },
      // The rows may be read for the survey, and are then counted for the pieces.
      lastsMs: (pieces * prices.handOverMs) / 2 + (2000 * part.bytes) / prices.copyBytesPerSecond,
      deadlineMs: Math.min(need?.deadlineMs ?? 0, ...deadlines),
      ...{ riskBefore: start.highestRisk(primary), riskAfter: model.highestRisk(primary), riskTo: 0 },
      cause: need?.cause ?? "present",
      why: shorten(cutReason(start, part, pieces, need)),
    } as const;
    return [{ action, part, ends: [primary] }];
  });
}

/** The steps from a part's home to its place. The one that moves the primary role comes first. */
function movesOf(start: LoadModel, model: LoadModel, part: Part, choice: Choice): Task[] {
  const { home, places, fragment, piece, bytes } = part;
  const [[primary = -1], [successor = -1]] = [home, places];
  const added = places.filter((node) => !home.includes(node));
  const gone = home.filter((node) => !places.includes(node));
  const { node, deadlineMs, cause, gain, isUrgent } = choice;
  const plain = (from: number, to: number, strategy: "leader-only" | "log-shipping") => ({
    ...{ fragment: fragment.id, ...(piece === undefined ? {} : { piece }), from: model.idOf(from) },
    ...{ deadlineMs, cause, gain, ...(isUrgent && { isUrgent }), ...priceOf(strategy, bytes, model.policy) },
    ...{ riskBefore: start.highestRisk(node), riskAfter: model.highestRisk(node), riskTo: model.highestRisk(to) },
    why: shorten(moveReason(start, model, part, choice, to)),
  });
  const tasks: Task[] = [];
  if (successor !== primary && home.includes(successor)) {
    const step = { kind: "handOver", to: model.idOf(successor), strategy: "leader-only", role: true } as const;
    tasks.push({ action: { ...plain(primary, successor, "leader-only"), ...step }, part, ends: [] });
  }
  for (const [at, to] of added.entries()) {
    const from = gone[at];
    const step = { ...plain(from ?? primary, to, "log-shipping"), to: model.idOf(to) };
    const role = to === successor;
    const strategy = role && isRoleFirst(part, places, deadlineMs, model.policy) ? "copy-on-write" : "log-shipping";
    const action =
      from === undefined
        ? ({ ...step, kind: "addReplica", count: home.length + at + 1 - gone.length } as const)
        : ({ ...step, kind: "moveReplica", strategy, role } as const);
    tasks.push({ action, part, ends: [from ?? primary, to], isDue: typeof choice.why === "string" });
  }
  for (const from of gone.slice(added.length)) {
    const action = { ...plain(from, -1, "leader-only"), kind: "removeReplica", count: places.length } as const;
    tasks.push({ action, part, ends: [] });
  }
  const mayWait = start.utilization(node, present) <= start.limitIn(present);
  return tasks.map((task) => ({ ...task, mayWait }));
}
