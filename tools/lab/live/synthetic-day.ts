// Generates dashboard data for a synthetic cluster of any size, for screenshots and scale tests.

import type { Topics } from "../../../cluster/dashboard/topics.js";
import { packageVersion } from "../../../cluster/platform/version.js";
import { syntheticHeat } from "./synthetic-heat.js";

export interface SyntheticCluster {
  readonly nodes: number;
  readonly fragments: number;
  readonly nowMs: number;
  /** Table names, which may be arbitrary strings. */
  readonly tables: readonly string[];
}

const hourMs = 3_600_000;
const slotMs = 300_000;
const capacity = 5_000;
/** Share of the nodes that the load needs, by hour of the day: quiet by night, full in the evening. */
const shareAt = (hour: number): number => 0.18 + 0.62 * Math.exp(-0.5 * ((((hour - 17.5 + 36) % 24) - 12) / 3.4) ** 2);

export function syntheticDay({ nodes, fragments, nowMs, tables }: SyntheticCluster): Omit<Topics, "plan" | "beside"> {
  const hourOf = (atMs: number): number => (atMs % (24 * hourMs)) / hourMs;
  const all = nodes * capacity;
  const loadAt = (atMs: number): number =>
    Math.round(all * shareAt(hourOf(atMs)) * (1 + 0.03 * Math.sin(atMs / 700_000)));
  const nodesAt = (atMs: number): number =>
    Math.min(nodes, Math.ceil((shareAt(hourOf(atMs + hourMs / 2)) / 0.82) * nodes));
  const course = (spanMs: number, stepMs: number): Topics["day"]["day"] => {
    const [fromMs, length] = [nowMs - spanMs, spanMs / stepMs];
    const times = Array.from({ length }, (_, at) => fromMs + (at + 0.5) * stepMs);
    return { fromMs, stepMs, loads: times.map(loadAt), nodes: times.map(nodesAt) };
  };
  const ahead = (stepMs: number): Topics["day"]["dayAhead"] => {
    const middle = Array.from({ length: 12 }, (_, at) => loadAt(nowMs + (at + 0.5) * stepMs));
    return {
      atMs: nowMs,
      stepMs,
      middle,
      low: middle.map((load, at) => Math.round(load * (0.94 - at * 0.012))),
      high: middle.map((load, at) => Math.round(load * (1.05 + at * 0.015))),
    };
  };
  const present = Array.from({ length: nodes }, (_, at) => `n${at + 1}`).slice(0, nodesAt(nowMs));
  const each = loadAt(nowMs) / present.length;
  const tableOf = (id: number): string => tables[id % tables.length] ?? "orders";
  const step = (minutes: number, id: number, why: string, verdict = ""): Topics["told"]["done"][number] => ({
    atMs: nowMs + minutes * 60_000,
    what: `${tableOf(id)}/${id} ${minutes > 0 ? "moves" : "moved"} from n1 to n${Math.min(present.length, 2 + (id % 3))}`,
    why,
    verdict,
    fragment: id,
    isOwnText: false,
  });
  const done = [
    step(
      -34,
      3,
      "n1 would exceed its capacity at 15:20 with a probability of 0.31",
      "beneficial: the load of n1 is 3480 of 4250; without this move it would be 4390",
    ),
    step(
      -95,
      1,
      "n1 would exceed its capacity at 14:10 with a probability of 0.12",
      "beneficial: the load of n1 is 3950 of 4250; without this move it would be 4410",
    ),
  ];
  const why = "its node would be at 210 % of its capacity from 15:30, for launch";
  const next = [
    { ...step(22, 6, why), what: `${tableOf(0)}/6 is split into 4 pieces` },
    { ...step(25, 6, why), what: `pieces of ${tableOf(0)}/6 go to n3 (2), n4 (3), n5 (4): 3 handovers` },
  ];
  return {
    status: { version: packageVersion(), trouble: "", sampleMs: 10_000, orders: false },
    health: { state: "well", checks: [] },
    room: {
      nodes: present.map((id, at) => ({
        id,
        zone: `zone${(at % 3) + 1}`,
        state: "up",
        draining: false,
        perSecond: Math.round(each * (1.12 - (0.24 * at) / present.length)),
        capacity,
        isAssumed: false,
        soon: Math.round(each * (1.3 - (0.3 * at) / present.length)),
        freeBytes: 120e9,
      })),
    },
    told: {
      now: [
        `Event launch (tenant fjord) adds ${1.4 * capacity} queries/s at 15:30Z, in 30 min, for 15 min.`,
        "4 steps planned; no node is expected to exceed its capacity within 60 min.",
      ],
      next,
      underWay: [],
      done,
    },
    clients: {
      tables: tables.map((name, at) => ({
        name,
        perSecond: Math.round(loadAt(nowMs) / 2 ** (at + 1)),
        medianMs: 0.5,
        slowMs: at === 0 ? 5 : 2.5,
        refused: at === 1 ? 12 : 0,
        again: 0,
        unknown: 0,
      })),
      quotas: ["acme: 182000 of 200000 rows (91 %), full 2026-03-04T09:00"],
    },
    day: {
      nowMs,
      isMadeUp: true,
      hour: course(hourMs, 30_000),
      day: course(24 * hourMs, slotMs),
      hourAhead: ahead(slotMs),
      dayAhead: ahead(hourMs / 2),
      capacity: present.length * capacity,
      nodes: present.length,
      next: { nodes: nodesAt(nowMs + hourMs), atMs: nowMs + hourMs / 2 },
      marks: [
        ...[...next, ...done].map(({ atMs, what }) => ({
          atMs,
          kind: "move" as const,
          text: what,
          isAhead: atMs > nowMs,
        })),
        { atMs: nowMs - 9 * hourMs, kind: "act", text: "dashboard action: undrain n2", isAhead: false },
      ],
      learning: { hour: "", day: "" },
    },
    heat: syntheticHeat({ nodes: present, fragments, nowMs, tables, loadAt, capacity }),
    shape: {
      nodes: present.map((id, at) => ({ id, zone: `zone${(at % 3) + 1}`, state: "up", draining: false })),
      leaders: [{ partition: 0, term: 3, leader: "c1" }],
      tables: tables.map((name) => ({ name, partitioning: "hash", replicas: 3 })),
      arcs: Array.from({ length: 360 }, (_, at) => (at * 7) % present.length),
      fragments: Array.from({ length: fragments }, (_, id) => [
        id,
        id % tables.length,
        "",
        id % present.length,
        [0, 1, 2].map((more) => (id + more) % present.length),
        1,
        (id * 0.618) % 1,
        1,
      ]),
    },
    past: { nodes: {} },
    load: {
      nodes: Object.fromEntries(present.map((id) => [id, [nowMs, Math.round(each), 0.4, 1, capacity] as const])),
      fragments: Object.fromEntries(Array.from({ length: fragments }, (_, id) => [id, loadAt(nowMs) / fragments])),
    },
    sizes: {
      fragments: Object.fromEntries(Array.from({ length: fragments }, (_, id) => [id, [1000, 1e6, 0] as const])),
    },
    outlook: { short: {}, long: {}, peaks: {}, records: [], forecasters: [] },
    moves: { underWay: [], past: [] },
    events: { events: [] },
  };
}

/** Publishes all topics in the order in which a page normally receives them. */
export function publishAll(
  page: { tell<T extends keyof Topics>(topic: T, news: Topics[T]): void },
  made: Omit<Topics, "plan" | "beside">,
): void {
  page.tell("status", made.status);
  page.tell("health", made.health);
  page.tell("room", made.room);
  page.tell("told", made.told);
  page.tell("clients", made.clients);
  page.tell("day", made.day);
  page.tell("heat", made.heat);
  page.tell("shape", made.shape);
  page.tell("past", made.past);
  page.tell("load", made.load);
  page.tell("sizes", made.sizes);
  page.tell("outlook", made.outlook);
  page.tell("moves", made.moves);
  page.tell("events", made.events);
}
