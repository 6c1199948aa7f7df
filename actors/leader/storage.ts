// Records the sizes of tables, forecasts their growth, and gives autoscaling its minimum node count.
// Invariant: while a size is unknown, nothing is recorded and no scale-in is allowed.

import type { Context } from "../../src/base/kernel/context.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import type { StorageOutlook } from "../../src/control/health/report.js";
import { foreignTables } from "../../src/control/ledger/sizes.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { growthOf, medianOf } from "../../src/control/storage/growth.js";
import { type Caches, nodesForWorkingSet } from "../../src/control/storage/node-count.js";
import { StorageForecast } from "../../src/control/storage/outlook.js";
import { sizeText } from "../../src/control/storage/texts.js";
import { dayMs, storageTuning } from "../../src/control/storage/tuning.js";
import { diskTuning } from "../../src/prediction/load/disk.js";
import { rowBytesOf, volumesIn } from "./disk-room.js";
import type { Draft } from "./draft.js";
import type { LeaderState } from "./state.js";

export interface StorageFloor {
  /** The fewest nodes whose disks hold the data at that time. */
  nodesAt(aheadMs: number): number;
  readonly why: string;
  /** Limits a scale-in that would start now. It is no reason to add nodes. */
  readonly keep: { readonly nodes: number; readonly why: string };
}

/** Undefined if no node reports its disk. */
export function storageFloor(state: LeaderState, view: ClusterView, context: Context): StorageFloor | undefined {
  const sizes = sizesOf(state, view);
  const forecast = forecastOf(state, view, sizes, context);
  if (forecast === undefined) return undefined;
  const [dataBytes, staying] = [forecast.dataBytesIn(0), stayingNodes(view)];
  const perDay = forecast.dataBytesIn(dayMs) - dataBytes;
  const forCache = nodesForWorkingSet(cachesOf(state, staying), dataBytes);
  const spaces = staying.flatMap((id) => state.sessions.get(id)?.space ?? []);
  const isMeasured = spaces.some(({ isSettled, expansion }) => isSettled || expansion !== undefined);
  const why = `the disks must hold ${sizeText(dataBytes)}${perDay > 0 ? `, growing by ${sizeText(perDay)} a day` : ""}`;
  const forGrowth = forecast.nodesIn(storageTuning.scaleInLastsMs);
  const keep =
    forGrowth >= forCache
      ? { nodes: forGrowth, why }
      : { nodes: forCache, why: "the working set may not fit in the memory of fewer nodes" };
  return {
    nodesAt: (aheadMs) => forecast.nodesIn(aheadMs),
    why,
    keep:
      sizes.areComplete && isMeasured ? keep : { nodes: staying.length, why: "the size of some fragments is unknown" },
  };
}

export function storageOutlook(state: LeaderState, context: Context): StorageOutlook | undefined {
  const { view } = state.tail;
  const sizes = sizesOf(state, view);
  return sizes.areComplete ? forecastOf(state, view, sizes, context)?.outlook() : undefined;
}

const checkEveryMs = 500;

export function recordSizes(state: LeaderState, draft: Draft, { nowMs, wallMs }: Context): void {
  const { view } = draft;
  if (nowMs < (state.sizesAtMs ?? nowMs) || view.partition !== 0) return;
  state.sizesAtMs = nowMs + checkEveryMs;
  const { bytes, areComplete } = sizesOf(state, view);
  let spaceBytes = 0;
  for (const { availableBytes } of new Set(volumesIn(state).of.values())) spaceBytes += availableBytes;
  if (!areComplete || spaceBytes === 0) return;
  const atMs = Math.round(state.clock.at(nowMs, wallMs));
  const [latest] = state.lateSizes?.slice(-1) ?? [];
  if (latest === undefined || Math.abs(atMs - latest.atMs) >= storageTuning.latelyMs)
    state.lateSizes = [...(latest === undefined ? [] : [latest]), { atMs, bytes }];
  const histories = new Map(view.sizes);
  const changeOf = (table: number, size: number): number => Math.abs(size - (histories.get(table)?.at(-1)?.[1] ?? 0));
  const sizes = [...bytes].filter(([table, size]) => changeOf(table, size) > 0);
  const changedBytes = sizes.reduce((sum, [table, size]) => sum + changeOf(table, size) * replicasOf(view, table), 0);
  const lastMs = Math.max(...[...histories.values()].flatMap((samples) => samples.at(-1)?.[0] ?? []));
  const sinceMs = Math.abs(atMs - (histories.size === 0 ? view.createdMs : lastMs));
  const { burstSamples, minSampleMs, maxSampleMs, sampleShare } = storageTuning;
  const hasNewTable = sizes.some(([table]) => (histories.get(table)?.length ?? 0) < burstSamples);
  const isDue = changedBytes >= sampleShare * spaceBytes || sinceMs >= (hasNewTable ? minSampleMs : maxSampleMs);
  if (isDue && sizes.length > 0) draft.emit({ kind: "sizesSampled", atMs, sizes });
}

interface Sizes {
  /** By table id. */
  readonly bytes: ReadonlyMap<number, number>;
  readonly areComplete: boolean;
}

function sizesOf(state: LeaderState, view: ClusterView): Sizes {
  let foreignBytes = 0;
  let areComplete = true;
  for (const { id, state: liveness } of view.nodes.values()) {
    const session = state.sessions.get(id);
    foreignBytes += session?.space?.foreignBytes ?? 0;
    areComplete &&= liveness !== "up" || session !== undefined || !view.held.get(id)?.size;
  }
  const bytes = new Map([[foreignTables, Math.round(foreignBytes)]]);
  for (const fragment of view.fragments.values()) {
    const size = rowBytesOf(state, fragment);
    bytes.set(fragment.table, (bytes.get(fragment.table) ?? 0) + (size ?? 0));
    areComplete &&= size !== undefined;
  }
  return { bytes, areComplete };
}

function forecastOf(
  state: LeaderState,
  view: ClusterView,
  sizes: Sizes,
  context: Context,
): StorageForecast | undefined {
  const volumes = volumesIn(state);
  if (volumes.of.size === 0) return undefined;
  const histories = new Map(view.sizes);
  const atMs = state.clock.at(context.nowMs, context.wallMs);
  const lately = state.lateSizes?.[0];
  const tables = [...sizes.bytes].map(([id, reported]) => {
    const history = histories.get(id) ?? [];
    const bytes = sizes.areComplete ? reported : Math.max(reported, history.at(-1)?.[1] ?? 0);
    const growth = growthOf(history, [atMs, bytes], lately && [lately.atMs, lately.bytes.get(id) ?? 0]);
    return { name: view.tables.get(id)?.name, bytes, replicas: replicasOf(view, id), growth };
  });
  return new StorageForecast(tables, volumes, stayingNodes(view), (id) => view.nodes.get(id)?.zone ?? "");
}

function replicasOf({ tables, nodes }: ClusterView, table: number): number {
  return Math.min(nodes.size, tables.get(table)?.replicas ?? 1);
}

/** A node that is down counts until its replicas have been rebuilt elsewhere. */
function stayingNodes({ nodes, held }: ClusterView): readonly NodeId[] {
  return [...nodes.values()].flatMap(({ id, state, draining }) =>
    !draining && (state === "up" || held.get(id)?.size) ? id : [],
  );
}

function cachesOf({ sessions }: LeaderState, staying: readonly NodeId[]): Caches {
  const all = staying.flatMap((id) => sessions.get(id) ?? []);
  const spaces = all.flatMap(({ space }) => space ?? []);
  const disks = all.flatMap(({ power }) => power?.pressure?.disk ?? []);
  return {
    nodes: staying.length,
    cacheBytes: medianOf(spaces.map(({ cacheBytes }) => cacheBytes)),
    readLimit: medianOf(disks.flatMap(({ readLimit }) => readLimit ?? [])) || diskTuning.assumedReadsPerSecond,
    reads: spaces.reduce((sum, { readRate }) => sum + readRate.perSecond, 0),
    misses: disks.reduce((sum, { readsPerSecond }) => sum + readsPerSecond, 0),
  };
}
