// Supplies `--wild` runs with erratic loads, changing policies, and forecasts that may be wrong, absurd, stale or
// missing.
// - The values depend only on the seed, not on the clients' load. Their purpose is to stress the planner.
// - At the end, forecasts stop and the policy becomes `static`.

import { type ForecastNews, quietForecaster, type SeriesNews } from "../../src/api/protocol/forecast.js";
import { encodeNews } from "../../src/api/protocol/forecast-codec.js";
import type { Random } from "../../src/base/kernel/random.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { daySlots, horizonNames, horizonSteps } from "../../src/prediction/forecast/horizons.js";
import { quantileCount, quantileLevels } from "../../src/prediction/forecast/quantiles.js";
import { pathCount } from "../../src/prediction/forecast/ranks.js";
import type { TotalHistory } from "../../src/prediction/forecast/total-history.js";
import { goodRecord } from "../src/prediction/forecast/records.js";
import { epochMs } from "./clock.js";
import type { World } from "./world.js";

/** Node capacity in queries per second: far above the clients' load, but below that of a burst. */
export const wildCapacityQps = 400;
/** No fragment may move twice within this. */
export const wildCoolDownMs = 4000;

const slotMs = 1000;
const longSlotMs = 5000;
const groups = ["people", "robots"] as const;
/** Splits stop at this number of fragments. */
const maxFragments = 14;
const policyEveryMs = 12_000;
const orderAgainMs = 500;
/** Exceeds the capacity of all nodes together. */
const maxTotal = 10 * wildCapacityQps;
const modes = ["predictive", "predictive", "predictive", "reactive", "shadow", "static"] as const;

/** The load of one client group on one fragment. */
interface Course {
  now: number;
  /** The load at the end of the short horizon. */
  target: number;
}

export class FakeForecaster {
  private readonly courses = new Map<string, Course>();
  /** The total load of the cluster. */
  private readonly course: Course = { now: 0, target: 0 };
  private readonly totals: Random;
  private readonly ranks: Uint8Array;
  private readonly splits: boolean;
  private readonly empties: boolean;
  /** Whether autoscaling is enabled. */
  readonly scales: boolean;
  /** Whether the policy limits the share of data moved per round. */
  readonly isThrifty: boolean;
  private readonly phase: number;
  private stopped = false;
  private orders = 0;

  constructor(
    private readonly world: World,
    private readonly random: Random,
    private readonly views: () => readonly ClusterView[],
  ) {
    this.ranks = Uint8Array.from({ length: pathCount * horizonSteps }, () => 1 + random.below(255));
    this.totals = random.fork("totals");
    this.phase = random.fork("phase").below(24);
    this.splits = random.next() < 0.5;
    this.empties = random.next() < 0.3;
    this.isThrifty = random.next() < 0.5;
    this.scales = world.options.shape.partitions === 1 && random.fork("scales").next() < 0.5;
  }

  start(): void {
    this.order({ mode: "predictive", ...this.wildly() });
    this.later(() => this.say(), slotMs);
    this.later(() => this.order({ mode: modes[this.random.below(modes.length)], ...this.wildly() }), policyEveryMs);
  }

  stop(): void {
    this.stopped = true;
    this.order({ mode: "static", ...(this.scales ? { scaling: { mostNodes: 0 } } : {}) });
  }

  private later(act: () => void, everyMs: number): void {
    this.world.clock.after(everyMs * (0.5 + this.random.next()), () => {
      if (this.stopped) return;
      act();
      this.later(act, everyMs);
    });
  }

  private wildly(): object {
    const { random } = this;
    return {
      roundMs: 300 + random.below(1200),
      horizonMs: slotMs * (4 + random.below(16)),
      coolDownMs: wildCoolDownMs,
      splitCoolDownMs: wildCoolDownMs,
      leastMatured: 100,
      minimumGain: 0.05,
      minimumGainPerGib: 0,
      splits: this.splits && this.fragments().length < maxFragments,
      // Without a free allowance, the share limit applies even to these small tables.
      budget: {
        freeBytes: this.isThrifty ? 0 : 2 ** 20,
        dataShare: 0.09,
        concurrentMoves: 1 + random.below(6),
        concurrentMovesPerNode: 1 + random.below(4),
      },
      prices: { copyBytesPerSecond: 4096, copyAtLeastMs: 500, handOverMs: 200 },
      consolidation: { act: this.empties && random.next() < 0.7 },
      ...(this.scales ? { scaling: this.scaling() } : {}),
    };
  }

  private scaling(): object {
    const budget = this.splits && { overloadBudget: 0.01 };
    return {
      ...budget,
      leastNodes: 3,
      mostNodes: 8,
      horizonMs: horizonSteps * slotMs,
      ...(this.isThrifty && { targetShare: 0.9 }),
    };
  }

  /** Retries until every leader has the policy, or a later call replaces it. */
  private order(policy: object): void {
    const turn = ++this.orders;
    const ask = (): void => {
      if (turn !== this.orders) return;
      const body = { policy, deadlineMs: 2000 };
      this.world.network.ask("u0", subjects.cluster("setPolicy"), body, 2500, (outcome) => {
        const text = outcome.kind === "answer" ? JSON.stringify(outcome.body) : outcome.kind;
        this.world.options.trace.say(this.world.clock.nowMs, `u0 setPolicy ${JSON.stringify(policy)}: ${text}`);
        if (!text.includes('"changed"')) this.world.clock.after(orderAgainMs, ask);
      });
    };
    ask();
  }

  private fragments(): { readonly fragment: number; readonly table: number }[] {
    return this.views().flatMap(({ fragments }) =>
      [...fragments.values()].map(({ id, table }) => ({ fragment: id, table })),
    );
  }

  private say(): void {
    const wallMs = epochMs + this.world.clock.nowMs;
    const series = this.fragments().flatMap(({ fragment, table }) =>
      groups.flatMap((group) => this.seriesOf(fragment, table, group, wallMs)),
    );
    if (series.length === 0) return;
    const news: ForecastNews = { forecaster: speaker, slotMs: [slotMs, longSlotMs], models: [], series };
    this.world.network.publish("prophet", subjects.forecasts, encodeNews(news));
    if (this.scales)
      this.world.network.publish(
        "prophet",
        subjects.forecasts,
        encodeNews({ ...news, series: [], totalHistory: this.total(wallMs) }),
      );
  }

  /** The history of the total load. It is unrelated to the series, and sometimes stale or absurd. */
  private total(wallMs: number): TotalHistory {
    const random = this.totals;
    if (random.next() < 0.1) this.course.now = random.next() * maxTotal;
    if (random.next() < 0.1) this.course.target = random.next() * maxTotal;
    const isGuess = random.next() < 0.05;
    const lateSlots = random.next() < 0.1 ? random.below(20) : 0;
    const origin = Math.floor(wallMs / slotMs) - 1 - lateSlots;
    return { ...this.history(origin), isGuess };
  }

  /** A short cycle, so that scaling pays, with the erratic total as announced load. */
  private history(origin: number): TotalHistory {
    const first = Math.floor(epochMs / slotMs) - 3.5 * daySlots;
    const loads = Float32Array.from(
      { length: origin + 1 - first },
      (_, at) => ((at + this.phase) % 24 < 4 ? 5 : 1) * wildCapacityQps,
    );
    const expected = new Float32Array(daySlots).fill(Number.NaN).fill(this.course.now, 0, horizonSteps);
    return { slotMs, first, loads, nodes: loads.map(() => 4), expected };
  }

  /** Both horizons of a series, or none to simulate a missing forecast. */
  private seriesOf(fragment: number, table: number, group: string, wallMs: number): SeriesNews[] {
    const { random } = this;
    const course = this.courseOf(fragment, group);
    const mood = random.next();
    if (mood < 0.1) return [];
    const lateSlots = mood < 0.2 ? random.below(12) : 0;
    const isAbsurd = mood >= 0.2 && mood < 0.25;
    const isWrong = mood >= 0.25 && mood < 0.45;
    const record = mood >= 0.45 && mood < 0.55 ? { ...goodRecord, matured: 3 } : goodRecord;
    const target = isWrong ? this.level() : course.target;
    return horizonNames.map((_, horizon): SeriesNews => {
      const lengthMs = horizon === 0 ? slotMs : longSlotMs;
      const steps = rowsOf(course.now, target, horizon === 0 ? horizonSteps : 2);
      if (isAbsurd) steps[random.below(steps.length)] = random.next() < 0.5 ? Number.NaN : 1e20;
      return {
        fragment,
        table,
        group,
        horizon,
        origin: Math.max(0, Math.floor(wallMs / lengthMs) - 1 - lateSlots),
        steps,
        max: steps.slice(0, quantileCount),
        recent: Float32Array.of(course.now),
        ranks: this.ranks,
        weights: [],
        record,
        profiles: [],
      };
    });
  }

  /** Moves the load towards its target, with occasional jumps. */
  private courseOf(fragment: number, group: string): Course {
    const { random } = this;
    const name = `${fragment} ${group}`;
    const known = this.courses.get(name);
    if (known === undefined) {
      const made = { now: this.level(), target: this.level() };
      this.courses.set(name, made);
      return made;
    }
    if (random.next() < 0.05) known.now = this.level();
    else known.now += (known.target - known.now) / horizonSteps;
    if (random.next() < 0.15) known.target = this.level();
    return known;
  }

  /** A random load: usually low, occasionally above a node's capacity. */
  private level(): number {
    const { random } = this;
    const draw = random.next();
    if (draw < 0.6) return random.next() * 0.2 * wildCapacityQps;
    if (draw < 0.95) return random.next() * 0.8 * wildCapacityQps;
    return random.next() * 1.5 * wildCapacityQps;
  }
}

/** A linear ramp to `target` over `within` steps, with a spread of 20 % either way. */
function rowsOf(now: number, target: number, within: number): Float32Array {
  return Float32Array.from({ length: horizonSteps * quantileCount }, (_, at) => {
    const step = Math.min(within, Math.floor(at / quantileCount) + 1);
    const level = quantileLevels[at % quantileCount] ?? 0.5;
    return (now + ((target - now) * step) / within) * (0.8 + 0.4 * level);
  });
}

const speaker = quietForecaster("prophet", "prophet-1");
