// Groups the nodes' disk reports by file system.

import type { NodeId } from "../../base/names/subjects.js";
import type { TrackedSpace, VolumeSize } from "./space.js";
import { storageTuning } from "./tuning.js";

export interface Volume extends VolumeSize {
  readonly nodes: readonly NodeId[];
  /** The disk space that replicas take. */
  readonly dataBytes: number;
}

export interface Volumes {
  /** Nodes that share a file system map to the same object. */
  readonly of: ReadonlyMap<NodeId, Volume>;
  /** The cluster's mean disk space per byte of rows. */
  readonly expansion: number;
}

export function volumesOf(reports: ReadonlyMap<NodeId, TrackedSpace>): Volumes {
  const expansion = meanExpansion([...reports.values()]);
  const byId = new Map<string, { nodes: NodeId[]; totalBytes: number; availableBytes: number; dataBytes: number }>();
  const of = new Map<NodeId, Volume>();
  for (const [node, report] of reports) {
    const { totalBytes, freeBytes } = report;
    const volume = byId.get(report.volume) ?? { nodes: [], totalBytes, availableBytes: freeBytes, dataBytes: 0 };
    volume.nodes.push(node);
    volume.availableBytes = Math.min(totalBytes, volume.availableBytes + report.fileBytes);
    volume.dataBytes += report.rowBytes * (report.expansion ?? expansion);
    byId.set(report.volume, volume);
    of.set(node, volume);
  }
  return { of, expansion };
}

function meanExpansion(reports: readonly TrackedSpace[]): number {
  const measured = reports.filter(({ expansion, rowBytes }) => expansion !== undefined && rowBytes > 0);
  let [rows, stored] = [0, 0];
  for (const { rowBytes, usedBytes, expansion } of measured.length > 0 ? measured : reports) {
    rows += rowBytes;
    stored +=
      expansion === undefined ? Math.min(usedBytes, rowBytes * storageTuning.assumedExpansion) : rowBytes * expansion;
  }
  return rows === 0 ? storageTuning.assumedExpansion : stored / rows;
}

/** The share of the file system that is neither free nor reclaimable. */
export function usedShareOf({ totalBytes, availableBytes, dataBytes }: Volume): number {
  return Math.min(1, (totalBytes - availableBytes + dataBytes) / totalBytes);
}
