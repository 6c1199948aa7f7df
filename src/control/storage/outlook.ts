// Combines the tables' growth with the nodes' disks: how many nodes the data needs, and when the disks will be full.

import type { NodeId } from "../../base/names/subjects.js";
import type { StorageOutlook } from "../health/report.js";
import { type Growth, grownBy, medianOf, timeUntil } from "./growth.js";
import { capacityBytes, type Disks, nodesForData, sum } from "./node-count.js";
import { usableBytes } from "./space.js";
import { dayMs, diskShares, storageTuning } from "./tuning.js";
import { usedShareOf, type Volume, type Volumes } from "./volumes.js";

export interface TableSize {
  /** Undefined for the tables of other control partitions. */
  readonly name: string | undefined;
  /** One replica of every row, uncompressed. */
  readonly bytes: number;
  readonly replicas: number;
  readonly growth: Growth;
}

const listedTables = 20;

export class StorageForecast {
  readonly disks: Disks;
  /** Several nodes use one file system and no other, so their number does not affect the space. */
  readonly isShared: boolean;
  private readonly distinct: readonly Volume[];

  /** `staying` are the nodes that are not being drained. Those without a report are assumed to have a typical disk. */
  constructor(
    private readonly tables: readonly TableSize[],
    private readonly volumes: Volumes,
    staying: readonly NodeId[],
    zoneOf = (_node: NodeId): string => "",
  ) {
    this.distinct = [...new Set(volumes.of.values())];
    this.isShared = this.distinct.length === 1 && volumes.of.size > 1;
    const perNode = (volume: Volume): number =>
      usableBytes(volume, diskShares.planned) / (volume.nodes.filter((id) => staying.includes(id)).length || 1);
    const typical = medianOf(this.distinct.map(perNode));
    const own = tables.filter(({ name }) => name !== undefined);
    const replicas = sum(own.map((one) => one.bytes * one.replicas)) / sum(own.map(({ bytes }) => bytes));
    this.disks = {
      nodeBytes: staying.map((id) => volumes.of.get(id)).map((one) => (one === undefined ? typical : perNode(one))),
      zones: staying.map(zoneOf),
      // Where nodes share file systems, the next one probably does too.
      newNodeBytes: this.distinct.length < volumes.of.size ? 0 : typical,
      replicas: replicas || Math.max(1, ...own.map((one) => one.replicas)),
    };
  }

  /** The disk space of all replicas. */
  dataBytesIn(aheadMs: number): number {
    const rowBytes = sum(
      this.tables.map(({ bytes, growth, replicas }) => replicas * (bytes + grownBy(growth, aheadMs))),
    );
    return rowBytes * this.volumes.expansion;
  }

  nodesIn(aheadMs: number): number {
    const dataBytes = this.dataBytesIn(aheadMs);
    if (!this.isShared) return nodesForData(this.disks, dataBytes);
    // A single node could not tell that the next one shares its disk, and would ask for it again.
    return dataBytes * storageTuning.scaleInMargin > this.plannedBytes ? 2 : 1;
  }

  private get plannedBytes(): number {
    return this.isShared
      ? sum(this.distinct.map((volume) => usableBytes(volume, diskShares.planned)))
      : capacityBytes(this.disks, this.disks.nodeBytes.length);
  }

  outlook(): StorageOutlook {
    const { tables, distinct, volumes, plannedBytes } = this;
    const sizeIn = (aheadMs: number): number => this.dataBytesIn(aheadMs);
    const stored = (bytes: number, { replicas }: TableSize): number => Math.round(bytes * replicas * volumes.expansion);
    const perDay = (table: TableSize): number => stored(grownBy(table.growth, dayMs), table);
    const byGrowth = [...tables].sort((a, b) => perDay(b) - perDay(a) || b.bytes - a.bytes);
    // Each disk is assumed to keep its share of the data.
    const growthFactor = Math.min(
      ...distinct.flatMap(({ availableBytes, dataBytes }) => (dataBytes > 0 ? availableBytes / dataBytes : [])),
    );
    return {
      dataBytes: Math.round(sizeIn(0)),
      plannedBytes: Math.round(plannedBytes),
      bytesPerDay: sum(tables.map(perDay)),
      historyMs: Math.round(byGrowth[0]?.growth.historyMs ?? 0),
      shortInMs: timeUntil(sizeIn, plannedBytes),
      fullInMs: sizeIn(0) === 0 ? null : timeUntil(sizeIn, sizeIn(0) * growthFactor),
      nodesNeeded: distinct.length < volumes.of.size ? null : this.nodesIn(0),
      disks: distinct.map((one) => ({
        nodes: [...one.nodes].sort(),
        bytes: one.totalBytes,
        usedShare: usedShareOf(one),
      })),
      tables: byGrowth
        .slice(0, listedTables)
        .flatMap((one) =>
          one.name === undefined ? [] : { table: one.name, bytes: stored(one.bytes, one), bytesPerDay: perDay(one) },
        ),
    };
  }
}
