// The functions of a store's writing thread. The engine makes one call at a time.

import { mkdirSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import type { StoreClear } from "../../../src/base/kernel/effect.js";
import { InvariantViolation } from "../../../src/base/kernel/invariant.js";
import { syncFolder } from "../../platform/durable-file.js";
import { loadHash } from "../../platform/hash.js";
import { behindRequests, lowerThreadPriority } from "../../platform/thread-priority.js";
import { checkMark } from "../damage.js";
import type { PackedEntries } from "../entry-table.js";
import { rootIn, transfersIn } from "../folder.js";
import { freeSpaceOf, isOutOfSpace } from "../free-space.js";
import type { StoreStats } from "../node-store.js";
import type { KeyRange } from "../overlay.js";
import type { Transferring } from "../threads-entry.js";
import { commitsOf } from "./commits.js";
import { type Attachment, exportBuckets } from "./digests.js";
import { tablesOf } from "./extents.js";
import { configure, Damage, isDamage } from "./instance.js";
import { type Closing, Instances } from "./instances.js";
import { filesOf, type Layout, readLayout } from "./layout.js";
import type { Sizing } from "./tuning.js";
import { Writer } from "./writer.js";

export interface Failure {
  readonly cause: "space" | "damage" | "invariant" | "other";
  readonly message: string;
}

/** The state after a call, even one that failed. */
export interface Status {
  readonly layout: Layout;
  readonly hasWork: boolean;
  /** The background work must not pause. */
  readonly isBehind: boolean;
  readonly hasRetired: boolean;
  readonly isRearranging: boolean;
  readonly stats: StoreStats;
}

export interface Reply<T> {
  readonly status: Status | undefined;
  readonly failure?: Failure;
  readonly value?: T;
}

/** What the actors have asked for since the last call. */
export interface Requests {
  readonly indexFields: readonly (readonly [keyStart: string, fieldCount: number])[];
  readonly digests: readonly (readonly ["align" | "rebuild", StoreClear])[];
}

// No request waits for a flush, so its bursts of work should not delay one.
lowerThreadPriority(behindRequests);

let dir: string;
let instances: Instances;
let writer: Writer;

export function open(options: { readonly dir: string; readonly sizing: Sizing }): Promise<Reply<void>> {
  ({ dir } = options);
  return attempt(async () => {
    const { sizing } = options;
    configure();
    rmSync(transfersIn(dir), { recursive: true, force: true });
    mkdirSync(transfersIn(dir), { recursive: true });
    instances = new Instances(rootIn(dir), sizing);
    await instances.recover((first) => tablesOf(readLayout(first).extents));
    for (const folder of [dir, dirname(dir)]) await syncFolder(folder);
    writer = new Writer(instances, sizing, freeSpaceOf(dir), await loadHash());
  });
}

interface Flush {
  readonly number: number;
  readonly clears: readonly KeyRange[];
  readonly writes: PackedEntries;
  readonly attachment: Attachment | undefined;
  readonly requests: Requests;
}

/** Gives the memory of the writes back, except after an error, when unapplied changes may still refer to it. */
export async function flush(call: Flush): Promise<Reply<ArrayBuffer> & Transferring> {
  const { number, clears, writes, attachment, requests } = call;
  const reply = await attempt(async () => {
    take(requests);
    // A job on another thread leaves this mark.
    if (!checkMark(dir).ok) throw new Damage("a background job has read a damaged file");
    await writer.flush(number, commitsOf(writes, clears), attachment);
    return writes.memory;
  });
  return { ...reply, transferList: reply.value === undefined ? [] : [reply.value] };
}

/** Returns the number of bytes read. */
export function step(requests: Requests): Promise<Reply<number>> {
  return attempt(() => {
    take(requests);
    return writer.step();
  });
}

export function dropRetired(_: undefined): Promise<Reply<void>> {
  return attempt(async () => writer.dropRetired());
}

/** Returns false if no instance holds exactly these rows and their entries. */
export function checkpoint({ rows, folder }: { rows: KeyRange; folder: string }): Promise<Reply<boolean>> {
  return attempt(async () => {
    await instances.catchUp();
    const id = filesOf(writer.layout, rows);
    if (id === undefined) return false;
    await instances.get(id).db.createCheckpoint(folder);
    exportBuckets(writer.keys, rows, folder);
    return true;
  });
}

export async function close(how: Closing): Promise<void> {
  await instances?.close(how);
}

function take({ indexFields, digests }: Requests): void {
  for (const [keyStart, fieldCount] of indexFields) writer.indexFields.set(keyStart, fieldCount);
  for (const [request, rows] of digests) writer.digests.buckets[request](rows);
}

async function attempt<T>(work: () => Promise<T>): Promise<Reply<T>> {
  try {
    const value = await work();
    return { value, status: status() };
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    return { failure: { cause: causeOf(error, message), message }, status: writer && status() };
  }
}

function causeOf(error: unknown, message: string): Failure["cause"] {
  if (error instanceof InvariantViolation) return "invariant";
  if (isDamage(error)) return "damage";
  return /No space left|quota exceeded/i.test(message) || isOutOfSpace(error, dir) ? "space" : "other";
}

function status(): Status {
  const { layout, hasWork, hasRetired, isRearranging } = writer;
  const usedBytes = instances.sum((id) => instances.bytesOf(id));
  const pendingBytes = instances.sum((id) => instances.get(id).pendingCompactionBytes);
  const stats: StoreStats = {
    ...{ usedBytes, fileBytes: usedBytes + instances.logBytes, instances: instances.count },
    entries: instances.sum((id) => instances.get(id).estimatedKeys),
    compaction: { ...instances.counts, isRunning: isRearranging || instances.isCompacting, pendingBytes },
  };
  return { layout, hasWork, hasRetired, isRearranging, isBehind: writer.digests.buckets.isBehind, stats };
}
