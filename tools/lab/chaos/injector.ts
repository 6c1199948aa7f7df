// The main loop of a chaos run: injects a fault, ends it, and measures the time until all fragments are available.
// - The next injection waits for recovery from the previous one.
// - A fault that finds no target is requeued and not counted.
// - The run is extended until every kind of fault has been tried, and up to twice its duration until each has found a
//   target.

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cluster/nats-server/until.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { secondsText } from "../live/figures.js";
import { logTail } from "../live/processes.js";
import type { Alarm, Draw, FaultContext, FaultKind, Injection } from "./fault.js";

/** The outcome of one injection. */
export interface InjectionResult {
  readonly kinds: readonly string[];
  /** Start time of the fault, on the monotonic clock. */
  readonly beganMs: number;
  /** Zero for instantaneous faults. */
  readonly lastedMs: number;
  /** Time from injection until all fragments were available; undefined after a timeout. */
  readonly recoveredMs: number | undefined;
  /** Expected alarms that were not raised. */
  readonly unheard: readonly string[];
}

const recoveryLimitMs = 60_000;
const alarmLimitMs = 15_000;
const baselineMs = 3_000;

export async function injectFaults(
  stage: FaultContext,
  kinds: readonly FaultKind[],
  durationMs: number,
  random: Random,
): Promise<readonly InjectionResult[]> {
  const { cluster, prober } = stage.fixture;
  const plan = createFaultPlan(random, kinds);
  const healed: InjectionResult[] = [];
  const tried = new Set<FaultKind>();
  const beganMs = performance.now();
  const isOver = (): boolean => {
    const spentMs = performance.now() - beganMs;
    const wasInjected = (name: string): boolean => healed.some((scheduled) => scheduled.kinds.includes(name));
    if (spentMs >= 2 * durationMs) return kinds.every((kind) => tried.has(kind));
    return spentMs >= durationMs && kinds.every(({ name }) => wasInjected(name));
  };
  const slowMs = await prober.calibrate(baselineMs);
  stage.log(
    `baseline measured; probes pause for ${Math.round(prober.pauseMs)} ms, and replies slower than ${Math.round(slowMs)} ms count as unavailability`,
  );
  while (!isOver()) {
    const scheduled = plan.next();
    await sleep(scheduled.afterMs);
    const injected = await strike(stage, scheduled);
    for (const { kind } of scheduled.faults) {
      tried.add(kind);
      if (!injected.some((one) => one.kind === kind)) plan.putBack(kind);
    }
    if (injected.length > 0) healed.push(await heal(stage, injected));
    if (cluster.hasEnded()) throw new Error(`the cluster exited:\n${await logTail(cluster.logFile)}`);
  }
  return healed;
}

interface ActiveFault extends Injection {
  readonly kind: FaultKind;
}

async function strike(stage: FaultContext, scheduled: ScheduledFault): Promise<readonly ActiveFault[]> {
  const injected: ActiveFault[] = [];
  for (const { kind, draw } of scheduled.faults) {
    const done = await kind.inject(stage, draw);
    if (done !== undefined) injected.push({ ...done, kind });
  }
  if (injected.length > 0) stage.log(injected.map(({ words }) => words).join(", then "));
  return injected;
}

async function heal(stage: FaultContext, injected: readonly ActiveFault[]): Promise<InjectionResult> {
  const { prober } = stage.fixture;
  await Promise.all(injected.map(endLater));
  const lasting = injected.filter((one) => one.lasting !== undefined);
  const endedMs = performance.now();
  // Recovery time counts from the last crash, or from the start of a lasting fault.
  const beganMs =
    lasting.length > 0 ? Math.min(...lasting.map(({ atMs }) => atMs)) : (injected.at(-1)?.atMs ?? endedMs);
  const lastedMs = lasting.length > 0 ? endedMs - beganMs : 0;
  const { recoveredMs, fragments, slowest } = await prober.recovery(beganMs, recoveryLimitMs, beganMs + lastedMs);
  const since = lastedMs === 0 ? "" : `, ${afterEnd(recoveredMs, lastedMs)}`;
  stage.log(
    recoveredMs === undefined
      ? `NOT recovered: ${slowest}`
      : `all ${fragments} fragments recovered after ${secondsText(recoveredMs)}${since}; slowest: ${slowest}`,
  );
  const unheard = await listen(
    stage,
    injected.flatMap(({ alarm }) => alarm ?? []),
  );
  return { kinds: injected.map(({ kind }) => kind.name), beganMs, lastedMs, recoveredMs, unheard };
}

async function endLater({ lasting, atMs }: ActiveFault): Promise<void> {
  if (lasting === undefined) return;
  await sleep(Math.max(0, atMs + lasting.forMs - performance.now()));
  await lasting.end();
}

function afterEnd(recoveredMs: number | undefined, lastedMs: number): string {
  if (recoveredMs === undefined) return "never";
  return recoveredMs <= lastedMs ? "during the fault" : `${secondsText(recoveredMs - lastedMs)} after the fault ended`;
}

async function listen({ log }: FaultContext, alarms: readonly Alarm[]): Promise<readonly string[]> {
  const unheard: string[] = [];
  for (const { words, isHeard } of alarms) {
    const heard = await until(() => isHeard().catch(() => false), alarmLimitMs, 250);
    log(heard ? `the cluster reported ${words}` : `the cluster did NOT report ${words}`);
    if (!heard) unheard.push(words);
  }
  return unheard;
}

export interface PlannedFault {
  readonly kind: FaultKind;
  readonly draw: Draw;
}

/** Overlapping faults, and the delay between the previous recovery and their injection. */
export interface ScheduledFault {
  readonly afterMs: number;
  readonly faults: readonly PlannedFault[];
}

export interface FaultPlan {
  next(): ScheduledFault;
  /** Requeues a fault that found no target. */
  putBack(kind: FaultKind): void;
}

const joinedShare = 0.25;

/**
 * Draws the order and timing of faults from the seed. Targets are drawn as numbers, because the set of running
 * processes is not known in advance.
 * - Every kind occurs once before any is repeated.
 * - About one injection in four overlaps two different faults, if both allow it.
 */
export function createFaultPlan(random: Random, kinds: readonly FaultKind[]): FaultPlan {
  let bag: FaultKind[] = [];

  function take(fits: (kind: FaultKind) => boolean): PlannedFault | undefined {
    const fitting = bag.filter(fits);
    const kind = fitting[random.below(Math.max(1, fitting.length))];
    if (kind === undefined) return undefined;
    bag = bag.filter((other) => other !== kind);
    const [min, max] = kind.lastsMs;
    const lastsMs = Math.round(min + random.next() * (max - min));
    return { kind, draw: { which: random.below(1_000_000), lastsMs, chance: random.next() } };
  }
  return {
    next() {
      const afterMs = 500 + random.below(2_000);
      if (bag.length === 0) bag = [...kinds];
      const first = take(() => true);
      if (first === undefined) throw new Error("a fault schedule needs at least one kind of fault");
      const isJoined = random.next() < joinedShare && first.kind.joins;
      if (isJoined && bag.length === 0) bag = kinds.filter((kind) => kind !== first.kind);
      const second = isJoined ? take(({ joins }) => joins) : undefined;
      return { afterMs, faults: second === undefined ? [first] : [first, second] };
    },
    putBack(kind) {
      if (!bag.includes(kind)) bag.push(kind);
    },
  };
}
