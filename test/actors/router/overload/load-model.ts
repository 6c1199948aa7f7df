// A real router in front of modelled nodes, each a FIFO server with a fixed rate. Time is simulated.

import type { RouterConfig } from "../../../../actors/router/config.js";
import { faultIn } from "../../../../actors/router/faults.js";
import { protocolVersion } from "../../../../src/base/config/versions.js";
import type { Fault } from "../../../../src/base/kernel/fault.js";
import type { Op, OpResult } from "../../../../src/data/query/exec.js";
import type { ShedDemand } from "../../../../src/data/query/exec-options.js";
import type { TenantKey } from "../../../../src/data/table/table.js";
import { type Ask, execOf, ScriptedWorld } from "../scripted-world.js";

export interface Reply {
  readonly key: string;
  readonly user: string;
  readonly sentMs: number;
  readonly atMs: number;
  readonly fault: Fault | undefined;
}

const tickMs = 20;
export const nodeRate = 200;

export class LoadModel {
  readonly world: ScriptedWorld;
  readonly replies: Reply[] = [];
  readonly reported: ShedDemand[] = [];
  /** Request ids of the writes that reached a node. */
  readonly executed = new Set<string>();
  nowMs = 0;
  sent = 0;
  isStalled = false;
  /** Operations per second of each node. */
  rate = nodeRate;
  /** Rejects the writes whose key it returns a fault for. They cost the node nothing. */
  limit: (key: string) => Fault | undefined = () => undefined;
  private readonly pending = new Map<unknown, Omit<Reply, "atMs" | "fault">>();
  private readonly nodes = new Map<
    string,
    { credit: number; readonly queue: { ask: Ask; count: number; results: OpResult[] }[] }
  >();

  /** Keys below "m" are on one node, the others on a second. */
  constructor(reach: "core" | "edge", tenantKey?: TenantKey, config: Partial<RouterConfig> = {}) {
    const core = new ScriptedWorld(config).begin();
    core.append({ kind: "clusterVersionRaised", version: protocolVersion });
    core.table({ name: "t", partitioning: "range", splitAt: ["m"], tenantKey });
    core.table({ name: "u", partitioning: "range", splitAt: ["h", "q"] });
    const world = reach === "core" ? core : new ScriptedWorld({ reach, partitions: 0 });
    for (const ask of world.asks)
      world.answer(ask, { kind: "answer", body: core.body(core.ask(ask.subject, ask.body)) });
    const reply = world.reply.bind(world);
    world.reply = (to, body) => {
      reply(to, body);
      const request = this.pending.get(to.reply);
      if (request !== undefined) this.replies.push({ ...request, atMs: this.nowMs, fault: faultIn(body) });
    };
    this.world = world;
  }

  get failures(): readonly Reply[] {
    return this.replies.filter(({ fault }) => fault !== undefined);
  }

  put(count: number, { prefix = "a", user = "", deadlineMs = 5000 } = {}): void {
    for (let index = 0; index < count; index++) {
      const key = `${prefix}${this.sent++}`;
      const id = this.world.request("foreshard.query.t.put", { key, doc: {}, requestId: key, deadlineMs }, user);
      this.pending.set(id, { key, user, sentMs: this.nowMs });
    }
  }

  /** Offers `load` times one node's rate, and calls `onTick` every 20 ms. */
  run(seconds: number, load = 0, onTick: () => void = () => undefined): void {
    for (let tick = 0; tick < (seconds * 1000) / tickMs; tick++) {
      this.put((load * nodeRate * tickMs) / 1000);
      onTick();
      this.world.settle();
      this.nowMs += tickMs;
      this.world.pass(tickMs);
      for (const ask of this.world.asks.splice(0)) this.receive(ask);
      if (!this.isStalled) this.serve();
    }
  }

  private receive(ask: Ask): void {
    const { parts, shed = [] } = execOf(ask);
    const ops = parts.flatMap((part) => part.ops);
    for (const op of ops) if (op.op === "write") this.executed.add(op.requestId);
    this.reported.push(...shed);
    const node = this.nodes.get(ask.subject) ?? { credit: 0, queue: [] };
    this.nodes.set(ask.subject, node);
    const results = ops.map((op) => this.resultOf(op));
    node.queue.push({ ask, results, count: results.filter(({ op }) => op !== "fault").length });
  }

  private resultOf(op: Op): OpResult {
    const why = op.op === "write" ? this.limit(op.requestId) : undefined;
    return why === undefined ? { op: "write", versions: [1] } : { op: "fault", fault: why };
  }

  private serve(): void {
    for (const node of this.nodes.values()) {
      node.credit += (this.rate * tickMs) / 1000;
      for (let next = node.queue[0]; next !== undefined && next.count <= node.credit; next = node.queue[0]) {
        node.credit -= next.count;
        node.queue.shift();
        const { ask, results } = next;
        this.world.serve(ask, () => results.shift() as OpResult);
      }
      if (node.queue.length === 0) node.credit = 0;
    }
  }
}
