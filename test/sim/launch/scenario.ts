// Draws a launch from a seed: a cluster, a table of tenants, their usual load, and an event for one of them.
// - Rates are low and the planner's times are divided by `scale`, to keep a run cheap. Leases and copies are not scaled.
// - All cases of one seed share their cluster and table.

import { type Random, seededRandom } from "../../../src/base/kernel/random.js";

export const launchCases = [
  "announced",
  "unannounced",
  "oversize",
  "absent",
  "hotKey",
  "nodeKilled",
  "leaderKilled",
] as const;
export type LaunchCase = (typeof launchCases)[number];

/** `ranges`: one range for each tenant. `shared`: all in one range. `partitions` and `scattered` are hash tables. */
export const layouts = ["ranges", "shared", "partitions", "scattered"] as const;
export type Layout = (typeof layouts)[number];

export interface Row {
  readonly tenant: string;
  readonly index: number;
  /** Requests per second. */
  readonly baseRate: number;
  /** Additional requests per second during the event, as announced. */
  readonly eventRate: number;
}

export interface Scenario {
  readonly seed: number;
  readonly case: LaunchCase;
  readonly scale: number;
  /** The zone of each node. */
  readonly zones: readonly string[];
  readonly replicas: number;
  /** Requests per second of one node. */
  readonly capacity: number;
  readonly layout: Layout;
  readonly tenants: readonly string[];
  readonly hotTenant: string;
  /** Zipf exponents. */
  readonly skew: { readonly betweenTenants: number; readonly withinTenant: number };
  readonly writeShare: number;
  readonly rows: readonly Row[];
  readonly rowBytes: number;
  readonly copyBytesPerS: number;
  readonly sampleMs: number;
  /** Times since the load began. The cluster has until `steadyAtMs` to balance its usual load. */
  readonly steadyAtMs: number;
  readonly announceAtMs: number;
  readonly eventAtMs: number;
  readonly settledAtMs: number;
  readonly endAtMs: number;
  /** How long a killed process stays down. */
  readonly downMs: number;
  /** Unannounced load beside the event's, on random rows of a tenant. */
  readonly bursts?: readonly Burst[];
}

export interface Burst {
  readonly tenant: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly rate: number;
}

export const defaultScale = 5;
const capacity = 20;
const otherTenantRows = 12;

export function scenarioOf(seed: number, launchCase: LaunchCase, scale: number = defaultScale): Scenario {
  const random = seededRandom(seed).fork("launch");
  const nodes = pick(random, [3, 4, 5, 6, 6, 8]);
  const tenants = Array.from({ length: pick(random, [2, 4, 8, 12, 20]) }, (_, at) => `t${pad(at, 2)}`);
  const hotTenant = pick(random, tenants);
  const skew = { betweenTenants: pick(random, [0, 0.5, 1]), withinTenant: pick(random, [0, 0, 0.4, 0.8]) };
  const baseRate = between(random, 0.06, 0.16) * nodes * capacity;
  const usualPeak = between(random, 0.45, 0.72);
  const eventRate = Math.round((launchCase === "oversize" ? 1.2 : usualPeak) * nodes * capacity - baseRate);
  const tenantShares = zipf(random, tenants.length, skew.betweenTenants);
  const rows = tenants.flatMap((tenant, at) => {
    const isHot = tenant === hotTenant;
    return zipf(random, isHot ? pick(random, [100, 200, 400]) : otherTenantRows, skew.withinTenant).map(
      (share, index): Row => ({
        tenant,
        index,
        baseRate: baseRate * (tenantShares[at] ?? 0) * share,
        eventRate: isHot ? eventRate * (launchCase === "hotKey" ? Number(index === 7) : share) : 0,
      }),
    );
  });
  const scaledMs = (seconds: number): number => Math.ceil(seconds / scale) * 1000;
  const announceAtMs = scaledMs(240);
  const eventAtMs = announceAtMs + scaledMs(pick(random, [30, 180, 240, 240, 300, 300, 300, 420]));
  return {
    ...{ seed, case: launchCase, scale, capacity, tenants, hotTenant, skew, rows, announceAtMs, eventAtMs },
    zones: zonesOf(random, nodes),
    replicas: pick(random, [1, 2, 3, 3, 3]),
    layout: pick(random, layouts),
    writeShare: pick(random, [0, 0.05, 0.2, 0.5]),
    rowBytes: 100,
    copyBytesPerS: pick(random, [8, 32, 1024]) * 1024,
    sampleMs: 10_000 / scale,
    steadyAtMs: scaledMs(150),
    settledAtMs: eventAtMs + scaledMs(90) + 12_000,
    endAtMs: eventAtMs + scaledMs(180) + 12_000,
    downMs: between(random, 2000, 6000),
  };
}

export function keyOf({ layout }: Scenario, { tenant, index }: Row): string | [string, number] {
  return layout === "partitions" ? [tenant, index] : `${tenant}/${pad(index, 4)}`;
}

/** The body of `createTable`. */
export function tableOf({ layout, tenants, replicas }: Scenario, name: string): Record<string, unknown> {
  const prefixed = { key: { partition: "string" }, tenantKey: "prefix:/" };
  const settings: Record<Layout, object> = {
    ranges: { ...prefixed, partitioning: "range", splitAt: tenants.slice(1).map((tenant) => `${tenant}/`) },
    shared: { ...prefixed, partitioning: "range" },
    partitions: { key: { partition: "string", sort: "number" }, tenantKey: "partition", fragments: 8 },
    scattered: { ...prefixed, fragments: 8 },
  };
  return { name, replicas, ...settings[layout] };
}

export function totalRate(rows: readonly Row[], rate: "baseRate" | "eventRate"): number {
  return rows.reduce((sum, row) => sum + row[rate], 0);
}

/** No zones, two or three even ones, or one large zone and two of a single node. */
function zonesOf(random: Random, nodes: number): string[] {
  const zoneOf = pick<(node: number) => number>(random, [
    () => 0,
    (node) => node % 2,
    (node) => node % 3,
    (node) => Math.min(node, 2),
  ]);
  return Array.from({ length: nodes }, (_, node) => `z${zoneOf(node) + 1}`);
}

/** Shares that add up to 1, and fall with the distance from a random position. The busiest are thus neighbours. */
function zipf(random: Random, count: number, exponent: number): number[] {
  const first = random.below(count);
  const weights = Array.from({ length: count }, (_, at) => (1 + ((at + count - first) % count)) ** -exponent);
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  return weights.map((weight) => weight / total);
}

function pick<Value>(random: Random, values: readonly Value[]): Value {
  return values[random.below(values.length)] as Value;
}

function between(random: Random, min: number, max: number): number {
  return min + random.next() * (max - min);
}

function pad(value: number, digits: number): string {
  return String(value).padStart(digits, "0");
}
