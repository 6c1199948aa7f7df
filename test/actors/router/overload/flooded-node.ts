// A simulated cluster whose only node serves 200 requests/s for several tenants, and one of them can flood it.

import assert from "node:assert/strict";
import { faultIn } from "../../../../actors/router/faults.js";
import { createRouter, routerActorId } from "../../../../actors/router.js";
import { decodeHeartbeat } from "../../../../src/api/protocol/control.js";
import { limits } from "../../../../src/base/config/limits.js";
import type { Fields } from "../../../../src/base/kernel/fields.js";
import { Kernel, type Outward } from "../../../../src/base/kernel/kernel.js";
import { pack } from "../../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../../src/base/names/subjects.js";
import { decodeSample } from "../../../../src/prediction/load/sample.js";
import { type Alarm, epochMs } from "../../../sim/clock.js";
import { hash } from "../scripted-world.js";
import { SimulatedCluster } from "../simulated-cluster.js";

export interface Flood {
  readonly via: "library" | "router";
  readonly deadlineMs: number;
  readonly op: "get" | "put";
  /** The number of keys of the flooding tenant. */
  readonly keys: number;
}

type Send = (subject: string, body: Fields, done: (reply: unknown) => void) => void;

/** The first shares a fragment with the flooding tenant. */
const quietTenants = ["i", "p", "x"];
const quietRate = 10;
export const quietLoad = quietTenants.length * quietRate;

export class FloodedNode {
  /** The demand in the nodes' samples, for each second since the start of the load. */
  readonly sampled: number[] = [];
  /** The sum of the demand in the latest heartbeats, at the end of each second. */
  readonly reported: number[] = [];
  private readonly demands = new Map<number, number>();
  readonly quiet = { latenciesMs: [] as number[], failed: 0 };
  readonly flood = { served: 0, failed: 0 };
  readonly cluster = new SimulatedCluster(undefined, {
    ...{ nodes: 1, ceilingQps: 200, sampleIntervalMs: 1000, routerRequests: limits.routerRequests },
  });
  private readonly random = this.cluster.world.random.fork("load");
  private readonly send: Send;

  constructor(private readonly shape: Flood) {
    const { cluster } = this;
    const { clock, network } = cluster.world;
    // Samples are stored from the start, so that the flood does not depend on how they are resent.
    let firstInterval = Number.POSITIVE_INFINITY;
    for (const { name } of cluster.world.seatsOf("node"))
      network.subscribe(subjects.load(name), "stream", ({ body, from }) => {
        network.reply("stream", from, { seq: 1 });
        const sample = decodeSample(pack(body));
        assert.ok(sample.ok);
        const second = sample.value.interval - firstInterval;
        const count = sample.value.cells.flatMap(({ ops }) => ops).reduce((sum, op) => sum + op.count, 0);
        if (second >= 0) this.sampled[second] = (this.sampled[second] ?? 0) + count;
      });
    const admin = (op: string, body: Fields): Fields => cluster.ok("_cluster", op, body);
    admin("setPolicy", { policy: { mode: "static" } });
    admin("createTable", { name: "t", partitioning: "range", splitAt: ["m"], tenantKey: "prefix:/" });
    this.send = shape.via === "library" ? library(cluster) : plainNats(cluster);
    cluster.pass(2000 - ((epochMs + clock.nowMs) % 1000));
    const ask = network.ask.bind(network);
    network.ask = (from, subject, body, ...rest) => {
      const heartbeat = from === "n1" ? decodeHeartbeat(body) : undefined;
      for (const { fragment, demand } of heartbeat?.ok ? heartbeat.value.statuses : [])
        this.demands.set(fragment, demand?.qps ?? 0);
      ask(from, subject, body, ...rest);
    };
    firstInterval = Math.round((epochMs + clock.nowMs) / 1000);
  }

  /** The flooding tenant offers `rate` requests per second, beside the quiet ones. */
  run(seconds: number, rate: number): void {
    const { quiet, flood } = this;
    for (let second = 0; second < seconds; second++) {
      this.offer("h", rate, this.shape.keys, (hasFailed) => void flood[hasFailed ? "failed" : "served"]++);
      for (const tenant of quietTenants)
        this.offer(tenant, quietRate, 1000, (hasFailed, latencyMs) => {
          if (hasFailed) quiet.failed++;
          quiet.latenciesMs.push(latencyMs);
        });
      this.cluster.pass(1000);
      this.reported.push(Math.round([...this.demands.values()].reduce((sum, qps) => sum + qps, 0)));
    }
  }

  private offer(tenant: string, count: number, keys: number, done: (hasFailed: boolean, ms: number) => void): void {
    const { clock } = this.cluster.world;
    const { op, deadlineMs } = this.shape;
    for (let index = 0; index < count; index++)
      clock.after(this.random.next() * 1000, () => {
        const sentMs = clock.nowMs;
        const key = `${tenant}/${Math.floor(this.random.next() * keys)}`;
        this.send(subjects.query("t", op), { key, deadlineMs, ...(op === "put" && { doc: {} }) }, (reply) =>
          done(reply === undefined || faultIn(reply) !== undefined, clock.nowMs - sentMs),
        );
      });
  }
}

function plainNats({ world: { network } }: SimulatedCluster): Send {
  return (subject, body, done) =>
    network.ask("u0", subject, body, 20_000, (outcome) => done(outcome.kind === "answer" ? outcome.body : undefined));
}

/** The router inside the client library. */
function library({ world }: SimulatedCluster): Send {
  const { clock, network } = world;
  const waiting = new Map<unknown, (reply: unknown) => void>();
  const alarms = new Map<string, Alarm>();
  const perform = (actor: string, effect: Outward): void => {
    if (effect.kind === "ask")
      network.ask("app", effect.subject, effect.body, effect.timeoutMs, (outcome) =>
        kernel.deliver(actor, { kind: "answered", ticket: effect.ticket, outcome }),
      );
    if (effect.kind !== "wake" && effect.kind !== "unwake") return;
    Object.assign(alarms.get(effect.name) ?? {}, { cancelled: true });
    const wake = (): void => kernel.deliver(actor, { kind: "woke", name: effect.name });
    if (effect.kind === "wake") alarms.set(effect.name, clock.after(effect.afterMs, wake));
  };
  const kernel: Kernel = new Kernel(
    {
      nowMs: () => clock.nowMs,
      wallMs: () => epochMs + clock.nowMs,
      perform,
      reply: ({ reply }, body) => waiting.get(reply)?.(body),
      forget: () => undefined,
      crashed: (_actor, error) => assert.ifError(error),
      scheduled: () => void clock.after(0.01, () => kernel.run(Number.POSITIVE_INFINITY)),
    },
    world.random.fork("app"),
  );
  const router = createRouter(
    { id: "app", partitions: 0, timing: world.options.shape.timing, reach: "edge" },
    { hash },
  );
  kernel.spawn(routerActorId, router);
  kernel.deliver(routerActorId, { kind: "start" });
  return (subject, body, done) => {
    const { shedding } = router;
    const early = shedding.mayShed(subject, clock.nowMs) && shedding.shedEarly("", clock.nowMs, subject, body);
    if (early) return done(early);
    const reply = waiting.size;
    waiting.set(reply, done);
    kernel.request(routerActorId, { kind: "request", subject, body, from: { reply }, user: "" });
  };
}
