// Describes the planner's actions, their timing, reasons and results, for the page and the command line.
// - Times of day are UTC; the page converts them to local time.

import { formatDuration } from "../../../src/base/text/duration.js";
import { formatMoment, timeOfDay } from "../../../src/base/text/moment.js";
import type { AnnouncedEvent, MoveInfo, PlanAction, PlanInfo } from "../../client/index.js";

export { timeOfDay };

const maxEventsShown = 3;
/** The states of events that the present nodes are not known to absorb. */
const unmet: ReadonlySet<AnnouncedEvent["state"]> = new Set(["scaling", "overload", "unknown"]);

export interface Step {
  /** Planned or actual start time. */
  readonly atMs: number;
  readonly what: string;
  readonly why: string;
  /** Evaluation after completion; empty if there is none. */
  readonly verdict: string;
  readonly fragment: number;
}

/** Summarises the current plan. Its last sentence is the outlook. */
export function planSentences(one: PlanInfo): string[] {
  const { scaling, choice, silence, findings = [], events = [] } = one;
  const nodes = scaling?.text ?? (scaling?.silence === undefined ? "" : `Number of nodes: ${scaling.silence}`);
  const preamble = [nodes, choice?.text ?? ""].filter((text) => text !== "").map(asSentence);
  const announced = eventSentences(events);
  if (silence !== undefined) return [...preamble, ...announced, asSentence(`Nothing is planned yet: ${silence}`)];
  const found = new Set(findings.map(({ text }) => asSentence(text)));
  return [...preamble, ...announced, ...found, asSentence(`${activityOf(one)}; ${outlookOf(one)}`)];
}

/** Describes the nearest events, and every event that will not fit. */
export function eventSentences(events: readonly AnnouncedEvent[]): string[] {
  const shown = events.filter(({ state }, at) => at < maxEventsShown || state === "overload");
  const more = events.length - shown.length;
  return [
    ...shown.map(({ text, remedy }) => (remedy === "" ? text : `${text} ${asSentence(remedy)}`)),
    ...(more > 0 ? ["More events follow: see foreshard expect list and foreshard profile list."] : []),
  ];
}

function activityOf({ actions = [], underWay = [], events = [], overloads = [], scaling }: PlanInfo): string {
  if (actions.length > 0) return `${counted(actions.length, "step")} planned`;
  if (underWay.length > 0) return `${counted(underWay.length, "move")} in progress`;
  const isPending = events.some(({ state }) => state !== "ready" && state !== "running");
  const isSettled = !isPending && overloads.length === 0 && (scaling?.missing ?? 0) === 0;
  if (!isSettled) return "No step is planned yet";
  return events.length === 0 ? "No action is needed" : "No further action is needed";
}

function outlookOf({ risks = [], stepEndsMs = [], events = [], atMs = 0, policy }: PlanInfo): string {
  const limit = typeof policy.fullShare === "number" ? `${Math.round(policy.fullShare * 100)} % of its` : "its";
  const horizonMs = stepEndsMs.at(-1) ?? 0;
  const ahead = formatDuration(horizonMs);
  const [worst] = risks.map(({ node, after }) => ({ node, risk: highest(after) })).sort((a, b) => b.risk - a.risk);
  if (worst !== undefined && worst.risk >= 0.01)
    return `${worst.node} is the most likely node to exceed ${limit} capacity within ${ahead}: ${Math.round(worst.risk * 100)} %`;
  // The last round may predate an announcement.
  const open = events.find(({ state, fromMs }) => unmet.has(state) && fromMs < atMs + horizonMs);
  const period = open === undefined ? `within ${ahead}` : `before event ${open.name}`;
  return `no node is expected to exceed its capacity ${period}`;
}

/** The planned steps in order of time. The moves of a split's pieces make one step. */
export function plannedSteps({ actions = [], atMs: plannedMs = 0, policy }: PlanInfo): Step[] {
  const groups = new Map<PlanAction | number, [PlanAction, ...PlanAction[]]>();
  for (const action of actions) {
    const key = action.piece === undefined ? action : action.fragment;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [action]);
    else group.push(action);
  }
  const steps = [...groups.values()].map((group): Step => {
    const [first] = group;
    const text = group.length === 1 ? actionText(first, plannedMs) : piecesText(group, plannedMs);
    return {
      atMs: Math.max(Math.min(...group.map(({ startMs }) => startMs)), plannedMs),
      what: `${policy.mode === "shadow" ? "(would be done) " : ""}${text}`,
      why: first.why,
      verdict: group.some(({ isLate }) => isLate) ? "will finish after its deadline" : "",
      fragment: first.fragment,
    };
  });
  return steps.sort((a, b) => a.atMs - b.atMs);
}

export function actionText(action: PlanAction, nowMs: number): string {
  const { kind, table, fragment, piece, pieces = 2, from, to, right, bytes, deadlineMs, lastsMs } = action;
  const name = `${piece === undefined ? "" : `piece ${piece} of `}${table}/${fragment}`;
  const what = {
    handOver: `${to} takes over ${name} from ${from}`,
    moveReplica: `${name} moves from ${from} to ${to}`,
    addReplica: `${name} gets another replica`,
    removeReplica: `${name} drops its replica on ${from}`,
    split: `${name} on ${from} is split${pieces > 2 ? ` into ${pieces} pieces` : ""}`,
    merge: `${name} and ${right} on ${from} are merged`,
  }[kind];
  const effort = bytes === 0 ? "" : ` (${megabytes(bytes)}, about ${formatDuration(lastsMs)})`;
  return `${what}${effort}${dueText(deadlineMs, nowMs)}`;
}

/** Lists the pieces by destination, such as `pieces of t/80 go to n1 (1, 4), n2 (2)`. */
function piecesText(actions: readonly [PlanAction, ...PlanAction[]], nowMs: number): string {
  const [{ table, fragment }] = actions;
  const byNode = new Map<string, Set<number>>();
  for (const { to, piece = 0 } of actions)
    if (to !== undefined) byNode.set(to, (byNode.get(to) ?? new Set()).add(piece));
  const places = [...byNode]
    .sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }))
    .map(([node, pieces]) => `${node} (${[...pieces].sort((a, b) => a - b).join(", ")})`);
  const copies = actions.filter(({ kind }) => kind !== "handOver");
  const handovers = actions.length - copies.length;
  const bytes = copies.reduce((sum, copy) => sum + copy.bytes, 0);
  const effort = [
    ...(handovers > 0 ? [counted(handovers, "handover")] : []),
    ...(copies.length > 0
      ? [`${copies.length === 1 ? "1 copy" : `${copies.length} copies`} of ${megabytes(bytes)} in all`]
      : []),
  ];
  const deadlineMs = Math.max(...actions.map((action) => action.deadlineMs));
  return `pieces of ${table}/${fragment} go to ${places.join(", ")}: ${effort.join(" and ")}${dueText(deadlineMs, nowMs)}`;
}

function dueText(deadlineMs: number, nowMs: number): string {
  return deadlineMs === 0 ? "" : `, to be done by ${formatMoment(deadlineMs, nowMs)}`;
}

type Moved = Pick<
  MoveInfo,
  "move" | "table" | "fragment" | "from" | "to" | "cause" | "by" | "why" | "startedMs" | "waitsFor" | "end" | "verdict"
> & { readonly outcome?: string | null | undefined; readonly strategy: string };

/** Describes a running or finished move. */
export function moveStep(move: Moved): Step {
  const { table, fragment, from, to, strategy, cause, by, why, startedMs, outcome, end = "", verdict = "" } = move;
  const name = `${table}/${fragment}`;
  const done =
    strategy === "leader-only" ? `${to} took over ${name} from ${from}` : `${name} moved from ${from} to ${to}`;
  const going = `${name} is moving from ${from} to ${to}${move.waitsFor === "" ? "" : `; it waits for ${move.waitsFor}`}`;
  const failed = `${name} stayed on ${from} instead of moving to ${to}${end === "" ? "" : `: ${end}`}`;
  const what = outcome == null ? going : outcome === "done" ? done : failed;
  return { atMs: startedMs, what, why: why === "" ? reasonOf(cause, by) : why, verdict, fragment };
}

function reasonOf(cause: string, by: string): string {
  const known = causes[cause] ?? cause;
  return by === "" ? known : `requested by ${by}`;
}

const causes: Readonly<Record<string, string>> = {
  drain: "its node is being drained",
  join: "a new node takes its share",
  merge: "it is merged with its neighbour",
  operator: "requested by an operator",
};

/** How many nodes the load will need within the horizon, followed by the announced events, however far ahead. */
export function adviceSentences(plan: PlanInfo): string[] {
  const { advice = [], events = [], policy, atMs = 0, stepEndsMs = [] } = plan;
  const [first] = advice;
  if (first === undefined) return eventSentences(events);
  const untilMs = advice.at(-1)?.atMs ?? 0;
  // The last round may predate an announcement.
  const near = events.filter(({ fromMs }) => fromMs <= atMs + (stepEndsMs.at(-1) ?? 0));
  if (near.some(({ state }) => state === "unknown")) return eventSentences(events);
  const announced = near.map(({ fromMs, nodesNeeded = 0 }) => ({ atMs: fromMs, nodesNeeded }));
  const needs = [...advice, ...announced].sort((a, b) => a.atMs - b.atMs);
  const most = advice.reduce((high, step) => (step.load > high.load ? step : high), first);
  const [needed, present] = [nodesFor(needs), first.nodesThere];
  const confidence = `${Math.round((1 - Number(policy.risk)) * 100)} % confidence`;
  const load = `At most ${Math.round(most.load)} queries/s are expected (${confidence}), at ${timeOfDay(most.atMs)}, and ${present === 1 ? "the node sustains" : `${present} nodes sustain`} ${Math.round(most.capacityThere)}.`;
  const shortMs = needs.find(({ nodesNeeded }) => nodesNeeded > present)?.atMs ?? 0;
  return [
    needed > present ? shortageText(plan, needed, present, shortMs) : sufficiencyText(plan, needed, present, untilMs),
    ...(needed > nodesFor(advice) + 1 ? [] : [load]),
    ...eventSentences(events),
  ];
}

function nodesFor(needs: readonly { readonly nodesNeeded?: number }[]): number {
  return Math.max(1, Math.ceil(highest(needs.map(({ nodesNeeded = 0 }) => nodesNeeded)) - 1e-9));
}

function shortageText({ scaling, policy, choice }: PlanInfo, needed: number, present: number, fromMs: number): string {
  const more = needed - present;
  const isScaled = scaling?.most !== undefined && ["predictive", "reactive"].includes(choice?.mode ?? policy.mode);
  const remedy = !isScaled
    ? `start ${more === 1 ? "it" : "them"} before that`
    : needed <= (scaling.most ?? 0)
      ? `autoscaling may run up to ${scaling.most}`
      : `raise scaling.maxNodes to ${needed}`;
  return `${counted(more, "more node")} ${more === 1 ? "is" : "are"} needed from ${timeOfDay(fromMs)} on: ${remedy}.`;
}

/** Fewer nodes are not suggested while an event or the autoscaler calls for them. */
function sufficiencyText({ events = [], scaling }: PlanInfo, needed: number, present: number, untilMs: number): string {
  const enough = `${counted(present, "node")} ${present === 1 ? "is" : "are"} enough`;
  const target = scaling?.nodes ?? 0;
  if (target > present)
    return `${enough} for the load until ${timeOfDay(untilMs)}, but autoscaling is growing the cluster to ${target} (${scaling?.changedWhy}).`;
  const isOpen = events.some(({ state }) => state === "unknown");
  const fewest = Math.max(needed, nodesFor(events));
  const fewer =
    fewest < present && !isOpen
      ? `; ${counted(fewest, "node")} would suffice for the load, not counting redundancy`
      : "";
  return `${enough} until ${timeOfDay(untilMs)}${fewer}.`;
}

function megabytes(bytes: number): string {
  return bytes < 1_048_576 ? "less than 1 MiB" : `${Math.round(bytes / 1_048_576)} MiB`;
}

function counted(count: number, one: string): string {
  return `${count} ${one}${count === 1 ? "" : "s"}`;
}

function highest(values: readonly number[]): number {
  return Math.max(0, ...values);
}

/** Adds a full stop. Does not capitalise, because the text may start with a name. */
function asSentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`;
}
