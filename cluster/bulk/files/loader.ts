// Fills the empty fragments of a table with files: it builds each once, sends it to all replicas, and has it loaded.
// A fragment is loaded completely or not at all. The caller writes the rows of the others in the ordinary way.

import { uploadName } from "../../../src/api/protocol/file-operations.js";
import { compareBytes } from "../../../src/base/kernel/bytes.js";
import { defaultFragmentBytes } from "../../../src/control/ledger/reshape.js";
import { coalesce, contains, covers, intersect, withoutRange } from "../../../src/data/fragment/range.js";
import { versionOf } from "../../../src/data/fragment/record.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { connectedAddresses } from "../../client/connected-address.js";
import { type Client, FaultError } from "../../client/index.js";
import type { NatsAddress } from "../../runtime/nats-address.js";
import { pause, unlessAborted, withRetries } from "../retry.js";
import type { Built } from "./build.js";
import {
  allPositions,
  describeFragment,
  type Fragment,
  minFileBytes,
  newTransferName,
  unlessFault,
} from "./fragments.js";
import type { LoadSource } from "./source.js";
import { explainFullDisk, type FileWorkers, inLanes, type Pacing, removeFolder } from "./workers.js";

export interface LoadOptions {
  /** The ranges that an earlier run has loaded. */
  readonly loaded: readonly PositionRange[];
  /** The cluster's time. */
  readonly nowMs: number;
  readonly pace?: Pacing | undefined;
  /** `all`: the ranges that are loaded by now. Calls do not overlap. */
  onLoaded(built: Built, all: readonly PositionRange[]): Promise<void>;
}

export interface LoadResult {
  readonly rows: number;
  readonly expired: number;
  /** The ranges whose rows remain to be written. */
  readonly left: readonly PositionRange[];
  /** Why a large fragment among them was not loaded. */
  readonly obstacle: string | undefined;
}

const maxBuilds = 3;
const loadDeadlineMs = 20_000;
/** Files expire on a node after a minute. */
const loadAttempts = 120;
const describeAttempts = 480;
const rebuildAfterMs = 1000;

export class TableLoader {
  private constructor(
    private readonly client: Client,
    private readonly address: NatsAddress,
    private readonly workers: FileWorkers,
    /** The first fragment, with the rules by which the rows are checked. */
    readonly first: Fragment,
  ) {}

  /** Undefined if the cluster, the user or this machine cannot load files. Call it before the rows are checked. */
  static async open(client: Client, table: string, workers: FileWorkers): Promise<TableLoader | undefined> {
    const address = connectedAddresses.get(client);
    if (address === undefined) return undefined;
    const first = await describeFragment(client, { table }, allPositions.from).catch(unlessFault);
    return first && (await workers.areAvailable()) ? new TableLoader(client, address, workers, first) : undefined;
  }

  async load(source: LoadSource, options: LoadOptions): Promise<LoadResult> {
    const run = { rows: 0, expired: 0, left: [] as PositionRange[], obstacle: undefined as string | undefined };
    const remaining = options.loaded.reduce<readonly PositionRange[]>(withoutRange, [allPositions]).slice();
    let loaded = options.loaded;
    let turn: Promise<unknown> = Promise.resolve();
    const inTurn = <T>(step: () => Promise<T>): Promise<T> => {
      const result = turn.then(step);
      turn = result.catch(() => undefined);
      return result;
    };
    const builds = new Map<string, number>();
    await inLanes(this.workers.threads + 1, async (hasFailed) => {
      while (!hasFailed()) {
        const next = await inTurn(() => this.takeNext(remaining));
        if (next === undefined) return;
        const { fragment, part } = next;
        const count = (builds.get(fragment.from) ?? 0) + 1;
        builds.set(fragment.from, count);
        const isLarge = source.bytesIn(part) >= minFileBytes();
        const outcome = isLarge ? await this.loadPart(source, fragment, part, options) : undefined;
        if (outcome !== undefined && "rows" in outcome) {
          run.rows += outcome.rows;
          run.expired += outcome.expired;
          loaded = coalesce([...loaded, part]);
          await source.release(part);
          await inTurn(() => options.onLoaded(outcome, loaded));
        } else if (outcome?.mayRetry === true && count < maxBuilds) {
          await pause(count * rebuildAfterMs, this.workers.signal ?? new AbortController().signal);
          await inTurn(async () => remaining.push(part));
        } else {
          run.left.push(part);
          run.obstacle ??= outcome?.why;
        }
      }
    });
    return { ...run, left: coalesce(run.left) };
  }

  /** Splits the empty fragments that would soon be split anyway. A split that fails only costs time later. */
  async splitFor(
    cutsIn: (range: PositionRange, pieces: number) => readonly unknown[],
    source: LoadSource,
  ): Promise<void> {
    const { admin } = this.client;
    const { table } = this.first.place;
    const split = async (fragment: number, keys: readonly unknown[]): Promise<void> => {
      const middle = keys.length >> 1;
      if (keys.length === 0) return;
      this.workers.signal?.throwIfAborted();
      const at = keys[middle] as never;
      const result = await withRetries(() => admin.split({ table, fragment, at })).catch(unlessFault);
      if (result !== undefined)
        await Promise.all([split(fragment, keys.slice(0, middle)), split(result.child, keys.slice(middle + 1))]);
    };
    for (const remaining = [allPositions]; ;) {
      const next = await this.takeNext(remaining);
      if (next === undefined) return;
      const pieces = Math.ceil(source.bytesIn(next.part) / targetFragmentBytes);
      if (pieces > 1 && next.fragment.obstacle === undefined)
        await split(next.fragment.fragment, cutsIn(next.part, pieces));
    }
  }

  /** Removes the beginning of the first range, up to the end of its fragment. */
  private async takeNext(remaining: PositionRange[]): Promise<{ fragment: Fragment; part: PositionRange } | undefined> {
    remaining.sort((a, b) => compareBytes(a.from, b.from));
    for (let range = remaining[0]; range !== undefined;) {
      const fragment = await this.describe(range);
      // The router's view may be behind a split.
      const part = contains(fragment.range, range.from) ? intersect(fragment.range, range) : undefined;
      if (part === undefined) continue;
      remaining.splice(0, 1, ...withoutRange([range], part));
      return { fragment, part };
    }
    return undefined;
  }

  private describe({ from }: PositionRange): Promise<Fragment> {
    const { table, id } = this.first.place;
    return unlessAborted(describeFragment(this.client, { table, id }, from, describeAttempts), this.workers.signal);
  }

  private async loadPart(
    source: LoadSource,
    fragment: Fragment,
    part: PositionRange,
    options: LoadOptions,
  ): Promise<Built | Refusal> {
    const { workers, first } = this;
    const isAltered = fragment.rules !== first.rules || !covers(part, fragment.range);
    const why = fragment.obstacle ?? (isAltered ? "it was altered" : undefined);
    if (why !== undefined) return { why, mayRetry: false };
    const folder = await workers.newFolder();
    try {
      const job = { folder, indexes: fragment.indexes, version: versionOf(fragment.lsn + 1, 0), nowMs: options.nowMs };
      const built = await source.use(part, (sources) => workers.run("build", { ...job, sources }));
      return (built.rows === 0 ? undefined : await this.ship(fragment, folder, built, options.pace)) ?? built;
    } catch (error) {
      throw explainFullDisk(error);
    } finally {
      await removeFolder(folder);
    }
  }

  private async ship(
    fragment: Fragment,
    folder: string,
    { rows, bytes, mayExpire }: Built,
    pace: Pacing | undefined,
  ): Promise<Refusal | undefined> {
    const { workers, address } = this;
    const { admin } = this.client;
    const { place, to, rules, lsn } = fragment;
    const name = newTransferName();
    // Replicas may have moved during the build.
    const { nodes } = await this.describe(fragment.range);
    try {
      for (const node of nodes) await admin.replicaFiles("acceptFiles", { ...place, node, name, bytes });
      const upload = { address, nodes, folder, name: uploadName(fragment.fragment, name) };
      await workers.transfer((maxBytes) => workers.link.call("send", { ...upload, maxBytes }), pace);
      const load = { ...place, name, to, rules, lsn: lsn + 1, rows, bytes, mayExpire, deadlineMs: loadDeadlineMs };
      await unlessAborted(
        withRetries(() => admin.replicaFiles("loadFiles", load), loadAttempts),
        workers.signal,
      );
      return undefined;
    } catch (error) {
      workers.signal?.throwIfAborted();
      const code = error instanceof FaultError ? error.code : undefined;
      if (code === "LOG_FULL" || code === "UNKNOWN_TABLE" || !(error instanceof Error)) throw error;
      return { why: error.message, mayRetry: code !== "NOT_POSSIBLE" };
    }
  }
}

interface Refusal {
  readonly why: string;
  readonly mayRetry: boolean;
}

/** Leaves room for growth below the size at which the cluster splits a fragment by default. */
const targetFragmentBytes = 0.75 * defaultFragmentBytes;
