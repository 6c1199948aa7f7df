import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import type { RestartState } from "../../../../cluster/client/index.js";
import { until } from "../../../../cluster/nats-server/until.js";
import type { Answer, Inbox } from "../../../../cluster/runtime/inbox.js";
import type { Peers } from "../../../../cluster/supervisor/peers/peers.js";
import { RollingRestart } from "../../../../cluster/supervisor/restart/coordinator.js";
import { supervisorTuning } from "../../../../cluster/supervisor/tuning.js";
import { fail, ok, type Result } from "../../../../src/base/kernel/fault.js";
import { pack } from "../../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../../src/base/names/subjects.js";
import { hangMs } from "../../../hang.js";

const names = ["east", "north", "west"] as const;
type Name = (typeof names)[number];

/** Three machines with a node, a control host and a NATS server each, on a network that the test controls. */
class Machines {
  readonly restarted: string[] = [];
  /** Nodes and NATS servers that are down, and machines that are disconnected. */
  readonly down = new Set<string>();
  clockMs = 0;
  duringStep = (_name: string): Result<void> | Promise<Result<void>> => ok(undefined);
  isReplyLost = (): boolean => false;
  private readonly handlers = new Map<string, (body: unknown) => unknown>();
  private readonly inbox: Inbox = {
    ask: (subject, _payload, _options, done) =>
      void setImmediate(done, { kind: "message", msg: { data: this.reply(subject) } } as unknown as Answer),
    waiting: () => 0,
    close: () => undefined,
  };
  readonly at = { east: this.open("east"), north: this.open("north"), west: this.open("west") };

  async ended(name: Name): Promise<RestartState> {
    assert.ok(await until(async () => !(await this.at[name].state()).running, hangMs, 1));
    return this.at[name].state();
  }

  private open(name: Name): RollingRestart {
    const peers = this.peersOf(name);
    const hosts = ["node", "control"].map((role) => ({ id: `${name}-${role[0]}1`, role, incarnation: "i" }));
    // Without a name, a survey does not wait for unexpected machines.
    peers.on("inventory", () => ({ id: name, name: "", hosts, servers: [`nats-${name}`] }));
    return new RollingRestart({
      peers,
      inbox: this.inbox,
      machine: name,
      nowMs: () => this.clockMs,
      run: async (step) => {
        assert.ok(step.name.includes(name));
        this.restarted.push(step.name);
        return this.duringStep(step.name);
      },
      log: () => undefined,
      notice: () => undefined,
    });
  }

  private peersOf(id: Name): Peers {
    const send = async (to: string, topic: string, body: object): Promise<unknown> => {
      await turn();
      const isCut = to !== id && (this.down.has(to) || this.down.has(id));
      return isCut ? undefined : this.handlers.get(`${to} ${topic}`)?.(body);
    };
    return {
      id,
      on: (topic, handler) => void this.handlers.set(`${id} ${topic}`, handler),
      ask: (to, topic, body) => send(to, topic, body).then((reply) => (this.isReplyLost() ? undefined : reply)),
      askAll(topic, take) {
        for (const to of names) void send(to, topic, {}).then(take);
        return () => undefined;
      },
      tell: (topic, body) => void names.map((to) => to !== id && send(to, topic, body)),
      close: () => undefined,
    };
  }

  private reply(subject: string): Uint8Array {
    if (subject === subjects.cluster("fragments")) return pack({ fragments: [], next: null });
    if (subject === subjects.cluster("nodes"))
      return pack({
        nodes: names
          .map((name) => `${name}-n1`)
          .map((id) => ({ id, state: this.down.has(id) ? "down" : "up", incarnation: "i" })),
        partitions: [{ partition: 0, term: 1, leader: "east-c1", seq: 1 }],
      });
    const replicas = ["nats-north", "nats-west"].map((name) => ({ name, current: true, offline: this.down.has(name) }));
    const stream = { config: { name: "FORESHARD_LEASE" }, cluster: { leader: "nats-east", replicas } };
    return Buffer.from(JSON.stringify({ total: 1, streams: [stream] }));
  }
}

const everything = [
  ...["east-n1", "north-n1", "west-n1", "north-c1", "west-c1", "east-c1"],
  ...["nats-east", "nats-north", "nats-west"],
];

describe("a rolling restart", () => {
  let machines: Machines;
  /** The step with this name never ends. */
  const holdAt = (held: string): void => {
    machines.duringStep = (name) => (name === held ? new Promise(() => undefined) : ok(undefined));
  };
  const reaches = async (step: string): Promise<void> =>
    assert.ok(await until(() => machines.restarted.includes(step), hangMs, 1));
  beforeEach(() => {
    machines = new Machines();
  });
  afterEach(() => {
    for (const name of names) machines.at[name].close();
  });

  it("restarts everything once although replies are lost, the leader after the other hosts", async () => {
    assert.ok((await machines.at.west.begin(60_000)).ok);
    let replies = 0;
    machines.isReplyLost = () => replies++ < 2;
    const state = await machines.ended("north");
    assert.deepEqual([state.failed, state.done, machines.restarted], [null, everything, everything]);
  });

  for (const [down, reason] of [
    ["west-n1", /node west-n1 is not up/],
    ["west", /supervisor of west/],
    ["nats-west", /server nats-west.* not up/],
  ] as const)
    it(`does not begin while ${down} is down, nor later`, async () => {
      machines.down.add(down);
      const refused = await machines.at.east.begin(100);
      assert.ok(!refused.ok && refused.fault.code === "NOT_POSSIBLE");
      assert.match(String(refused.fault.detail?.missing), reason);
      machines.down.clear();
      holdAt("east-n1");
      assert.ok((await machines.at.north.begin(60_000)).ok);
      await reaches("east-n1");
      assert.deepEqual(machines.restarted, ["east-n1"]);
    });

  it("begins at most once if two machines are asked together", async () => {
    holdAt("east-n1");
    const begun = await Promise.all([machines.at.east.begin(60_000), machines.at.west.begin(60_000)]);
    const count = begun.filter((outcome) => outcome.ok).length;
    assert.ok(count <= 1);
    if (count === 0) await Promise.all(names.map((name) => machines.ended(name)));
    assert.equal((await machines.at.north.begin(60_000)).ok, count === 0);
    await reaches("east-n1");
    assert.deepEqual(machines.restarted, ["east-n1"]);
  });

  it("waits for the cluster after a step, and says for what", async () => {
    machines.duringStep = (name) => ok(void (name === "east-n1" && machines.down.add("west-n1")));
    assert.ok((await machines.at.west.begin(60_000)).ok);
    const waitsFor = async () => (await machines.at.north.state()).waitsFor;
    assert.ok(await until(async () => (await waitsFor()) === "node west-n1 is not up", hangMs, 1));
    assert.deepEqual(machines.restarted, ["east-n1"]);
    machines.down.clear();
    await reaches("north-n1");
  });

  it("stops at a step that fails", async () => {
    machines.duringStep = (name) => (name === "north-n1" ? fail("DATA_DIR", "the disk is full") : ok(undefined));
    assert.ok((await machines.at.west.begin(60_000)).ok);
    const { failed, done, left } = await machines.ended("east");
    assert.deepEqual([failed, done, left], ["north-n1: the disk is full", ["east-n1"], everything.slice(2)]);
    assert.deepEqual(machines.restarted, ["east-n1", "north-n1"]);
  });

  it("fails if its coordinator is stopped or lost", async () => {
    holdAt("east-n1");
    assert.ok((await machines.at.north.begin(60_000)).ok);
    machines.at.north.close();
    assert.match((await machines.ended("east")).failed ?? "", /north.* stopped/);
    await machines.ended("west");

    assert.ok((await machines.at.west.begin(60_000)).ok);
    machines.down.add("west");
    assert.ok((await machines.at.east.state()).running);
    machines.clockMs += supervisorTuning.restartSilenceMs;
    assert.match((await machines.ended("east")).failed ?? "", /west.* no longer answers/);
  });
});
