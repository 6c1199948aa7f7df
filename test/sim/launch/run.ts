// Runs one launch on the production actors, with the default planner settings apart from its scaled times.

import assert from "node:assert/strict";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { defaultPolicy } from "../../../src/base/config/policy.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { realCast } from "../actors.js";
import type { Cast, Shape } from "../cast.js";
import { checkReplicas } from "../check/replicas.js";
import { epochMs } from "../clock.js";
import { settle, waitFor } from "../run.js";
import { Trace } from "../trace.js";
import { World } from "../world.js";
import { startForecaster } from "./forecaster.js";
import { keyOf, type Scenario, tableOf, totalRate } from "./scenario.js";
import { type Step, Steps } from "./steps.js";
import { docOf, drainMs, type Sent, Traffic, table } from "./traffic.js";

type Fields = Readonly<Record<string, unknown>>;

/** Times are counted from the beginning of the load. */
export interface Outcome {
  readonly sent: readonly Sent[];
  readonly steps: readonly Step[];
  readonly repeated: readonly string[];
  readonly fragments: { readonly before: number; readonly after: number };
  /** Lost writes, stale reads, replicas that differ, and exceptions. */
  readonly damage: readonly string[];
  readonly killed: { readonly host: string; readonly atMs: number } | undefined;
  /** The planner's replies just before the event and at its end. */
  readonly plans: readonly unknown[];
}

export function runLaunch(scenario: Scenario, hash: Hash, tell?: (line: string) => void): Outcome {
  const world = worldOf(scenario, hash, new Trace(tell));
  const steps = new Steps(world);
  world.open();
  startForecaster(world, scenario.sampleMs, hash);
  prepare(world, scenario);
  const before = steps.view.fragments.size;
  const traffic = new Traffic(world, scenario);
  const { startMs } = traffic;
  const until = (atMs: number): void => world.clock.runUntil(startMs + atMs);

  until(scenario.announceAtMs);
  const killing = killDuringPlan(world, scenario, steps, startMs);
  if (scenario.case !== "unannounced") announce(world, scenario, epochMs + startMs + scenario.eventAtMs);
  const plans = [scenario.eventAtMs, scenario.endAtMs].map((atMs) => {
    until(atMs - 2000);
    return request(world, subjects.cluster("plan"), { deadlineMs: 1000 });
  });
  until(scenario.endAtMs);
  const during = steps.all.map((step) => ({ ...step, atMs: step.atMs - startMs })).filter(({ atMs }) => atMs >= 0);
  const [repeated, fragments] = [[...steps.repeated], { before, after: steps.view.fragments.size }];

  until(scenario.endAtMs + drainMs);
  const losses = traffic.losses(scan(world));
  const unsettled = settle(world, () => [steps.view], 60_000);
  const replicas = unsettled === undefined ? checkReplicas(world, [steps.view], hash).violations : [unsettled];
  world.close();
  const damage = [...world.thrown, ...losses, ...replicas];
  return { sent: traffic.sent, steps: during, repeated, fragments, damage, killed: killing.killed, plans };
}

function worldOf(scenario: Scenario, hash: Hash, trace: Trace): World {
  const { seed, zones, capacity, copyBytesPerS, sampleMs, downMs } = scenario;
  const shape: Shape = {
    ...{ nodes: zones.length, routers: 1, partitions: 1, logGroups: 1, timing: defaultTiming, routerRequests: 10_000 },
    ...{ snapshotEvery: 1000, logRetainBytes: 1e7, logTailKept: 1000, verify: { bytesPerSecond: 0, everyMs: 0 } },
    control: scenario.case === "leaderKilled" ? 2 : 1,
    copyBounds: { floorBytesPerS: copyBytesPerS, ceilingBytesPerS: copyBytesPerS, chunkBytes: 4096 },
    ceilingQps: capacity,
    sampleIntervalMs: sampleMs,
    leaderSettings: () => ({ sampleIntervalMs: sampleMs, logMovePace: undefined }),
  };
  const real = realCast(hash);
  const zoneOf = (node: string): string => zones[Number(node.slice(1)) - 1] ?? "";
  const cast: Cast = { ...real, node: (role) => real.node({ ...role, zone: zoneOf(role.id) }, shape) };
  const world = new World({ seed, shape, cast, trace });
  world.supervision = { restartMinMs: downMs, restartMaxMs: downMs, tellsDeath: 0.5 };
  return world;
}

/** Sets the policy and loads the table. The load then begins on a whole second. */
function prepare(world: World, scenario: Scenario): void {
  const { scale, rows, copyBytesPerS } = scenario;
  const times = (["roundMs", "horizonMs", "coolDownMs", "splitCoolDownMs"] as const).map((name) => [
    name,
    Math.max(500, defaultPolicy()[name] / scale),
  ]);
  const policy = { ...Object.fromEntries(times), prices: { copyBytesPerSecond: copyBytesPerS } };
  world.clock.runUntil(3000);
  call(world, subjects.cluster("setPolicy"), { policy });
  call(world, subjects.cluster("createTable"), tableOf(scenario, table));
  for (const tenant of scenario.tenants) {
    const own = rows.filter((row) => row.tenant === tenant);
    const ops = own.map((row) => ({ op: "put", key: keyOf(scenario, row), doc: docOf(scenario, 0) }));
    call(world, subjects.query(table, "batch"), { ops, requestId: `load-${tenant}` });
  }
  world.clock.runUntil(Math.ceil(world.clock.nowMs / 1000) * 1000);
}

function announce(world: World, scenario: Scenario, wallMs: number): void {
  const { hotTenant, rows, writeShare, eventAtMs, endAtMs } = scenario;
  call(world, subjects.cluster("expect"), {
    tenant: hotTenant,
    at: new Date(wallMs).toISOString(),
    for: `${(endAtMs - eventAtMs) / 1000}s`,
    rate: totalRate(rows, "eventRate"),
    writes: writeShare,
  });
}

/** Kills the leader or an involved node just after one of the plan's first steps, or else when the event begins. */
function killDuringPlan(world: World, scenario: Scenario, steps: Steps, startMs: number): Pick<Outcome, "killed"> {
  const result: { killed: Outcome["killed"] } = { killed: undefined };
  if (scenario.case !== "nodeKilled" && scenario.case !== "leaderKilled") return result;
  const random = world.random.fork("kill");
  const kill = (nodes: readonly string[]): void => {
    const host = scenario.case === "leaderKilled" ? steps.view.leader : nodes[random.below(nodes.length)];
    const seat = world.seats.find(({ name }) => name === host);
    if (result.killed !== undefined || seat === undefined) return;
    result.killed = { host: seat.name, atMs: world.clock.nowMs - startMs };
    world.crash(seat, "killed during the plan");
  };
  let stepsLeft = 1 + random.below(6);
  steps.onStep = ({ nodes }) => {
    if (--stepsLeft === 0) world.clock.after(random.next() * 100, () => kill(nodes));
  };
  world.clock.at(startMs + scenario.eventAtMs, () => kill([...steps.view.nodes.keys()]));
  return result;
}

function scan(world: World): unknown[] {
  const rows: unknown[] = [];
  let cursor: unknown;
  do {
    const page = call(world, subjects.query(table, "scan"), { limit: 1000, ...(cursor ? { cursor } : {}) });
    rows.push(...(page.rows as unknown[]));
    cursor = page.cursor;
  } while (cursor);
  return rows;
}

function call(world: World, subject: string, body: Fields): Fields {
  const answer = request(world, subject, { ...body, deadlineMs: 20_000 });
  assert.equal(answer.fault, undefined, `${subject}: ${JSON.stringify(answer.fault)}\n${world.thrown.join("\n")}`);
  return answer;
}

function request(world: World, subject: string, body: Fields): Fields {
  let answer: Fields | undefined;
  world.network.ask("operator", subject, body, 25_000, (outcome) => {
    answer = outcome.kind === "answer" ? fieldsOf(outcome.body) : { fault: outcome.kind };
  });
  waitFor(world, 30_000, () => answer !== undefined);
  return answer ?? { fault: "no answer" };
}
