// Copies the large fragments of a table into a backup as checkpoints, from all nodes at once.
// - A checkpoint has every write that was acknowledged before it was asked for, like a strong scan.
// - Every block is verified before a file is stored. A file that the backup already has is not fetched again.
// - A fragment for which no replica offers intact files is left to the scan of the rows.

import { mkdir, mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { fileOffer } from "../../../src/api/protocol/peer.js";
import { parseLockPosition } from "../../../src/data/fragment/lock-entry.js";
import { coalesce, covers, overlapsAny } from "../../../src/data/fragment/range.js";
import type { Position } from "../../../src/data/table/table.js";
import {
  type Fragment,
  listFragments,
  minFileBytes,
  newTransferName,
  rangeOf,
  rangeText,
  unlessFault,
} from "../../bulk/files/fragments.js";
import { keyAt } from "../../bulk/files/source.js";
import { type FileWorkers, inLanes, removeFolder } from "../../bulk/files/workers.js";
import { unlessAborted, withRetries } from "../../bulk/retry.js";
import { connectedAddresses } from "../../client/connected-address.js";
import { type Client, FaultError } from "../../client/index.js";
import type { NatsAddress } from "../../runtime/nats-address.js";
import type { Checkpoint } from "../manifest.js";
import type { RateLimiter } from "../rate-limit.js";
import { isInBucket } from "../storage/location.js";
import { type CheckpointFile, type PartLocator, provideFile, storeFile } from "./stored-files.js";

export interface CopyOptions {
  readonly client: Client;
  readonly workers: FileWorkers;
  readonly table: string;
  readonly folder: string;
  readonly pace: RateLimiter;
  /** Those of an interrupted copy, whose ranges are skipped. */
  readonly done: readonly Checkpoint[];
  /** Those of the previous copy, whose files may be used again. */
  readonly earlier: readonly Checkpoint[];
  readonly pathOf: PartLocator;
  newName(): string;
  onCopied(checkpoint: Checkpoint): void;
  warn(text: string): void;
}

/** The subfolder in which files arrive. */
export const incomingName = "incoming";

const maxTransfers = 8;
const describeAttempts = 8;
/** A follower may lag by a fraction of a second. */
const offerAttempts = 8;
const lockAttempts = 240;
const offered = z.object({ files: fileOffer, rows: z.number() });

export async function copyCheckpoints(options: CopyOptions): Promise<void> {
  const { client, workers, folder } = options;
  const address = connectedAddresses.get(client);
  const fragments = await largeFragments(options);
  if (address === undefined || fragments.length === 0 || !(await workers.areAvailable())) return;
  const copy = new TableCopy(options, address);
  try {
    await inLanes(Math.min(maxTransfers, new Set(fragments.flatMap(({ nodes }) => nodes)).size), async (hasFailed) => {
      for (let next = fragments.shift(); next !== undefined && !hasFailed(); next = fragments.shift())
        await copy.take(next);
    });
  } finally {
    if (!isInBucket(folder)) await removeFolder(join(folder, incomingName));
  }
}

async function largeFragments({ client, table, done, workers }: CopyOptions): Promise<Fragment[]> {
  const copied = coalesce(done.map(rangeOf));
  const fragments = await unlessAborted(listFragments(client, table, describeAttempts), workers.signal);
  return fragments.filter(({ bytes, range }) => bytes >= minFileBytes() && !overlapsAny(copied, range));
}

class TableCopy {
  /** The running transfers of each node. */
  private readonly transfers = new Map<string, number>();

  constructor(
    private readonly options: CopyOptions,
    private readonly address: NatsAddress,
  ) {}

  async take(fragment: Fragment): Promise<void> {
    const { transfers, options } = this;
    for (const node of this.sourcesOf(fragment)) {
      transfers.set(node, (transfers.get(node) ?? 0) + 1);
      const checkpoint = await this.takeFrom(node, fragment).finally(() =>
        transfers.set(node, (transfers.get(node) ?? 1) - 1),
      );
      if (checkpoint !== undefined) return options.onCopied(checkpoint);
    }
  }

  /** Replicas have different files, so the node of the previous copy comes first. The primary comes last. */
  private sourcesOf({ nodes, from }: Fragment): string[] {
    const previous = this.options.earlier.find((one) => one.from === from)?.node;
    const rank = (node: string): number =>
      node === previous ? -1 : node === nodes.at(-1) ? maxTransfers + 1 : (this.transfers.get(node) ?? 0);
    return nodes.toSorted((a, b) => rank(a) - rank(b));
  }

  private async takeFrom(node: string, fragment: Fragment): Promise<Checkpoint | undefined> {
    const { client, workers, folder, newName } = this.options;
    const name = newTransferName();
    const request = { ...fragment.place, node, name, epoch: fragment.epoch, lsn: fragment.lsn };
    const reply = await this.offer(request);
    const { shape, locks = [], mayExpire = false } = reply?.files ?? {};
    const range = shape && { from: shape.from, to: shape.to };
    if (reply === undefined || range === undefined || !covers(fragment.range, range)) return undefined;
    const staging = await this.newStaging();
    try {
      const fetched = await this.fetch(node, name, staging, fragment);
      if (fetched === undefined) return undefined;
      const files: CheckpointFile[] = [];
      for (const { file, tag, parts } of fetched)
        files.push({ file, tag, parts: parts ?? (await storeFile(workers, join(staging, file), folder, newName)) });
      await awaitUnlocked(
        client,
        fragment.place.table,
        locks.filter(({ isHeld, writes }) => isHeld && writes).map(({ at }) => at),
      );
      return { ...rangeText(range), node, rows: Math.max(0, reply.rows), rowBytes: fragment.bytes, mayExpire, files };
    } finally {
      await removeFolder(staging);
    }
  }

  private async offer(request: object): Promise<z.output<typeof offered> | undefined> {
    const { admin } = this.options.client;
    const ask = (): Promise<unknown> =>
      admin.replicaFiles("offerFiles", request).catch((error: unknown) => {
        if (!(error instanceof FaultError) || error.code === "TOO_STALE") throw error;
      });
    return offered.safeParse(await withRetries(ask, offerAttempts).catch(unlessFault)).data;
  }

  private async newStaging(): Promise<string> {
    const { folder, workers } = this.options;
    if (isInBucket(folder)) return workers.newFolder();
    await mkdir(join(folder, incomingName), { recursive: true });
    return mkdtemp(join(folder, incomingName, "part-"));
  }

  /** Completes and verifies the checkpoint in `staging`. The files that are stored already have their parts. */
  private async fetch(node: string, name: string, staging: string, { fragment }: Fragment) {
    const { workers, table, earlier, pathOf, pace, warn } = this.options;
    const { address } = this;
    const known = earlier.flatMap((one) => (one.node === node ? one.files : []));
    try {
      const files = [];
      for (const listed of await workers.link.call("list", { address, node, name })) {
        const same = known.find(({ file, tag }) => file === listed.file && tag !== undefined && tag === listed.tag);
        files.push({ ...listed, parts: same?.parts });
      }
      const transfer = {
        address,
        node,
        name,
        folder: staging,
        files: files.filter(({ parts }) => parts === undefined),
      };
      await workers.transfer((maxBytes) => workers.link.call("fetch", { ...transfer, maxBytes }), pace);
      for (const { file, parts } of files)
        if (parts !== undefined) await provideFile(workers, { file, parts }, pathOf, staging, true);
      await workers.run("verify", staging);
      return files;
    } catch (error) {
      workers.signal?.throwIfAborted();
      warn(
        `the files of fragment ${fragment} of ${table} were not taken from ${node}: ${error instanceof Error ? error.message : error}`,
      );
      return undefined;
    }
  }
}

/** The journal does not show a lock that is older than the backup. Its write must precede the cut all the same. */
async function awaitUnlocked(client: Client, name: string, locks: readonly Position[]): Promise<void> {
  if (locks.length === 0) return;
  const { table } = await withRetries(() => client.cluster.table(name));
  for (const lock of locks)
    await withRetries(() => client.table(name).get(keyAt(table, parseLockPosition(lock).row)), lockAttempts);
}
