// Failover in a simulated cluster of real actors: between leaders with different lease lengths, and off a stalled disk.

import assert from "node:assert/strict";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { type Fields, fieldsOf } from "../../../src/base/kernel/fields.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { defaultCopyBounds } from "../../../src/data/fragment/copy-rate.js";
import { testHash } from "../../hash.js";
import { realCast } from "../../sim/actors.js";
import type { Shape } from "../../sim/cast.js";
import { logServer } from "../../sim/log.js";
import { waitFor } from "../../sim/run.js";
import { Trace } from "../../sim/trace.js";
import { World } from "../../sim/world.js";

describe("failover", () => {
  let world: World;
  let leaseMs: number;
  let first: string;

  function ask(subject: string, body: unknown): Fields {
    let reply: Fields | undefined;
    world.network.ask("u0", subject, body, 30_000, (outcome) => {
      reply = outcome.kind === "answer" ? (outcome.body as Fields) : { fault: outcome.kind };
    });
    waitFor(world, 31_000, () => reply !== undefined);
    return reply ?? {};
  }
  const query = (op: string, body: Fields = {}) =>
    ask(subjects.query("t", op), { key: "a", deadlineMs: 20_000, ...body });
  const primary = () => String((ask(subjects.cluster("fragments"), { table: "t" }).fragments as Fields[])[0]?.primary);
  const seatOf = (name: string) => world.seats.find((seat) => seat.name === name) ?? assert.fail(name);

  beforeEach(() => {
    leaseMs = 8000;
    const shape: Shape = {
      ...{ nodes: 3, routers: 1, control: 1, partitions: 1, logGroups: 1, timing: defaultTiming },
      ...{ copyBounds: defaultCopyBounds, snapshotEvery: 50, logRetainBytes: 1e7, logTailKept: 1000 },
      ...{ routerRequests: 60, ceilingQps: undefined, leaderSettings: () => ({ leaseMs }) },
    };
    const cache = { keepMs: 200, hitRate: 0, slowestMs: 1 };
    world = new World({ seed: 1, shape, cache, cast: realCast(testHash), trace: new Trace(undefined) });
    world.open();
    waitFor(world, 3000, () => false);
    ask(subjects.cluster("createTable"), { name: "t", fragments: 1, replicas: 3 });
    assert.equal(query("put", { doc: { text: "former" } }).fault, undefined);
    first = primary();
  });
  afterEach(() => world.close());

  it("serves no stale read from a cut-off primary after a leader with a shorter lease takes over", () => {
    let read: unknown;
    world.onMessage = (_host, _actor, message) => {
      if (fieldsOf(message).subject === subjects.exec(first)) read ??= fieldsOf(message).body;
    };
    query("get");
    const servesFormer = () => Buffer.from(pack(ask(subjects.exec(first), read))).includes("former");
    for (const other of [logServer, ...world.seats.map(({ name }) => name)]) {
      world.network.block(first, other);
      world.network.block(other, first);
    }
    leaseMs = defaultTiming.nodeLeaseMs;
    world.crash(seatOf("c1"), "it is reconfigured");
    waitFor(world, 3000, () => false);
    assert.ok(servesFormer(), "the long lease is still valid");
    assert.equal(query("put", { doc: { text: "latter" } }).fault, undefined);
    assert.ok(!servesFormer());
  });

  it("serves reads and writes from another node while the primary's disk stalls for 30 s", () => {
    const endMs = world.clock.nowMs + 30_000;
    (seatOf(first).host?.cache ?? assert.fail()).stalledUntilMs = endMs;
    waitFor(world, 1000, () => false);
    assert.deepEqual(fieldsOf(query("get").row).doc, { text: "former" });
    assert.equal(query("put", { doc: { text: "latter" } }).fault, undefined);
    assert.ok(primary() !== first && world.clock.nowMs < endMs - 15_000);
    assert.match(JSON.stringify(ask(subjects.cluster("incidents"), {})), /diskStalled/);
    waitFor(world, 35_000, () => false);
    assert.deepEqual(fieldsOf(query("get").row).doc, { text: "latter" });
    assert.deepEqual(world.thrown, []);
  });
});
