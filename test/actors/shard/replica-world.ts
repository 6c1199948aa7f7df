// A manually driven runtime for real kernels with one shard each and a common log.
// Appends and log reads complete immediately by default. Peer requests wait until the test answers them.

import assert from "node:assert/strict";
import type { Assignment, LoadRequest, ShardMessage, ShardReport } from "../../../actors/shard/core/messages.js";
import { createServices, type Services } from "../../../actors/shard/services/index.js";
import { createShard, type ShardPort } from "../../../actors/shard.js";
import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import { decodePeerRequest } from "../../../src/api/protocol/peer.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import type {
  Actor,
  AppendOutcome,
  Effect,
  LogRecord,
  ReadOutcome,
  ReplyTo,
  StoreRead,
  WorldMessage,
} from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { Kernel, type Outward, type World } from "../../../src/base/kernel/kernel.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { countingTickets } from "../../../src/base/kernel/tickets.js";
import { isSharedLog, streams, subjects } from "../../../src/base/names/subjects.js";
import { type ChunksRequest, chunksJob, readChunks } from "../../../src/data/fragment/chunk-reader.js";
import { defaultCopyBounds } from "../../../src/data/fragment/copy-rate.js";
import { type DigestRequest, digestJob, digestTree } from "../../../src/data/fragment/digest.js";
import {
  indexesRange,
  lsnOfWindowKey,
  metadataKey,
  rowKey,
  tablePrefix,
  windowRange,
} from "../../../src/data/fragment/layout.js";
import { decodeRecord } from "../../../src/data/fragment/record.js";
import { decodeReplicaMetadata } from "../../../src/data/fragment/replica.js";
import type { BackgroundBudget, Compression, Store, StoreEntry } from "../../../src/data/fragment/store.js";
import { decodeWindowEntry } from "../../../src/data/fragment/window.js";
import { prepareIndexes } from "../../../src/data/indexes/entries.js";
import { decodeDocument, encodeDocument } from "../../../src/data/query/document.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import type { ReadLevel, WriteAct } from "../../../src/data/query/query.js";
import { positionOf } from "../../../src/data/table/key.js";
import type { IndexDef, Position, TableDef } from "../../../src/data/table/table.js";
import { SharedReader } from "../../../src/replication/log/shared-reader.js";
import { SharedWriter } from "../../../src/replication/log/shared-writer.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import { SimCache } from "../../sim/cache.js";
import { SimStore } from "../../sim/store.js";
import { indexFaults } from "../../src/data/indexes/agree.js";

export const fragment = 16;
/** The fragment that a split creates. */
export const child = 32;
export const anchorMessages = 4;
const table: TableDef = { id: 1, name: "t", partitioning: "range", key: { partition: "string" }, replicas: 3 };
const prefix = 1;
const everything = { from: new Uint8Array(0), to: undefined };

export const at = (key: string): Position => must(positionOf(table, [key], testHash));
export const get = (key: string, read: ReadLevel = { level: "strong" }): Op => ({ op: "get", position: at(key), read });
export function write(act: WriteAct, key: string, doc: object, requestId: string, ifVersion?: number): Op {
  const document = act === "delete" ? new Uint8Array(0) : must(encodeDocument(doc));
  const step = { act, position: at(key), document };
  return { op: "write", requestId, steps: [ifVersion === undefined ? step : { ...step, ifVersion }] };
}
export const put = (key: string, n: number, requestId = `${key}-${n}`): Op => write("put", key, { n }, requestId);

/** One fragment's subject, alone in its stream. */
export class FakeLog {
  private kept: LogRecord[] = [];
  private last = 0;
  /** Maximum record size in bytes. */
  maxRecordBytes = Number.POSITIVE_INFINITY;

  private readonly others = new Map<string, FakeLog>();

  /** Returns this log, or that of a shared subject. */
  subject(name: string): FakeLog {
    if (!isSharedLog(name)) return this;
    const log = this.others.get(name) ?? new FakeLog();
    this.others.set(name, log);
    return log;
  }
  append(bytes: Uint8Array, expectedSeq: number): AppendOutcome {
    if (bytes.length > this.maxRecordBytes) return { kind: "tooLarge", why: "maximum payload exceeded" };
    if (expectedSeq !== (this.kept.at(-1)?.seq ?? 0)) return { kind: "refused", lastSeq: this.kept.at(-1)?.seq ?? 0 };
    this.kept.push({ seq: ++this.last, bytes: bytes.slice(), timeMs: 0 });
    return { kind: "stored", seq: this.last };
  }
  read(where: "last" | "exact" | "next", seq: number): ReadOutcome {
    const found =
      where === "last"
        ? this.kept.at(-1)
        : this.kept.find((one) => (where === "exact" ? one.seq === seq : one.seq >= seq));
    if (found === undefined) return { kind: "none" };
    const fence = where === "last" ? this.kept.at(-2)?.seq : undefined;
    return { kind: "record", record: fence === undefined ? found : { ...found, fence } };
  }
  /** Drops the newest `count` records and reuses their sequences, as after corruption and a crash. */
  lose(count: number): void {
    this.kept = this.kept.slice(0, -count);
    this.last = this.kept.at(-1)?.seq ?? 0;
  }
  trim(belowSeq: number): void {
    this.kept = this.kept.filter(({ seq }) => seq >= belowSeq);
  }
  /** Flips a byte of the newest record. */
  rot(): void {
    const newest = this.kept.at(-1);
    assert.ok(newest !== undefined);
    newest.bytes[newest.bytes.length >> 1] = (newest.bytes[newest.bytes.length >> 1] ?? 0) ^ 255;
  }
  get records(): readonly LogRecord[] {
    return this.kept;
  }
  /** `epoch 1: marker` and the like, oldest first. */
  /** The LSNs that a rebase has skipped are not counted. */
  get story(): string[] {
    const all = this.kept.map(({ bytes }) => must(decodeRecord(bytes, testHash)));
    const skippedUpTo = (end: number): number =>
      all.reduce((sum, { lsn, skipsFrom = lsn - 1 }) => sum + (lsn <= end ? lsn - skipsFrom - 1 : 0), 0);
    return this.kept.map(({ bytes }) => storyOf(bytes, skippedUpTo));
  }
}

function storyOf(bytes: Uint8Array, skippedUpTo = (_lsn: number): number => 0): string {
  const { kind, lsn, epoch, changes } = must(decodeRecord(bytes, testHash));
  const what = kind === "data" ? `${changes.length} change${changes.length === 1 ? "" : "s"}` : kind;
  return `lsn ${lsn - skippedUpTo(lsn)} epoch ${epoch} ${what}`;
}

class MapStore implements Store {
  free = Number.POSITIVE_INFINITY;
  freeBytes = (): number => this.free;
  private readonly sorted = new SimStore("replica");
  readonly digests = this.sorted.digests;
  compression?: Compression;
  budget?: BackgroundBudget;
  cache: SimCache | undefined;
  evict(): void {
    this.cache ??= new SimCache(this.sorted, { keepMs: 1, hitRate: 0, slowestMs: 0 }, () => 0, seededRandom(1));
    this.cache.clear();
  }
  isCached(read: StoreRead): boolean {
    return this.cache?.reads.isCached(read) ?? true;
  }
  get(key: Uint8Array): Uint8Array | undefined {
    return (this.cache?.reads ?? this.sorted).get(key);
  }
  range(from: Uint8Array, to: Uint8Array, reverse: boolean): Iterable<StoreEntry> {
    return (this.cache?.reads ?? this.sorted).range(from, to, reverse);
  }
  commit({ writes, clears = [] }: Extract<Effect, { kind: "commit" }>): void {
    this.sorted.commit(writes, clears, undefined);
    this.sorted.flush();
    this.cache?.noteWrites(writes);
  }
}

export type Ask = Extract<Effect, { kind: "ask" }>;
/** Outcome of an append. `unheard` (stored) and `lost` (not stored) both time out. `held` waits for `release`. */
type AppendFault = "stored" | "unheard" | "lost" | "full" | "held";

/** One node with one replica. */
export class Node implements World {
  private kernel: Kernel;
  readonly store = new MapStore();
  private readonly timers = new Map<string, number>();
  private readonly results = new Map<number, OpResult[]>();
  readonly replies = new Map<number, unknown>();
  private readonly held: Extract<Effect, { kind: "append" }>[] = [];
  private readonly computing: Extract<Effect, { kind: "compute" }>[] = [];
  /** Digests, computed at the time of each request. */
  private readonly digestAsOf: ReturnType<typeof digestTree>[] = [];
  /** The shard's messages to its node, other than results. */
  readonly reports: string[] = [];
  /** The events that the shard has logged. */
  readonly logged: string[] = [];
  private readonly unsynced: number[] = [];
  /** Commits reach the disk at `sync` only. */
  diskIsSlow = false;
  /** The latest cluster time that clients have seen. */
  seenMs = 0;
  private jobs = 0;
  private defs: readonly IndexDef[] = [];
  private boots = 0;
  clockMs = 1000;
  /** Duration of a log read. */
  readMs = 0;
  services: Services;
  port: ShardPort | undefined;
  /** Whether the node offers its shared subject. */
  sharesLog = false;
  asks: Ask[] = [];
  /** Outcomes of the next appends. Later ones are stored. */
  readonly appendOutcomes: AppendFault[] = [];
  /** Injected results of the next log reads. */
  readonly readOutcomes: ReadOutcome[] = [];
  /** Appends and reads of the log, in order. */
  trace: string[] = [];

  constructor(
    readonly id: string,
    private readonly log: FakeLog,
    private readonly copyBounds = defaultCopyBounds,
    private readonly firstLsn?: number,
  ) {
    this.services = createServices(this.store);
    this.kernel = this.boot();
  }

  /** Tells the shard that everything committed so far is on the disk. */
  sync(): void {
    for (const ticket of this.unsynced.splice(0)) this.kernel.deliver("shard", { kind: "committed", ticket });
  }

  /** Disk reads that wait for `load`. There are none until `store.evict` is called. */
  readonly loads: LoadRequest[] = [];
  /** Completes or rejects one of `loads`. */
  load(index = 0, fault?: Fault): void {
    const [load] = this.loads.splice(index, 1);
    assert.ok(load !== undefined, `${this.id} waits for its disk`);
    if (fault === undefined) for (const read of load.reads) this.store.cache?.load(read);
    this.tell({ kind: "loaded", ticket: load.ticket, fault });
  }
  loadAll(): void {
    while (this.loads.length > 0) this.load();
  }

  /** Free disk space. */
  set free(bytes: number) {
    this.store.free = bytes;
  }

  /** Restarts the process on the same store. */
  restart(): void {
    this.timers.clear();
    this.asks = [];
    this.held.length = 0;
    this.services = createServices(this.store);
    if (this.defs.length > 0) this.index(...this.defs);
    this.kernel = this.boot();
  }

  private boot(): Kernel {
    const kernel = new Kernel(this, seededRandom(++this.boots));
    const tickets = countingTickets();
    const sharedLog = { stream: streams.log(0), subject: subjects.sharedLog(0, this.id) };
    const sharedWriter = new SharedWriter(sharedLog, tickets, testHash, { burstRecords: 1, anchorMessages });
    const sharedReader = new SharedReader(tickets, testHash);
    const parent: Actor<ShardReport | WorldMessage> = {
      mailboxLimit: 1,
      step: (report) => {
        if (report.kind === "flushShared") return sharedWriter.flush();
        if (report.kind === "findShared") return sharedReader.find(report.query);
        if (report.kind === "appended" || report.kind === "logRead" || report.kind === "woke")
          return [...(sharedWriter.on(report) ?? sharedReader.on(report) ?? []), ...sharedWriter.flush()];
        if (report.kind === "load") this.loads.push(report);
        else if (report.kind !== "execDone") this.reports.push(report.kind);
        if (report.kind === "execDone")
          for (const { slot, result } of report.done) {
            const results = this.results.get(slot.job) ?? [];
            assert.equal(results[slot.index], undefined, "an operation was answered twice");
            results[slot.index] = result;
            this.results.set(slot.job, results);
          }
        return [];
      },
    };
    kernel.spawn("node", parent as Actor);
    const config = {
      fragment,
      table: { ...table, firstLsn: this.firstLsn },
      node: this.id,
      writer: `${this.id}/boot${this.boots}`,
      log: { segment: 0, group: 0, earlier: [] },
      parent: "node",
      self: "shard",
      timing: defaultTiming,
      copyBounds: this.copyBounds,
    };
    const wiring = {
      ...this.services,
      store: this.store,
      hash: testHash,
      sharedWriter: () => (this.sharesLog ? sharedWriter : undefined),
    };
    const shard = createShard(config, wiring, prefix, everything);
    this.port = shard.port;
    kernel.spawn("shard", shard as Actor);
    kernel.deliver("shard", { kind: "start" });
    return kernel;
  }

  nowMs = (): number => this.clockMs;
  wallMs = (): number => 1_700_000_000_000 + this.clockMs;
  forget(): void {}
  scheduled(): void {}
  crashed(_actor: string, error: unknown): void {
    throw error;
  }
  reply(to: ReplyTo, body: unknown): void {
    assert.ok(typeof to.reply === "number" && !this.replies.has(to.reply));
    this.replies.set(to.reply, body);
  }

  perform(actor: string, effect: Outward): void {
    if (effect.kind === "log") this.logged.push(effect.event);
    switch (effect.kind) {
      case "append":
        if (actor === "shard") this.trace.push(`append after ${effect.expectedSeq}: ${storyOf(effect.bytes)}`);
        return this.append(effect, this.appendOutcomes.shift() ?? "stored");
      case "readLog": {
        this.trace.push(effect.at === "last" ? "read the last record" : `read after ${effect.seq - 1}`);
        this.clockMs += this.readMs;
        const outcome = this.readOutcomes.shift() ?? this.log.subject(effect.log.subject).read(effect.at, effect.seq);
        return this.kernel.deliver(actor, { kind: "logRead", ticket: effect.ticket, outcome });
      }
      case "ask":
        this.asks.push(effect);
        return;
      case "compute":
        if (effect.job === chunksJob) return this.readChunks(effect);
        assert.ok(effect.job === digestJob && effect.onStore === true);
        this.computing.push(effect);
        this.digestAsOf.push(digestTree(this.store, effect.input as DigestRequest, testHash));
        return;
      case "wake":
        this.timers.set(effect.name, this.clockMs + effect.afterMs);
        return;
      case "unwake":
        this.timers.delete(effect.name);
        return;
      case "commit":
        this.store.commit(effect);
        if (effect.ticket !== undefined) this.unsynced.push(effect.ticket);
        if (!this.diskIsSlow) this.sync();
        return;
      default:
        return;
    }
  }

  /** Results of chunk jobs that `workerIsSlow` has withheld. */
  readonly chunkResults: Extract<ShardMessage, { kind: "computed" }>[] = [];
  workerIsSlow = false;
  private readChunks({ input, ticket }: Extract<Effect, { kind: "compute" }>): void {
    const read = readChunks(this.store, input as ChunksRequest, testHash, () => undefined);
    const outcome = read.ok ? ({ ok: true, output: read.value } as const) : read;
    const result = { kind: "computed", ticket, outcome } as const;
    if (this.workerIsSlow) this.chunkResults.push(result);
    else this.kernel.deliver("shard", result);
  }

  /** Silently corrupts a stored row. */
  corrupt(key: string): void {
    const where = rowKey(prefix, at(key));
    const value = this.store.get(where)?.slice();
    assert.ok(value !== undefined, `${this.id} holds ${key}`);
    value[7] = (value[7] ?? 0) ^ 1;
    this.store.commit({ kind: "commit", writes: [{ key: where, value }] });
  }
  /** Completes the pending digest computations. */
  digests(): void {
    for (const effect of this.computing.splice(0)) {
      const tree = this.digestAsOf.shift();
      assert.ok(tree !== undefined);
      const outcome = tree.ok ? ({ ok: true, output: tree.value } as const) : tree;
      this.tell({ kind: "computed", ticket: effect.ticket, outcome });
    }
  }

  private append(effect: Extract<Effect, { kind: "append" }>, fate: AppendFault): void {
    if (fate === "held") return void this.held.push(effect);
    const log = this.log.subject(effect.log.subject);
    const outcome = fate === "lost" || fate === "full" ? undefined : log.append(effect.bytes, effect.expectedSeq);
    const heard: AppendOutcome =
      fate === "stored" && outcome !== undefined
        ? outcome
        : fate === "full"
          ? { kind: "full", why: "the disk is full" }
          : { kind: "unknown" };
    this.kernel.deliver(log === this.log ? "shard" : "node", {
      kind: "appended",
      ticket: effect.ticket,
      outcome: heard,
    });
  }

  /** Completes the delayed appends in order. */
  release(): void {
    for (const effect of this.held.splice(0)) this.append(effect, "stored");
    this.settle();
  }

  settle(): void {
    this.kernel.run(100_000);
  }
  tell(message: ShardMessage): void {
    this.kernel.deliver("shard", message);
    this.settle();
  }
  pass(ms: number): void {
    const endMs = this.clockMs + ms;
    for (;;) {
      const next = [...this.timers].sort(([, a], [, b]) => a - b)[0];
      if (next === undefined || next[1] > endMs) break;
      this.clockMs = Math.max(this.clockMs, next[1]);
      this.timers.delete(next[0]);
      this.kernel.deliver(next[0] === subjects.sharedLog(0, this.id) ? "node" : "shard", {
        kind: "woke",
        name: next[0],
      });
      this.settle();
    }
    this.clockMs = endMs;
  }

  /** The table has these indexes from the next assignment on. */
  index(...defs: IndexDef[]): void {
    this.defs = defs;
    this.services.indexes.define(tablePrefix(0, table.id), prepareIndexes(defs));
  }
  /** As `index()`, but as a node does it for a table without indexes. */
  dropIndexes(): void {
    this.defs = [];
    this.services.indexes.define(tablePrefix(0, table.id), undefined);
  }
  /** Index inconsistencies of a local replica, or undefined if the replica does not exist. */
  indexFaults(of = fragment): string[] | undefined {
    const kept = this.store.get(metadataKey(of));
    const replica = kept === undefined ? undefined : decodeReplicaMetadata(of, kept);
    return replica === undefined ? undefined : indexFaults(this.store, replica, this.defs);
  }

  /** Entries of all indexes in the store. */
  get entries(): number {
    const { from, to } = indexesRange(prefix);
    return [...this.store.range(from, to, false)].length;
  }

  assign(
    epoch: number,
    primary: string,
    live: readonly string[],
    options: {
      activatedLsn?: number;
      all?: readonly string[];
      down?: readonly string[];
      sources?: readonly string[];
      splitAt?: string;
      reshaped?: boolean;
      replicaSet?: number;
      clusterVersion?: number;
    } = {},
  ): void {
    const assignment: Assignment = {
      epoch,
      primary,
      activatedLsn: options.activatedLsn ?? 0,
      livePeers: live,
      downPeers: options.down ?? [],
      peers: options.all ?? [...live, ...(options.down ?? [])],
      ...(options.reshaped === undefined ? {} : { reshaped: options.reshaped }),
      sparse: options.sources === undefined ? undefined : { sources: options.sources },
      clusterVersion: options.clusterVersion ?? protocolVersion,
      replicaSet: options.replicaSet,
      indexes: this.defs,
      split:
        options.splitAt === undefined
          ? undefined
          : { fragment, child, at: at(options.splitAt), by: "test", startedMs: 0 },
    };
    this.tell({ kind: "assign", assignment });
  }
  lease(forMs: number): void {
    this.services.leases.set(0, this.clockMs + forMs);
  }

  /** Submits operations and returns their job id. */
  exec(...ops: Op[]): number {
    const job = ++this.jobs;
    this.tell({
      kind: "exec",
      job,
      part: 0,
      epoch: 0,
      ops,
      places: [...ops.keys()],
      deadlineAtMs: this.clockMs + 5000,
      seenMs: this.seenMs,
    });
    return job;
  }
  /** The first result of `job`; undefined while it waits. */
  result(job: number, index = 0): OpResult | undefined {
    return this.results.get(job)?.[index];
  }
  /** The result as text: a version, a row, an error code, or `waiting`. */
  outcome(job: number, index = 0): unknown {
    const result = this.result(job, index);
    if (result === undefined) return "waiting";
    if (result.op === "fault") return result.fault.code;
    if (result.op === "write") return result.versions;
    if (result.op === "get") return result.row === undefined ? "no row" : decodeDocument(result.row.document);
    return result;
  }
  /** A read of this node's own rows, whatever its role. */
  sees(key: string): unknown {
    return this.outcome(this.exec(get(key, { level: "any" })));
  }

  /** Delivers all log records from sequence `from`. */
  tail(from = 1): void {
    for (const record of this.log.records) if (record.seq >= from) this.deliver(record);
  }
  /** Delivers a record as the node does. Returns true if the fast path handled it. */
  deliver(record: LogRecord): boolean {
    const effects = this.port?.deliver(record, this.clockMs);
    if (effects === undefined) this.tell({ kind: "record", record });
    for (const effect of effects ?? []) this.perform("node", effect as Outward);
    return effects !== undefined;
  }

  /** Lets `peer` answer its pending requests, and returns their number. */
  letAnswer(peer: Node, max = Number.POSITIVE_INFINITY): number {
    let count = 0;
    for (const ask of this.asks.filter(({ subject }) => subject === `foreshard.node.${peer.id}.peer`).slice(0, max)) {
      this.answer(ask, peer.answerTo(ask));
      count++;
    }
    return count;
  }
  answer(ask: Ask, body: unknown): void {
    this.asks = this.asks.filter((other) => other !== ask);
    this.tell({ kind: "answered", ticket: ask.ticket, outcome: { kind: "answer", body } });
  }
  /** Times out all pending peer requests. */
  timeOut(): void {
    for (const ask of this.asks.splice(0))
      this.tell({ kind: "answered", ticket: ask.ticket, outcome: { kind: "timeout" } });
  }
  /** This node's reply to a peer's request. */
  answerTo(ask: Ask): unknown {
    const reply = this.replies.size + 1;
    this.tell({ kind: "peer", request: must(decodePeerRequest(ask.body)), from: { reply } });
    this.loadAll();
    const body = this.replies.get(reply);
    assert.ok(body !== undefined, `${this.id} answers its peers`);
    return body;
  }

  /** The status reported to the leader after a durability check. */
  private get told(): ReplicaStatus | undefined {
    const seq = this.services.reports.takeAdvanced().get(fragment);
    if (seq !== undefined) this.tell({ kind: "durable", seq });
    return this.services.reports.statuses.get(fragment);
  }
  get rows(): number | undefined {
    return this.told?.rows;
  }
  /** `opening`, `serving`, `faulted` and so on, as reported to the leader. */
  get state(): string | undefined {
    return this.services.reports.statuses.get(fragment)?.state;
  }
  is(state: string): boolean {
    return this.state === state;
  }
  /** A fragment's stored request ids, with their LSNs. */
  remembered(of: number): string[] {
    const { from, to } = windowRange(of);
    return [...this.store.range(from, to, false)].flatMap(({ key, value }) =>
      (decodeWindowEntry(value)?.requests.writes ?? []).map(({ requestId }) => `${lsnOfWindowKey(key)} ${requestId}`),
    );
  }
  /** Whether the store has this row, even outside the replica's range. */
  stores(key: string): boolean {
    return this.store.get(rowKey(prefix, at(key))) !== undefined;
  }
  /** The fragment's stored timestamp. */
  get storedStampMs(): number | undefined {
    const kept = this.store.get(metadataKey(fragment));
    return kept === undefined ? undefined : decodeReplicaMetadata(fragment, kept)?.stampMs;
  }
  /** Pieces of the key space that the stored replica lacks. */
  get missingRanges(): number {
    const kept = this.store.get(metadataKey(fragment));
    return (kept === undefined ? undefined : decodeReplicaMetadata(fragment, kept))?.missing.length ?? 0;
  }
  /** Whether rows are missing here. */
  get sparse(): boolean | undefined {
    return this.services.reports.statuses.get(fragment)?.sparse;
  }
  get verified(): unknown {
    return this.services.reports.statuses.get(fragment)?.verified;
  }
  get lsn(): number | undefined {
    return this.told?.lsn;
  }
  get incidents(): string[] {
    return this.services.reports.incidents.map(({ what, outcome }) => `${what} ${outcome}`);
  }
}

/** `n1` serves at epoch 1 under a long lease, with no peer; the others follow. */
export function servingAlone(): { log: FakeLog; n1: Node; n2: Node; n3: Node } {
  const log = new FakeLog();
  const [n1, n2, n3] = ["n1", "n2", "n3"].map((id) => new Node(id, log)) as [Node, Node, Node];
  n1.assign(1, "n1", []);
  n1.lease(1e9);
  n2.assign(1, "n1", ["n1"]);
  n3.assign(1, "n1", ["n1"]);
  assert.equal(n1.state, "serving");
  n1.trace = [];
  return { log, n1, n2, n3 };
}

/** Runs the copy to its end and returns the number of chunks requested. */
export function finish(destination: Node, source: Node): number {
  let chunks = 0;
  for (let idle = 0; idle < 10;) {
    const answered = destination.letAnswer(source);
    chunks += answered;
    idle = answered > 0 ? 0 : idle + 1;
    assert.ok(chunks < 100, "the copy does not end");
    destination.pass(4);
  }
  return chunks;
}
