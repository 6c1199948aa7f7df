import assert from "node:assert/strict";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { streams } from "../../../../src/base/names/subjects.js";
import { Balancer, type BalancingMode, type Decision, type Step } from "../../../../src/control/nats/balancer.js";
import { RateMeter, type StreamPlacement } from "../../../../src/control/nats/load.js";

const timing = { settleMs: 30_000, stepMs: 5000, cooldownMs: 600_000, rateWindowMs: 60_000 };
const pollMs = 5000;

interface Stream {
  readonly name: string;
  leader: string;
  holders: string[];
  movingTo?: string[] | undefined;
  perSecond: number;
  lastSeq: number;
}

/** A NATS cluster whose streams all start on s1 to s3, led by s1. */
class Model {
  readonly balancer: Balancer;
  readonly streams: Stream[];
  readonly steps: Step[] = [];
  readonly incidents: string[] = [];
  readonly down = new Set<string>();
  readonly versions = new Map(["s1", "s2", "s3"].map((name) => [name, "2.15.1"]));
  readonly homes = new Map<string, string>();
  nowMs = 0;
  noise: Random | undefined;
  /** Chooses among the servers that lack the stream, which are ordered from the emptiest. */
  place = (candidates: string[]): string | undefined => candidates[0];
  onStep = (step: Step): void => this.apply(step);

  constructor(rates: readonly number[], mode: BalancingMode = "on") {
    this.balancer = new Balancer(mode, timing);
    const stream = (name: string, perSecond: number): Stream => ({
      name,
      leader: "s1",
      holders: ["s1", "s2", "s3"],
      perSecond,
      lastSeq: 0,
    });
    this.streams = [stream(streams.lease, 3), ...rates.map((rate, group) => stream(streams.log(group), rate))];
  }

  run(minutes: number): Decision["load"] {
    for (let polls = minutes * 12; polls > 1; polls--) this.poll();
    return this.poll().load;
  }

  poll(): Decision {
    this.nowMs += pollMs;
    for (const one of this.streams) one.lastSeq += 5 * one.perSecond * (0.7 + 0.6 * (this.noise?.next() ?? 0.5));
    const known = [...this.versions].flatMap(([name, version]) =>
      this.down.has(name) ? [] : { name, version, movesSafely: version >= "2.15" },
    );
    const decision = this.balancer.observe(
      { streams: this.streams.map((one) => this.placementOf(one)), isComplete: true, known, homes: this.homes },
      this.nowMs,
    );
    this.incidents.push(...decision.incidents);
    if (decision.step === undefined) return decision;
    this.steps.push(decision.step);
    this.balancer.started(decision.step, this.nowMs);
    this.onStep(decision.step);
    return decision;
  }

  named(name: string): Stream {
    return this.streams.find((one) => one.name === name) ?? assert.fail(name);
  }

  apply(step: Step): void {
    const stream = this.named(step.stream);
    if (step.kind === "transfer") stream.leader = step.to;
    else if (step.kind === "cancel") stream.movingTo = undefined;
    else {
      const copies = (name: string): number => this.streams.filter(({ holders }) => holders.includes(name)).length;
      const others = [...this.versions.keys()].filter((name) => !stream.holders.includes(name) && !this.down.has(name));
      const to = this.place(others.sort((a, b) => copies(a) - copies(b))) ?? assert.fail("no destination");
      stream.holders = [...stream.holders.filter((name) => name !== step.from), to];
      if (stream.leader === step.from) stream.leader = stream.holders[0] ?? "";
    }
  }

  count(kind: Step["kind"]): number {
    return this.steps.filter((step) => step.kind === kind).length;
  }

  private placementOf({ holders, ...stream }: Stream): StreamPlacement {
    const copies = holders.map((server) => ({
      server,
      isUp: !this.down.has(server),
      isCurrent: !this.down.has(server),
    }));
    return { ...stream, copies, messages: 100, bytes: 10_000 };
  }
}

const equal = (count: number): number[] => Array.from({ length: count }, () => 100);

describe("NATS balancer", () => {
  it("takes no further step, and reports no balance, while a moved stream still lists its old copy", () => {
    const model = new Model(equal(6));
    model.run(10);
    model.versions.set("s4", "2.15.1");
    model.onStep = (step) => {
      if (step.kind === "move") model.named(step.stream).holders.push("s4");
    };
    for (let polls = 0; polls < 100 && model.count("move") === 0; polls++) model.poll();
    const { load, step } = model.poll();
    assert.match(load.balancing, /^removing the old copy/);
    assert.equal(step, undefined);
  });

  describe("with writers on the servers' machines", () => {
    function withHomes(rates: readonly number[], homes: readonly string[]): Model {
      const model = new Model(rates);
      for (const [group, home] of homes.entries()) model.homes.set(streams.log(group), home);
      return model;
    }
    const leadersOf = (model: Model): string[] => model.streams.slice(1).map(({ leader }) => leader);

    it("lets each stream be led there, whatever its load, and returns it soon after an election", () => {
      const model = withHomes([900, 10, 10], ["s3", "s1", "s2"]);
      assert.equal(model.run(2).balancing, "balanced");
      assert.deepEqual([leadersOf(model), model.steps.length], [["s3", "s1", "s2"], 2]);
      model.named(streams.log(0)).leader = "s2";
      model.run(1);
      assert.deepEqual([leadersOf(model), model.steps.length], [["s3", "s1", "s2"], 3]);
    });

    it("waits for a home that is down", () => {
      const model = withHomes(equal(3), ["s1", "s2", "s3"]);
      model.down.add("s3");
      model.run(5);
      assert.deepEqual(leadersOf(model), ["s1", "s2", "s1"]);
    });

    it("balances by load if the homes are uneven, and the streams whose home is no server", () => {
      for (const homes of [
        ["s1", "s1", "s1"],
        ["s1", "", "elsewhere"],
      ]) {
        const model = withHomes(equal(3), homes);
        model.run(10);
        assert.deepEqual(leadersOf(model).sort(), ["s1", "s2", "s3"]);
      }
    });
  });

  it("spreads busy leaders by load and idle ones by number, and leaves the lease stream alone", () => {
    const model = new Model([600, 300, 300, 200, 200, 200, 0, 0, 0, 0, 0]);
    const { servers, balancing } = model.run(10);
    assert.equal(balancing, "balanced");
    assert.ok(
      servers.every(({ messagesPerS, leaders }) => messagesPerS < 720 && leaders >= 3),
      JSON.stringify(servers),
    );
    assert.ok(model.steps.every(({ stream }) => stream !== streams.lease));
  });

  it("gives each server a busy stream once there are enough, from any placement of leaders", () => {
    for (let placement = 0; placement < 3 ** 4; placement++) {
      const model = new Model([100, 100, 0]);
      for (const [at, stream] of model.streams.entries())
        stream.leader = `s${1 + (Math.floor(placement / 3 ** at) % 3)}`;
      const busyServersAfter = (minutes: number): number =>
        model.run(minutes).servers.filter(({ messagesPerS }) => messagesPerS > 50).length;
      assert.equal(busyServersAfter(2), 2, `placement ${placement}`);
      model.named(streams.log(2)).perSecond = 100;
      assert.equal(busyServersAfter(12), 3, `placement ${placement}`);
    }
  });

  it("evens out copies on added servers and then rests, under noisy load", () => {
    for (const seed of [1, 2, 6]) {
      const random = seededRandom(seed);
      const model = new Model(Array.from({ length: 16 }, () => (random.next() < 0.3 ? 0 : 50 + random.below(500))));
      model.noise = random;
      for (let added = 4; added <= 3 + seed; added++) model.versions.set(`s${added}`, "2.15.1");
      const copies = model.run(8).servers.map((server) => server.copies);
      assert.ok(Math.max(...copies) - Math.min(...copies) <= 1, `seed ${seed}: ${copies}`);
      const before = model.steps.length;
      model.run(15);
      assert.ok(model.steps.length - before <= 1, `seed ${seed}: ${model.steps.length - before} more steps`);
    }
  });

  it("waits after a change of leaders that it did not cause", () => {
    const model = new Model(equal(6));
    model.run(5);
    for (const stream of model.streams) stream.leader = "s2";
    const before = model.steps.length;
    for (let polls = 0; polls < 6; polls++) assert.match(model.poll().load.balancing, /^waiting/);
    model.run(15);
    assert.ok(model.steps.length > before);
  });

  it("neither elects a lost server nor moves streams while it is lost", () => {
    const model = new Model(equal(6));
    model.versions.set("s4", "2.15.1");
    model.down.add("s3");
    const { servers, balancing } = model.run(10);
    assert.deepEqual(
      [balancing, servers.map(({ leaders }) => leaders), model.count("move")],
      ["NATS server s3 is down", [4, 3, 0, 0], 0],
    );
  });

  it("moves nothing while any server is older than 2.15, or unreachable", () => {
    const model = new Model(equal(6));
    model.versions.set("s4", "2.15.1").set("s2", "2.14.0");
    assert.match(model.run(10).balancing, /s2 runs nats-server 2\.14\.0/);
    model.versions.delete("s2");
    assert.match(model.run(10).balancing, /s2 has no address/);
    assert.deepEqual([model.count("move"), model.count("transfer")], [0, 4]);
  });

  it("obeys its mode", () => {
    const counts = (["leaders", "off"] as const).map((mode) => {
      const model = new Model(equal(6), mode);
      model.versions.set("s4", "2.15.1");
      model.run(10);
      return [model.count("transfer"), model.count("move")];
    });
    assert.deepEqual(counts, [
      [4, 0],
      [0, 0],
    ]);
  });

  it("stops moving when JetStream's choice of servers does not help", () => {
    const model = new Model(equal(12));
    model.versions.set("s4", "2.15.1").set("s5", "2.15.1");
    model.place = (candidates) => candidates.at(-1);
    assert.match(model.run(30).balancing, /did not even them out/);
    const moves = model.count("move");
    model.run(30);
    assert.equal(model.count("move"), moves);
  });

  it("reports a refusal, and tries again after the cooldown", () => {
    const model = new Model(equal(6));
    model.onStep = (step) => model.balancer.refused(step, "no permission", model.nowMs);
    assert.deepEqual([model.run(9).balancing, model.steps.length], ["no permission", 1]);
    model.run(3);
    assert.equal(model.steps.length, 2);
  });

  for (const kind of ["cancel", "return"] as const)
    it(`reports a lost destination once, and undoes the move with ${kind}`, () => {
      const model = new Model(equal(6));
      model.versions.set("s4", "2.15.1");
      model.onStep = (step) => {
        const stream = model.named(step.stream);
        if (step.kind === "move" && kind === "cancel")
          stream.movingTo = [...stream.holders.filter((name) => name !== step.from), "s4"];
        else model.apply(step);
        if (step.kind === "move") model.down.add("s4");
      };
      model.run(10);
      assert.deepEqual([model.count("move"), model.count(kind), model.incidents.length], [1, 1, 1]);
      assert.match(model.incidents[0] ?? "", /s4 stopped.* FORESHARD_LOG_\d/);
      assert.ok(model.streams.every(({ holders, movingTo }) => !holders.includes("s4") && movingTo === undefined));
    });

  it("measures rates across an election and a recreated stream", () => {
    const meter = new RateMeter(60_000);
    const rateAt = (seconds: number, lastSeq: number, leader = "s1"): number =>
      meter.measure({ name: "a", leader, copies: [], lastSeq, messages: 1, bytes: 1 }, seconds * 1000).messagesPerS;
    assert.deepEqual(
      [rateAt(0, 500), rateAt(5, 1000), rateAt(10, 0, ""), rateAt(15, 2000), rateAt(30, 0)],
      [0, 100, 100, 100, 50],
    );
  });
});
