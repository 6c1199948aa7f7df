import assert from "node:assert/strict";
import { createNode, type NodeMessage } from "../../../actors/node.js";
import type { Heartbeat } from "../../../src/api/protocol/control.js";
import { defaultTiming, limits } from "../../../src/base/config/limits.js";
import { minClusterVersion } from "../../../src/base/config/versions.js";
import { emptyBytes, toHex } from "../../../src/base/kernel/bytes.js";
import type { Actor, Effect, Effects } from "../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import { metadataRange, rowKey, rowValue, tablePrefix } from "../../../src/data/fragment/layout.js";
import { readParked } from "../../../src/data/fragment/parked.js";
import { emptyReplica, metadataWrite } from "../../../src/data/fragment/replica.js";
import { readReplica } from "../../../src/data/fragment/reshape.js";
import type { Store, StoreEntry } from "../../../src/data/fragment/store.js";
import { testHash } from "../../hash.js";

class Disk implements Store {
  free = Number.POSITIVE_INFINITY;
  private readonly entries = new Map<string, StoreEntry>();
  freeBytes = (): number => this.free;
  get(key: Uint8Array): Uint8Array | undefined {
    return this.entries.get(toHex(key))?.value;
  }
  range(from: Uint8Array, to: Uint8Array): StoreEntry[] {
    const names = [...this.entries.keys()].filter((name) => name >= toHex(from) && name < toHex(to));
    return names.sort().flatMap((name) => this.entries.get(name) ?? []);
  }
  commit({ writes, clears = [] }: Omit<Extract<Effect, { kind: "commit" }>, "kind">): void {
    for (const { from, to } of clears) for (const { key } of this.range(from, to)) this.entries.delete(toHex(key));
    for (const { key, value } of writes)
      if (value === undefined) this.entries.delete(toHex(key));
      else this.entries.set(toHex(key), { key, value: value.slice() });
  }
}

const hourMs = 3_600_000;
const prefix = tablePrefix(0, 1);
const row = rowKey(prefix, Uint8Array.of(7));
const everything = { from: emptyBytes, to: undefined };
const replicas = [{ fragment: 0, node: "n1" }];
const drain: LedgerEvent = { kind: "nodeDraining", node: "n1", draining: true, by: "test" };
const removal: LedgerEvent = { kind: "replicasRemoved", replicas, cause: "move" };

function ledger(createdMs: number): LedgerEvent[] {
  const table = { id: 1, name: "t", partitioning: "hash", key: { partition: "string" }, replicas: 2 } as const;
  return [
    { kind: "leaderElected", term: 1, member: "c1" },
    { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs },
    { kind: "clusterVersionRaised", version: minClusterVersion },
    ...["n1", "n2"].flatMap((node): LedgerEvent[] => [
      { kind: "nodeJoined", node, zone: "z", weight: 1, storeId: "s", bootCount: 1 },
      { kind: "nodeUp", node, incarnation: "i", bootCount: 1 },
    ]),
    { kind: "tableCreated", table, fragments: [{ id: 0, ...everything, group: 0, replicas: ["n2", "n1"] }] },
  ];
}

/** One run of node `n1`. */
class Process {
  wallMs = 0;
  spawned = 0;
  private readonly node: Actor<NodeMessage>;
  private seq = 0;

  constructor(
    readonly disk: Disk,
    parkedHours = 10,
  ) {
    const identity = { id: "n1", zone: "z", weight: 1, incarnation: "i", storeId: "s", bootCount: 1 };
    const config = { ...identity, partitions: 1, logGroups: 1, timing: defaultTiming, parkedHours };
    this.node = createNode(config, { store: disk, hash: testHash });
    const read = this.send({ kind: "start" }).find((effect) => effect.kind === "readLog");
    assert.ok(read?.kind === "readLog");
    this.send({ kind: "logRead", ticket: read.ticket, outcome: { kind: "none" } });
  }

  get hasRow(): boolean {
    return this.disk.get(row) !== undefined;
  }

  fold(...events: readonly LedgerEvent[]): void {
    const bytes = encodeLedgerRecord({ term: 1, member: "c1", nonce: `n${++this.seq}`, events });
    const record = { seq: this.seq, bytes, timeMs: 0 };
    this.send({ kind: "followed", stream: streams.ledger(0), subject: subjects.ledger(0), record, pending: 0 });
  }

  heartbeat(): Heartbeat {
    const ask = this.send({ kind: "woke", name: "beat" }).find((effect) => effect.kind === "ask");
    assert.ok(ask?.kind === "ask");
    this.send({ kind: "answered", ticket: ask.ticket, outcome: { kind: "timeout" } });
    return ask.body as Heartbeat;
  }

  incidents(): string[] {
    return this.heartbeat().incidents.map(({ subtype, note }) => `${subtype}: ${note}`);
  }

  private send(message: NodeMessage): Effects {
    const effects = this.node.step(message, { nowMs: 1, wallMs: this.wallMs, random: seededRandom(1) });
    for (const effect of effects) if (effect.kind === "commit") this.disk.commit(effect);
    for (const effect of effects) {
      if (effect.kind === "spawn") this.spawned++;
      if (effect.kind === "tell" && effect.to === "node") this.send(effect.message as NodeMessage);
    }
    return effects;
  }
}

function holding({ parkedHours = 10 } = {}): Process {
  const n1 = new Process(new Disk(), parkedHours);
  n1.fold(...ledger(5));
  const replica = { ...emptyReplica(0, prefix, everything), lsn: 9, rows: 1 };
  n1.disk.commit({ writes: [metadataWrite(replica), { key: row, value: rowValue(1, Uint8Array.of(0x80)) }] });
  return n1;
}

function parked(): Process {
  const n1 = holding();
  n1.fold(drain, removal);
  assert.ok(n1.hasRow);
  return n1;
}

describe("dropping a table", () => {
  it("scans the store equally often for few and for many replicas", () => {
    const [few, many] = [2, 100].map((count) => {
      const n1 = holding();
      const fragments = Array.from({ length: count }, (_, at) => {
        return { id: 16 * (at + 1), from: Uint8Array.of(at), to: Uint8Array.of(at + 1), group: 0, replicas: ["n1"] };
      });
      const table = { id: 2, name: "u", partitioning: "hash", key: { partition: "string" }, replicas: 1 } as const;
      n1.fold({ kind: "tableCreated", table, fragments });
      const writes = fragments.map(({ id, from, to }) =>
        metadataWrite(emptyReplica(id, tablePrefix(0, 2), { from, to })),
      );
      n1.disk.commit({ writes });
      let scans = 0;
      const range = n1.disk.range.bind(n1.disk);
      n1.disk.range = (from, to) => {
        if (from === metadataRange.from) scans++;
        return range(from, to);
      };
      n1.fold({ kind: "tableDropped", table: 2 });
      assert.ok(scans > 0 && writes.every(({ key }) => n1.disk.get(key) === undefined));
      return scans;
    });
    assert.equal(many, few);
  });
});

describe("parked rows", () => {
  it("stay after a drain, and are reported as parked but not as a replica", () => {
    const n1 = parked();
    const { parked: fragments, statuses } = n1.heartbeat();
    assert.deepEqual([fragments, statuses, readReplica(n1.disk, 0)], [[0], [], undefined]);
  });

  it("are not kept without retention", () => {
    const n1 = holding({ parkedHours: 0 });
    n1.fold(drain, removal);
    assert.equal(n1.hasRow, false);
  });

  it("stay after any removal, and keep their log position through a restart", () => {
    const first = holding();
    first.fold(removal);
    const n1 = new Process(first.disk);
    n1.fold(...ledger(5));
    n1.fold(removal);
    n1.fold({ kind: "replicasAdded", replicas, cause: "move" });
    assert.deepEqual([n1.hasRow, readReplica(n1.disk, 0)?.baselines.map(({ lsn }) => lsn)], [true, [9]]);
  });

  it("give way when the disk is more than 80 % full", () => {
    const n1 = parked();
    const kept = [79e9, 81e9].map((usedBytes) => {
      const size = { totalBytes: 100e9, freeBytes: 100e9 - usedBytes, fileBytes: usedBytes, usedBytes };
      Object.assign(n1.disk, { diskSpace: () => ({ ...size, volume: "v", isSettled: true, cacheBytes: 0 }) });
      n1.heartbeat();
      return n1.hasRow;
    });
    assert.deepEqual(kept, [true, false]);
  });

  it("become an incomplete replica when the fragment returns, and then do not expire", () => {
    const n1 = parked();
    n1.fold({ ...drain, draining: false }, { kind: "replicasAdded", replicas, cause: "move" });
    const { copying, lsn } = readReplica(n1.disk, 0) ?? {};
    assert.deepEqual([copying, lsn, n1.spawned, readParked(n1.disk)], [true, 0, 2, []]);
    n1.wallMs = 11 * hourMs;
    assert.deepEqual([n1.incidents(), n1.hasRow], [[], true]);
  });

  it("are deleted if the returning fragment has no replica to compare them with", () => {
    const n1 = parked();
    n1.fold(
      { kind: "nodeDown", node: "n2", incarnation: "i", atMs: 1 },
      { kind: "replicasAdded", replicas, cause: "move" },
    );
    assert.deepEqual([n1.hasRow, n1.spawned], [false, 2]);
  });

  it("are deleted with their table", () => {
    const n1 = parked();
    n1.fold({ kind: "tableDropped", table: 1 });
    assert.deepEqual([n1.incidents(), n1.hasRow, readParked(n1.disk)], [[], false, []]);
  });

  it("survive a restart, and expire with an incident", () => {
    const n1 = new Process(parked().disk);
    n1.wallMs = 10 * hourMs - 1;
    assert.deepEqual([n1.incidents(), n1.hasRow], [[], true]);
    n1.wallMs++;
    assert.match(n1.incidents().join("\n"), /^parkedDiscarded: .* limit of 10 hours \(--parked-hours\)$/);
    assert.equal(n1.hasRow, false);
  });

  it("give way when the disk is nearly full", () => {
    const n1 = parked();
    n1.disk.free = limits.diskFloorBytes - 1;
    assert.match(n1.incidents().join("\n"), /^parkedDiscarded: .* nearly full$/);
    assert.equal(n1.hasRow, false);
  });

  it("of another cluster are deleted with an incident, and the node joins", () => {
    const n1 = new Process(parked().disk);
    n1.fold(...ledger(6));
    assert.match(n1.incidents().join("\n"), /^parkedDiscarded: the disk of n1 belongs to another cluster.*$/);
    assert.deepEqual([n1.hasRow, n1.spawned], [false, 1]);
  });

  it("of another cluster do not keep the node from joining after they have expired", () => {
    const n1 = new Process(parked().disk);
    n1.wallMs = 10 * hourMs;
    n1.heartbeat();
    n1.fold(...ledger(6));
    assert.deepEqual([n1.hasRow, n1.spawned], [false, 1]);
  });

  it("differ from the replicas of another cluster, which are reported once and kept", () => {
    const n1 = new Process(holding().disk);
    n1.fold(...ledger(6));
    n1.fold(drain);
    assert.match(n1.incidents().join("\n"), /^storeForeign: .*$/);
    assert.deepEqual([n1.hasRow, n1.spawned], [true, 0]);
  });
});
