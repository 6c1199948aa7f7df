// A small simulated cluster without random faults, whose stores and messages a test can interfere with.

import assert from "node:assert/strict";
import type { Heartbeat, ReplicaStatus } from "../../../src/api/protocol/control.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import type { Message } from "../../../src/base/kernel/context.js";
import type { Actor, Effect, Effects } from "../../../src/base/kernel/effect.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { defaultCopyBounds } from "../../../src/data/fragment/copy-rate.js";
import type { Space, Store } from "../../../src/data/fragment/store.js";
import { testHash } from "../../hash.js";
import { realCast } from "../../sim/actors.js";
import type { Cast, Shape } from "../../sim/cast.js";
import { waitFor } from "../../sim/run.js";
import { tapped } from "../../sim/tap.js";
import { Trace } from "../../sim/trace.js";
import { World } from "../../sim/world.js";

type Fields = Readonly<Record<string, unknown>>;

interface FragmentLine {
  readonly id: number;
  readonly epoch: number;
  readonly primary: string;
}

export const nodes = ["n1", "n2", "n3"] as const;
const defaultShape: Shape = {
  ...{ nodes: 3, routers: 1, control: 1, partitions: 1, logGroups: 1, timing: defaultTiming },
  ...{ copyBounds: defaultCopyBounds, snapshotEvery: 50, logRetainBytes: 1e7, logTailKept: 1000 },
  ...{ routerRequests: 60, ceilingQps: undefined },
};

export class SmallCluster {
  readonly space = new Map<string, Space>();
  /** Log lines, as `host event`. They are kept from the simulator, which would stop at some. */
  readonly logged: string[] = [];
  onRead: (node: string, key: Uint8Array) => void = () => undefined;
  onMessage: (host: string, message: Message) => Message = (_host, message) => message;
  onEffect: (host: string, effect: Effect) => void = () => undefined;
  private readonly statuses = new Map<string, ReplicaStatus>();
  readonly world: World;

  constructor(overrides: Partial<Shape> = {}) {
    const shape = { ...defaultShape, ...overrides };
    const real = realCast(testHash);
    const cast: Cast = {
      ...real,
      node: (role) => this.tap(role.id, real.node({ ...role, store: this.storeOf(role.id, role.store) }, shape)),
      leader: (role) => this.tap("leader", real.leader(role, shape)),
    };
    this.world = new World({ seed: 1, shape, cast, trace: new Trace(undefined) });
    this.world.open();
    this.pass(3000);
  }

  close(): void {
    this.world.close();
  }

  pass(ms: number): void {
    waitFor(this.world, ms, () => false);
  }

  until(what: string, condition: () => boolean): void {
    assert.ok(waitFor(this.world, 30_000, condition), what);
  }

  /** Returns the answer, which may be a fault. */
  request(subject: string, body: Fields): Fields {
    const answers: Fields[] = [];
    this.world.network.ask("u0", subject, body, 10_000, (outcome) => {
      if (outcome.kind === "answer") answers.push(outcome.body as Fields);
    });
    this.until(`an answer from ${subject}`, () => answers.length > 0);
    return answers[0] ?? {};
  }

  admin(op: string, body: Fields = {}): Fields {
    return succeeded(this.request(subjects.cluster(op), body));
  }

  createTable(name: string, splitAt: readonly string[]): void {
    this.admin("createTable", { name, partitioning: "range", key: { partition: "string" }, splitAt, replicas: 3 });
  }

  put(table: string, key: string, n: number, options: Fields = {}): void {
    succeeded(this.request(subjects.query(table, "put"), { key, doc: { n }, ...options }));
  }

  get(table: string, key: string): unknown {
    return (succeeded(this.request(subjects.query(table, "get"), { key })).row as Fields | null)?.doc;
  }

  fragment(table: string, index = 0): FragmentLine {
    const found = (this.admin("fragments", { table }).fragments as FragmentLine[])[index];
    assert.ok(found !== undefined);
    return found;
  }

  incidents(): string[] {
    return (this.admin("incidents").incidents as Fields[]).map(({ node, what }) => `${node} ${what}`);
  }

  status(node: string, fragment: number): ReplicaStatus | undefined {
    return this.statuses.get(`${node} ${fragment}`);
  }

  untilRows(fragment: number, rows: number): void {
    this.until(`${rows} rows in each replica`, () => nodes.every((node) => this.status(node, fragment)?.rows === rows));
  }

  private storeOf(node: string, store: Store): Store {
    return {
      space: () => this.space.get(node) ?? "ok",
      ...(store.digests && { digests: store.digests }),
      get: (key) => {
        this.onRead(node, key);
        return store.get(key);
      },
      range: (from, to, reverse) => {
        this.onRead(node, from);
        return store.range(from, to, reverse);
      },
    };
  }

  private tap(host: string, actor: Actor): Actor {
    return tapped(host, host, actor, {
      onMessage: () => undefined,
      onThrow: () => undefined,
      tamper: {
        message: (message) => this.onMessage(host, message),
        effects: (effects) => effects.flatMap((effect) => this.observe(host, effect)),
      },
    });
  }

  private observe(host: string, effect: Effect): Effects {
    this.onEffect(host, effect);
    if (effect.kind === "ask")
      for (const status of (effect.body as Partial<Heartbeat>).statuses ?? [])
        this.statuses.set(`${host} ${status.fragment}`, status);
    if (effect.kind !== "log") return [effect];
    this.logged.push(`${host} ${effect.event}`);
    return [];
  }
}

function succeeded(answer: Fields): Fields {
  assert.equal(answer.fault, undefined, JSON.stringify(answer.fault));
  return answer;
}
