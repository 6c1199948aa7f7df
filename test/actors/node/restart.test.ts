import assert from "node:assert/strict";
import { createNode, type NodeConfig, type NodeMessage } from "../../../actors/node.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { minClusterVersion } from "../../../src/base/config/versions.js";
import type { Actor, Effect, Effects } from "../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import { metadataKey, rowKey, rowValue } from "../../../src/data/fragment/layout.js";
import type { Store } from "../../../src/data/fragment/store.js";
import { testHash } from "../../hash.js";

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

/** A store that survives restarts. Commits are visible immediately. */
class Disk implements Store {
  readonly rows = new Map<string, { key: Uint8Array; value: Uint8Array }>();
  cleared = 0;

  get(key: Uint8Array): Uint8Array | undefined {
    return this.rows.get(hex(key))?.value;
  }
  range(from: Uint8Array, to: Uint8Array, reverse: boolean): Iterable<{ key: Uint8Array; value: Uint8Array }> {
    const names = [...this.rows.keys()].filter((name) => name >= hex(from) && name < hex(to)).sort();
    return (reverse ? names.reverse() : names).flatMap((name) => this.rows.get(name) ?? []);
  }
  commit(effect: Extract<Effect, { kind: "commit" }>): void {
    this.cleared += effect.clears?.length ?? 0;
    for (const { key, value } of effect.writes)
      value === undefined ? this.rows.delete(hex(key)) : this.rows.set(hex(key), { key, value });
  }
}

const table = { id: 1, name: "t", partitioning: "hash", key: { partition: "string" }, replicas: 1 } as const;
const ledger: readonly (readonly LedgerEvent[])[] = [
  [
    { kind: "leaderElected", term: 1, member: "c1" },
    { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs: 5 },
    { kind: "clusterVersionRaised", version: minClusterVersion },
  ],
  [{ kind: "nodeJoined", node: "n1", zone: "z", weight: 1, storeId: "s", bootCount: 1 }],
  [{ kind: "nodeUp", node: "n1", incarnation: "i", bootCount: 1 }],
  [
    {
      kind: "tableCreated",
      table,
      fragments: [{ id: 0, from: new Uint8Array(0), to: undefined, group: 0, replicas: ["n1"] }],
    },
  ],
];

class Life {
  readonly node: Actor<NodeMessage>;
  readonly spawnedAt: number[] = [];
  private nowMs = 0;
  private seq = 0;

  constructor(
    private readonly disk: Disk,
    identity: Partial<NodeConfig> = {},
  ) {
    const config = {
      id: "n1",
      zone: "z",
      weight: 1,
      incarnation: "i",
      storeId: "s",
      bootCount: 1,
      partitions: 1,
      logGroups: 1,
      timing: defaultTiming,
      ...identity,
    };
    this.node = createNode(config, { store: disk, hash: testHash });
    const begun = this.send({ kind: "start" });
    const read = begun.find((effect) => effect.kind === "readLog");
    assert.ok(read?.kind === "readLog", "the ledger's tail looks for a snapshot first");
    this.send({ kind: "logRead", ticket: read.ticket, outcome: { kind: "none" } });
  }

  /** Delivers the next ledger record. */
  fold(events: readonly LedgerEvent[]): Effects {
    this.seq++;
    const bytes = encodeLedgerRecord({ term: 1, member: "c1", nonce: `n${this.seq}`, events });
    const record = { seq: this.seq, bytes, timeMs: 0 };
    return this.send({ kind: "followed", stream: streams.ledger(0), subject: subjects.ledger(0), record, pending: 0 });
  }

  answers(): boolean {
    const request = { subject: subjects.peer("n1"), body: { kind: "held" }, from: { reply: "r" }, user: "" };
    return this.send({ kind: "request", ...request }).some(({ kind }) => kind === "reply");
  }

  private send(message: NodeMessage): Effects {
    const effects = this.node.step(message, { nowMs: ++this.nowMs, wallMs: 0, random: seededRandom(1) });
    for (const effect of effects) {
      if (effect.kind === "commit") this.disk.commit(effect);
      if (effect.kind === "spawn") this.spawnedAt.push(this.seq);
    }
    return effects;
  }
}

describe("a restarted node", () => {
  it("deletes and starts no replica while it replays old ledger records", () => {
    const disk = new Disk();
    const first = new Life(disk);
    for (const events of ledger) first.fold(events);
    assert.deepEqual(first.spawnedAt, [4]);
    // Data that a shard would have written by now.
    const row = rowKey(1, Uint8Array.of(7));
    const kept = hex(row);
    disk.rows.set(kept, { key: row, value: rowValue(1, Uint8Array.of(0x80)) });
    disk.rows.set(`02${"00".repeat(8)}`, {
      key: new Uint8Array([2, 0, 0, 0, 0, 0, 0, 0, 0]),
      value: Uint8Array.of(0xc0),
    });

    const second = new Life(disk);
    for (const events of ledger) second.fold(events);
    assert.equal(disk.cleared, 0);
    assert.ok(disk.rows.has(kept));
    assert.deepEqual(second.spawnedAt, [4]);
  });

  it("deletes its replicas when a new ledger record removes them", () => {
    const disk = new Disk();
    const first = new Life(disk);
    for (const events of ledger) first.fold(events);
    disk.rows.set(`02${"00".repeat(8)}`, {
      key: new Uint8Array([2, 0, 0, 0, 0, 0, 0, 0, 0]),
      value: Uint8Array.of(0xc0),
    });
    const dropped = first.fold([{ kind: "tableDropped", table: 1 }]);
    assert.ok(dropped.some((effect) => effect.kind === "stop"));
    assert.equal(disk.cleared, 1);
  });

  it("keeps its data and logs an error if the ledger belongs to another cluster", () => {
    const disk = new Disk();
    const first = new Life(disk);
    for (const events of ledger) first.fold(events);
    disk.rows.set(`02${"00".repeat(8)}`, {
      key: new Uint8Array([2, 0, 0, 0, 0, 0, 0, 0, 0]),
      value: Uint8Array.of(0xc0),
    });
    const second = new Life(disk);
    const effects = second.fold([
      { kind: "leaderElected", term: 1, member: "c1" },
      { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs: 6 },
    ]);
    assert.ok(effects.some((effect) => effect.kind === "log" && effect.event === "ledgerForeign"));
    assert.equal(disk.cleared, 0);
    assert.deepEqual(second.spawnedAt, []);
  });

  it("keeps the child of an unrecorded split only while its parent is on the node", () => {
    const disk = new Disk();
    const life = new Life(disk);
    const both: LedgerEvent = {
      kind: "tableCreated",
      table: { ...table, replicas: 2 },
      fragments: [{ id: 0, from: new Uint8Array(0), to: undefined, group: 0, replicas: ["n2", "n1"] }],
    };
    for (const events of [...ledger.slice(0, 3), [both]]) life.fold(events);
    const child = metadataKey(16);
    disk.rows.set(hex(child), { key: child, value: Uint8Array.of(0xc0) });
    life.fold([{ kind: "splitStarted", fragment: 0, child: 16, at: undefined, by: "planner", startedMs: 1 }]);
    assert.ok(disk.rows.has(hex(child)));
    life.fold([{ kind: "replicasRemoved", replicas: [{ fragment: 0, node: "n1" }], cause: "move" }]);
    assert.ok(!disk.rows.has(hex(child)), "the child would block the parent's return");
  });
});

describe("two processes with one node name", () => {
  const replacement: readonly LedgerEvent[] = [
    { kind: "nodeDown", node: "n1", incarnation: "i", atMs: 1 },
    { kind: "nodeJoined", node: "n1", zone: "z", weight: 1, storeId: "other", bootCount: 1 },
    { kind: "nodeUp", node: "n1", incarnation: "j", bootCount: 1 },
  ];

  it("the second runs no shard and answers nothing until it is admitted", () => {
    const second = new Life(new Disk(), { incarnation: "j", storeId: "other" });
    for (const events of ledger) second.fold(events);
    assert.deepEqual([second.spawnedAt, second.answers()], [[], false]);
    second.fold(replacement);
    assert.deepEqual([second.spawnedAt, second.answers()], [[5], true]);
  });

  it("the first stops its shards and keeps its rows once it is replaced", () => {
    const disk = new Disk();
    const first = new Life(disk);
    for (const events of ledger) first.fold(events);
    assert.ok(first.fold(replacement).some(({ kind }) => kind === "stop"));
    assert.deepEqual([disk.cleared, first.answers()], [0, false]);
  });

  it("a restart on the same store does not wait", () => {
    const next = new Life(new Disk(), { incarnation: "j", bootCount: 2 });
    for (const events of ledger) next.fold(events);
    assert.deepEqual([next.spawnedAt, next.answers()], [[4], true]);
  });
});
