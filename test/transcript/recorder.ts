// Runs the production actors in the simulator, and writes down the messages between them.
// Every message takes the same time, so their order follows from the protocol and not from the seed.

import assert from "node:assert/strict";
import { defaultTiming } from "../../src/base/config/limits.js";
import type { Effect, WorldMessage } from "../../src/base/kernel/effect.js";
import { isLogStream, streams } from "../../src/base/names/subjects.js";
import { testHash } from "../hash.js";
import { realCast } from "../sim/actors.js";
import type { Cast, Shape } from "../sim/cast.js";
import { calmLog } from "../sim/log.js";
import { calm } from "../sim/network.js";
import { calmProfile } from "../sim/profile.js";
import { waitFor } from "../sim/run.js";
import type { Tampered } from "../sim/tap.js";
import { Trace } from "../sim/trace.js";
import { World } from "../sim/world.js";
import {
  describeExchange,
  describeLedgerRecord,
  describeOutcome,
  describeRecord,
  type Exchange,
  type Fields,
} from "./describe.js";

const deadlineMs = 10_000;
/** Long enough for nodes to join, and for the work that follows a reply. */
const settleMs = 3000;
const roles: Readonly<Record<string, string>> = { r1: "router", c1: "leader" };

const shape: Omit<Shape, "nodes"> = {
  ...{ routers: 1, control: 1, partitions: 1, logGroups: 1, timing: defaultTiming },
  ...{ snapshotEvery: 1000, logRetainBytes: 1e6, logTailKept: 1000, routerRequests: 60, ceilingQps: undefined },
  copyBounds: { ...calmProfile.copy, chunkBytes: 4096 },
  verify: { bytesPerSecond: 1e9, everyMs: 3_600_000 },
};

const production = realCast(testHash);
/** Each node has its own zone, so that a replica may move to any of them. */
const cast: Cast = { ...production, node: (role, given) => production.node({ ...role, zone: role.id }, given) };

interface Line {
  readonly from: Set<string>;
  readonly to: Set<string>;
  readonly text: string;
}

/** A request or append that awaits its reply. */
type Pending = Exchange & { readonly peer: string };

export class Recorder {
  private readonly world: World;
  /** A string is a remark between the messages. */
  private lines: (Line | string)[] = [];
  /** The lines since the last remark that further messages may join, by topic. */
  private readonly shared = new Map<string, Line>();
  private readonly pending = new Map<string, Pending>();
  private hasBegun = false;

  constructor(seed: number, nodes: number) {
    const effects = (sent: readonly Effect[], step: Tampered): readonly Effect[] => {
      this.onReceived(step);
      for (const effect of sent) this.onSent(step, effect);
      return sent;
    };
    const world = new World({
      seed,
      shape: { ...shape, nodes },
      cast,
      trace: new Trace(undefined),
      tamper: { effects },
    });
    this.world = world;
    world.network.conditions = { ...calm, jitterMs: 0 };
    world.log.conditions = { ...calmLog, tailDelayMs: 0, syncMs: 0 };
    // The leader learns of a crash only from the lease, as when a machine is lost.
    world.supervision.tellsDeath = 0;
    for (const seat of world.seats) {
      world.start(seat);
      world.pace(seat, { stepMs: 0, flushMs: 0 });
    }
    this.settle();
  }

  /** Discards the messages so far. The story then starts at a random point of the heartbeat interval. */
  begin(): void {
    this.settle(settleMs + this.world.random.next() * 1000);
    this.lines = [];
    this.hasBegun = true;
  }

  /** Sends a client's request, which must succeed, and runs until the cluster is at rest. Returns the reply. */
  ask(subject: string, body: Fields, text = ""): Fields {
    const asked: { reply?: Fields } = {};
    this.add("client", "router", text);
    this.world.network.ask("u0", subject, { ...body, deadlineMs }, deadlineMs, (outcome) => {
      if (outcome.kind !== "answer") return;
      asked.reply = outcome.body as Fields;
      this.add("router", "client", describeOutcome(outcome.body));
    });
    waitFor(this.world, deadlineMs, () => asked.reply !== undefined);
    assert.ok(asked.reply !== undefined, `no reply to ${subject}`);
    assert.equal(asked.reply.fault, undefined);
    if (this.hasBegun) this.settle();
    return asked.reply;
  }

  /** Crashes a node for good, and runs until the cluster is at rest. */
  crash(node: string): void {
    const seat = this.world.seats.find(({ name }) => name === node);
    assert.ok(seat !== undefined, node);
    this.world.restSeat(seat, "the story");
    this.settle();
  }

  remark(...sentences: readonly string[]): void {
    this.lines.push(sentences.map((sentence) => `# ${sentence}`).join("\n"));
    this.shared.clear();
  }

  text(): string {
    const format = (line: Line | string): string =>
      typeof line === "string" ? `\n${line}` : `${column(line.from, 8)} -> ${column(line.to, 11)}  ${line.text}`;
    return `${this.lines.map(format).join("\n").trimStart()}\n`;
  }

  private settle(forMs = settleMs): void {
    waitFor(this.world, forMs, () => false);
  }

  /** Messages with the same `topic` share a line, such as the deliveries of a record, or a request and its repeats. */
  private add(from: string, to: string, text: string, topic?: string): void {
    const earlier = topic === undefined ? undefined : this.shared.get(topic);
    const line: Line = earlier ?? { from: new Set(), to: new Set(), text };
    line.from.add(roles[from] ?? from);
    line.to.add(roles[to] ?? to);
    if (earlier === undefined) this.lines.push(line);
    if (topic !== undefined) this.shared.set(topic, line);
  }

  private onSent({ host, actor }: Tampered, effect: Effect): void {
    if (effect.kind === "ask") {
      const exchange = describeExchange(effect.subject, effect.body);
      if (exchange === undefined) return;
      const [, kind, node = ""] = effect.subject.split(".");
      const peer = kind === "node" ? node : "leader";
      this.add(host, peer, exchange.request, exchange.isShared && `${host} ${exchange.request}`);
      this.pending.set(`${host} ${actor} ${effect.ticket}`, { ...exchange, peer });
    } else if (effect.kind === "append" && isLogStream(effect.log.stream)) {
      const { name, contents } = describeRecord(effect.bytes);
      this.add(host, "log", `append ${name}, ${contents}`);
      this.pending.set(`${host} ${actor} ${effect.ticket}`, { peer: "log", request: name, reply: () => undefined });
    } else if (effect.kind === "append" && effect.log.stream === streams.ledger(0))
      for (const event of describeLedgerRecord(effect.bytes)) this.add(host, "ledger", event);
  }

  private onReceived({ host, actor, message }: Tampered): void {
    const received = message as WorldMessage;
    if (received.kind === "followed" && isLogStream(received.stream)) {
      const { name } = describeRecord(received.record.bytes);
      this.add("log", host, `deliver ${name}`, name);
    }
    if (received.kind !== "answered" && received.kind !== "appended") return;
    const key = `${host} ${actor} ${received.ticket}`;
    const pending = this.pending.get(key);
    if (pending === undefined) return;
    this.pending.delete(key);
    const { outcome } = received;
    const { peer, request, isShared } = pending;
    const text = outcome.kind === "answer" ? pending.reply(outcome.body) : `${outcome.kind} ${request}`;
    if (text !== undefined) this.add(peer, host, text, isShared && `${host} ${request} ${text}`);
  }
}

function column(names: ReadonlySet<string>, width: number): string {
  return [...names].sort().join(" ").padEnd(width);
}
