// Generates synthetic loads, to avoid overfitting to recorded traces: random bursts, intermittent tenants, flash
// crowds, pattern changes, daily cycles and random walks.
// The kind and seed determine the load, as well as the slot length, utilisation, node count, sizes and replica count.

import type { Series } from "../../../actors/backtest/demand.js";
import { type Random, seededRandom } from "../../../src/base/kernel/random.js";

export interface SyntheticLoad {
  readonly name: string;
  readonly intervalMs: number;
  readonly series: readonly Series[];
  /** Peak load as a fraction of total capacity. */
  readonly fill: number;
  readonly nodes: number;
  readonly replicas: number;
  readonly fragmentGib: number;
  /** Time zone offset between consecutive client groups. */
  readonly lagHours: number;
}

const hourMs = 3_600_000;
const hoursADay = 24;

/** Creates one tenant's load as a function of elapsed hours. */
type Tenant = (random: Random, hours: number) => (hour: number) => number;

/** A daily cycle with lower load at weekends. */
function wave(random: Random): (hour: number) => number {
  const [peak, depth, rest] = [between(random, 0, hoursADay), between(random, 0.5, 0.95), between(random, 0.4, 1)];
  const width = between(random, 1, 3);
  return (hour) => {
    const height = ((1 + Math.cos(((hour - peak) / hoursADay) * 2 * Math.PI)) / 2) ** width;
    return (1 - depth + depth * height) * (hour % (7 * hoursADay) >= 5 * hoursADay ? rest : 1);
  };
}

/** Poisson arrival times with a mean interval of `every` hours. */
function moments(random: Random, hours: number, every: number): number[] {
  const found: number[] = [];
  for (let at = exponential(random, every); at < hours; at += exponential(random, every)) found.push(at);
  return found;
}

export const kinds = {
  bursts(random, hours) {
    const bursts = moments(random, hours, between(random, 6, 36)).map((from) => ({
      from,
      end: from + between(random, 0.25, 5),
      height: Math.exp(between(random, 0, 2.5)),
    }));
    return (hour) =>
      bursts.reduce((sum, { from, end, height }) => sum + (hour >= from && hour < end ? height : 0), 0.2);
  },
  comings(random, hours) {
    const changes = moments(random, hours, between(random, 5, 20));
    const levels = changes.map((_, at) => (at % 2 === 0 ? Math.exp(between(random, -0.7, 0.7)) : 0));
    return (hour) => levels[changes.findLastIndex((at) => at <= hour)] ?? 0.02;
  },
  crowds(random, hours) {
    const usual = wave(random);
    const crowds = moments(random, hours, 60).map((at) => ({ at, height: between(random, 1, 6) }));
    return (hour) =>
      crowds.reduce(
        (sum, { at, height }) => sum + (hour >= at ? height * Math.min(1, (hour - at) * 3) * 2 ** (at - hour) : 0),
        usual(hour),
      );
  },
  habits(random, hours) {
    const [before, after] = [wave(random), wave(random)];
    const [change, level] = [between(random, 0.3, 0.7) * hours, between(random, 0.4, 2)];
    return (hour) => (hour < change ? before(hour) : level * after(hour));
  },
  waves: (random) => wave(random),
  walks(random, hours) {
    const levels: number[] = [];
    for (let [at, level] = [0, 0]; at <= hours + 1; at++) {
      level = 0.97 * level + normal(random) * 0.25;
      levels.push(Math.exp(level));
    }
    return (hour) => {
      const [at, part] = [Math.floor(hour), hour % 1];
      return (levels[at] ?? 1) * (1 - part) + (levels[at + 1] ?? 1) * part;
    };
  },
} satisfies Readonly<Record<string, Tenant>>;

export type LoadKind = keyof typeof kinds;
export const loadKinds = Object.keys(kinds) as readonly LoadKind[];

export function makeLoad(kind: LoadKind, seed: number, days: number): SyntheticLoad {
  const random = seededRandom(seed).fork(kind);
  const intervalMs = pick(random, [900_000, 1_800_000, hourMs]);
  const lagHours = pick(random, [0, 2, 6]);
  const tenants = pick(random, [1, 3, 5]);
  const hours = days * hoursADay + 3 * lagHours;
  const series = Array.from({ length: tenants }, (_, at): Series => {
    const own = random.fork(`tenant ${at}`);
    const load = kinds[kind](own, hours);
    const noise = between(own, 0.02, 0.15);
    const values = Float64Array.from({ length: Math.floor((hours * hourMs) / intervalMs) }, (_, slot) => {
      const hour = ((slot + 0.5) * intervalMs) / hourMs;
      return Math.round(1000 * load(hour) * Math.exp(noise * normal(own)));
    });
    return { name: `${kind}${at + 1}`, values, weight: Math.exp(between(own, -0.7, 0.7)) };
  });
  const replicas = pick(random, [1, 1, 2]);
  return {
    name: `${kind} ${seed}`,
    intervalMs,
    series,
    // Leave headroom for followers, which also apply the writes.
    fill: pick(random, [0.7, 0.8, 0.9]) / (1 + 0.15 * (replicas - 1)),
    nodes: pick(random, [4, 6, 10]),
    replicas,
    fragmentGib: pick(random, [1, 10, 10, 30]),
    lagHours,
  };
}

function between(random: Random, min: number, max: number): number {
  return min + (max - min) * random.next();
}

function exponential(random: Random, mean: number): number {
  return -mean * Math.log(1 - random.next());
}

function normal(random: Random): number {
  return Math.sqrt(-2 * Math.log(1 - random.next())) * Math.cos(2 * Math.PI * random.next());
}

function pick<Value>(random: Random, values: readonly [Value, ...Value[]]): Value {
  return values[random.below(values.length)] ?? values[0];
}
