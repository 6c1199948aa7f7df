// Makes all changes to a store on RocksDB, on a thread of its own and one call at a time.
// - A range deletion is only noted in the layout if it is large. Each record deletes some of those keys, and all that
//   lie between the keys that it writes there. One that covers an extent gives the extent up instead.
// - Until a call returns, reads with the earlier layout stay correct, given the commits that are being flushed.

import { type Bytes, byteText } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import {
  fragmentOfKey,
  indexPrefixBytes,
  isRowKey,
  metadataRange,
  rowRange,
} from "../../../src/data/fragment/layout.js";
import { decodeReplicaMetadata } from "../../../src/data/fragment/replica.js";
import { positionStartAfter } from "../../../src/data/indexes/entries.js";
import { minFreeBytes } from "../free-space.js";
import { type KeyRange, keyRangeOf, subtract, union } from "../overlay.js";
import { Batch } from "./batch.js";
import { type Commits, noCommits, stretchesWritten, type Write } from "./commits.js";
import { type Attachment, Digests } from "./digests.js";
import {
  type Extents,
  entriesOf,
  extentAt,
  overlaps,
  ownerOf,
  ownersOf,
  rowOfEntry,
  rowsOf,
  sectionsOf,
  shared,
  tableOf,
  tablesOf,
  within,
} from "./extents.js";
import type { Instances } from "./instances.js";
import { type Job, Rewrite, Trim } from "./jobs.js";
import { type Layout, layoutWrites, needsTrim, readLayout, reassigned, withUntrimmed } from "./layout.js";
import { nextRearrangement, type Rearrangement, type StoredReplica } from "./placement.js";
import { InstanceKeys, isEntryKey, storedEntryValue } from "./stored-keys.js";
import { type Sizing, tuning } from "./tuning.js";

export class Writer {
  layout: Layout;
  readonly digests: Digests;
  /** The number of fields of each index, by the beginning of its keys. */
  readonly indexFields = new Map<string, number>();
  /** The instances that no extent names any more. Other threads may still read them. */
  private readonly retired: number[] = [];
  /** By metadata key. */
  private readonly replicas = new Map<string, StoredReplica>();
  private job: Job | undefined;
  private nextInstance: number;
  /** The last attachment, which a repeated flush finds in its new place. */
  private installed: { readonly folder: string; readonly instance: number } | undefined;
  private loggedFlush = 0;
  private steps = 0;

  constructor(
    readonly instances: Instances,
    private readonly sizing: Sizing,
    private readonly freeBytes: () => number,
    hash: Hash,
  ) {
    this.layout = readLayout(instances.get(shared));
    this.nextInstance = this.layout.nextInstance;
    this.digests = new Digests(hash);
    this.digests.load(this.keys);
    for (const { key, value } of this.keys.range(keyRangeOf(metadataRange), {})) this.noteReplica(key, value);
  }

  get keys(): InstanceKeys {
    return new InstanceKeys(this.layout.extents, this.instances.get);
  }

  get isRearranging(): boolean {
    return this.job !== undefined || this.layout.untrimmed.length > 0 || this.rearrangement() !== undefined;
  }

  get hasWork(): boolean {
    return this.tasks().length > 0;
  }

  /** Flushes are numbered, so that one can be repeated after an error. */
  async flush(number: number, commits: Commits, attachment?: Attachment): Promise<void> {
    await this.instances.catchUp();
    if (number === this.loggedFlush) return;
    await this.logCommits(commits, attachment);
    this.loggedFlush = number;
    await this.instances.catchUp();
    // A bulk load leaves no time for background steps, and its rows would pile up where they do not belong.
    let slices = Math.floor((tuning.rearrangedPerWrite * commits.writes.length) / this.sizing.sliceKeys);
    for (; slices > 0 && this.isRearranging; slices--) await this.advanceJob().then(() => this.instances.catchUp());
  }

  /** Does a slice of background work, taking the kinds in turn. Returns the number of bytes that it read. */
  async step(): Promise<number> {
    await this.instances.catchUp();
    const tasks = this.tasks();
    const bytesRead = await tasks[this.steps++ % tasks.length]?.();
    await this.instances.catchUp();
    return bytesRead ?? 0;
  }

  /** Call once no read uses an earlier layout. */
  dropRetired(): void {
    for (const id of this.retired.splice(0)) this.instances.drop(id);
  }

  get hasRetired(): boolean {
    return this.retired.length > 0;
  }

  private tasks(): (() => Promise<number>)[] {
    return [
      ...(this.layout.cleared.length > 0 ? [() => this.logCommits(noCommits, undefined).then(() => 0)] : []),
      ...(this.digests.buckets.hasWork ? [() => this.scan()] : []),
      ...(this.isRearranging ? [() => this.advanceJob()] : []),
    ];
  }

  private async logCommits(commits: Commits, attachment: Attachment | undefined): Promise<void> {
    const before = this.layout;
    const digests = await this.digests.update(this.keys, before.cleared, commits, attachment);
    const deleted = union([...before.cleared, ...commits.clears]);
    const givenUp = this.extentsWithin(commits.clears);
    let next = reassigned(before, givenUp);
    const batch = new Batch();
    // Deletions precede the attached files, so they must neither hide nor delete their rows and entries.
    const replaced = attachment === undefined ? [] : [attachment.rows];
    const emptied = [
      ...stretchesWritten(commits, deleted),
      ...replaced.flatMap(({ from }) => within(deleted, entriesOf(tableOf(from)))),
    ];
    if ([...replaced, ...givenUp].some(({ from }) => tableOf(from) === this.job?.table)) this.abandonJob();
    emptied.push(...this.sweepable(next.extents, subtract([...commits.clears, ...before.cleared], replaced)));
    const erased = subtract(union(emptied), replaced);
    for (const range of erased) this.erase(batch, next.extents, range);
    const cleared = subtract(deleted, [...erased, ...replaced]);
    if (cleared.length + before.cleared.length > 0) next = { ...next, cleared };
    if (attachment !== undefined) next = await this.attached(next, attachment, batch);
    for (const write of commits.writes) this.put(batch, next.extents, write);
    await this.log(batch, next, digests);
    this.digests.logged();
    this.noteReplicas(commits);
  }

  /** The extents that these deletions empty, as changes that return their ranges to the shared instance. */
  private extentsWithin(clears: readonly KeyRange[]): Extents {
    const { layout } = this;
    if (clears.length === 0) return [];
    return layout.extents
      .filter((extent) => subtract([extent], clears).length === 0 && !needsTrim(layout, shared, tableOf(extent.from)))
      .map((extent) => ({ ...extent, instance: shared }));
  }

  /** The beginning of the ranges, up to the keys that one record should delete. */
  private sweepable(extents: Extents, ranges: readonly KeyRange[]): KeyRange[] {
    let keys = 0;
    for (const [at, range] of ranges.entries())
      for (const section of sectionsOf(extents, range)) {
        const perInstance = Math.ceil((this.sizing.sliceKeys - keys) / section.instances.length);
        let end = section.to;
        for (const id of section.instances) {
          let found = 0;
          for (const { key } of this.instances.get(id).scan({ ...section, to: end }, { keysOnly: true })) {
            if (++found <= Math.max(1, perInstance)) continue;
            end = byteText(key);
            break;
          }
          keys += found;
        }
        if (end < section.to) return [...ranges.slice(0, at), { from: range.from, to: end }];
      }
    return [...ranges];
  }

  private async attached(layout: Layout, { folder, rows }: Attachment, batch: Batch): Promise<Layout> {
    if (this.installed?.folder !== folder) this.installed = { folder, instance: this.nextInstance++ };
    const { instance } = this.installed;
    await this.instances.install(instance, tableOf(rows.from), folder);
    await this.instances.settle(instance);
    batch.changeOf(instance);
    return reassigned(layout, [{ ...rows, instance }]);
  }

  private get targets(): Extents {
    return this.job instanceof Rewrite ? this.job.targets : [];
  }

  private erase(batch: Batch, extents: Extents, range: KeyRange): void {
    for (const { from, to, instances } of sectionsOf(extents, range))
      for (const id of instances) batch.changeOf(id).erased.push({ from, to });
    for (const target of this.targets)
      for (const keys of [target, entriesOf(tableOf(target.from))])
        batch.changeOf(target.instance).erased.push(...within([range], keys));
  }

  private put(batch: Batch, extents: Extents, { key, text, value }: Write): void {
    if (!isRowKey(key) && !isEntryKey(key)) return batch.put(shared, key, value);
    if (isRowKey(key)) return this.putBeside(text, batch, extents, key, value);
    const fields = this.indexFields.get(text.slice(0, indexPrefixBytes));
    if (fields !== undefined) {
      const length = key.length - positionStartAfter(fields, key);
      return this.putBeside(rowOfEntry(text, length), batch, extents, key, value && storedEntryValue(length, value));
    }
    invariant(value === undefined, "an index is declared before its entries are written");
    const rows = rowsOf(tableOf(text));
    const targets = this.targets.filter((target) => overlaps(target, rows)).map(({ instance }) => instance);
    for (const id of new Set([...ownersOf(extents, rows), ...targets])) batch.put(id, key, undefined);
  }

  private putBeside(row: string, batch: Batch, extents: Extents, key: Bytes, value: Bytes | undefined): void {
    batch.put(ownerOf(extents, row), key, value);
    const target = extentAt(this.targets, row);
    if (target !== undefined) batch.put(target.instance, key, value);
  }

  private async log(batch: Batch, layout: Layout, writes: readonly StoreWrite[] = []): Promise<void> {
    const next = { ...layout, nextInstance: this.nextInstance };
    for (const { key, value } of [...writes, ...layoutWrites(this.layout, next)]) batch.put(shared, key, value);
    const kept = tablesOf(next.extents);
    const dropped = [...tablesOf(this.layout.extents).keys()].filter((id) => !kept.has(id));
    for (const id of dropped) batch.changes.delete(id);
    await this.instances.append(batch, kept, dropped);
    this.layout = next;
    this.retired.push(...dropped);
  }

  private async scan(): Promise<number> {
    const { writes, bytesRead } = this.digests.scan(this.keys, this.layout.cleared);
    if (writes.length > 0) await this.log(new Batch(), this.layout, writes);
    this.digests.logged();
    return bytesRead;
  }

  private noteReplicas({ writes, clears }: Commits): void {
    const metadata = keyRangeOf(metadataRange);
    for (const { from, to } of clears.filter((range) => overlaps(range, metadata)))
      for (const key of this.replicas.keys()) if (from <= key && key < to) this.replicas.delete(key);
    for (const { key, text, value } of writes) {
      if (text >= metadata.to) break;
      if (text >= metadata.from) this.noteReplica(key, value);
    }
  }

  private noteReplica(key: Bytes, value: Bytes | undefined): void {
    const replica = value && decodeReplicaMetadata(fragmentOfKey(key), value);
    if (replica === undefined) this.replicas.delete(byteText(key));
    else
      this.replicas.set(byteText(key), {
        ...keyRangeOf(rowRange(replica.prefix, replica.range)),
        bytes: replica.bytes,
      });
  }

  private rearrangement(): Rearrangement | undefined {
    const { instances, sizing } = this;
    return nextRearrangement(
      {
        extents: this.layout.extents,
        replicas: [...this.replicas.values()],
        roomBytes: this.freeBytes() / 2 - minFreeBytes,
        roomInstances: sizing.maxInstances - instances.count,
        bytesOf: (id) => instances.bytesOf(id),
      },
      sizing,
    );
  }

  private async advanceJob(): Promise<number> {
    const { job } = this;
    if (job === undefined) return this.startJob().then(() => 0);
    if (job instanceof Rewrite && this.freeBytes() < 2 * minFreeBytes) {
      this.abandonJob();
      return 0;
    }
    const { batch, bytesRead, left } = job.nextSlice(this.keys, this.layout, this.sizing);
    this.instances.applyUnlogged(batch);
    job.left = left;
    if (left.length === 0) await this.finish(job);
    return bytesRead;
  }

  /** Trims come first, because a rewrite must not find former keys in the shared instance. */
  private async startJob(): Promise<void> {
    const { layout } = this;
    const [untrimmed] = layout.untrimmed;
    if (untrimmed !== undefined) this.job = new Trim(untrimmed, layout.extents);
    const { to, ranges = [] } = untrimmed === undefined ? (this.rearrangement() ?? {}) : {};
    if (ranges.length === 0) return;
    const nextId = (): number => (to === "own" ? this.nextInstance++ : shared);
    const job = new Rewrite(ranges.map(({ from, to }) => ({ from, to, instance: nextId() })));
    if (to === "shared") await this.log(new Batch(), withUntrimmed(layout, shared, job.table));
    this.job = job;
    try {
      for (const [id, table] of tablesOf(job.targets)) this.instances.add(id, table);
    } catch (error) {
      this.abandonJob();
      throw error;
    }
  }

  private async finish(job: Job): Promise<void> {
    const { layout } = this;
    const batch = new Batch();
    for (const id of job instanceof Trim ? [job.instance] : job.targets.map(({ instance }) => instance)) {
      await this.instances.settle(id);
      batch.changeOf(id);
    }
    const isOther = ({ instance, table }: Layout["untrimmed"][number]): boolean =>
      job instanceof Rewrite || instance !== job.instance || table !== job.table;
    await this.log(batch, reassigned({ ...layout, untrimmed: layout.untrimmed.filter(isOther) }, this.targets));
    this.job = undefined;
  }

  private abandonJob(): void {
    this.retired.push(...tablesOf(this.targets).keys());
    this.job = undefined;
  }
}
