// Describes the storage outlook for `advise`, `health` and `doctor`.

import { formatDuration } from "../../base/text/duration.js";
import type { StorageOutlook } from "../health/report.js";
import { storageTuning } from "./tuning.js";

const units = ["KiB", "MiB", "GiB", "TiB"] as const;

export function sizeText(bytes: number): string {
  const power = Math.min(units.length, Math.max(1, Math.floor(Math.log2(bytes) / 10)));
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${units[power - 1]}`;
}

export function storageSummary({ dataBytes, bytesPerDay, historyMs, fullInMs, disks }: StorageOutlook): string {
  const fullest = Math.round(100 * Math.max(...disks.map(({ usedShare }) => usedShare)));
  const now = `Replicas take ${sizeText(dataBytes)}, and the fullest disk is at ${fullest} %`;
  if (fullInMs === 0) return now;
  if (historyMs === 0) return `${now}; there is no growth forecast yet`;
  if (bytesPerDay === 0) return `${now}; the data is not growing`;
  const when = fullInMs === null ? "is not expected to fill" : `will be full in ${formatDuration(fullInMs)}`;
  return `${now}; at ${sizeText(bytesPerDay)} a day, measured over ${formatDuration(historyMs)}, it ${when}`;
}

export function restoreTimeText({ dataBytes }: StorageOutlook): string {
  const ms = (1000 * dataBytes) / storageTuning.restoreBytesPerS;
  return `a restore would take ${ms < 60_000 ? "under a minute" : `about ${formatDuration(ms)}`}`;
}

/** Empty unless space runs short soon, as far as the history can tell. */
export function storageRemedy({
  shortInMs,
  fullInMs,
  historyMs,
  nodesNeeded,
  plannedBytes,
  disks,
}: StorageOutlook): string {
  const leftMs = Math.min(...[shortInMs, fullInMs].flatMap((ms) => ms ?? []));
  if (leftMs > Math.min(storageTuning.warningMs, storageTuning.warningReach * historyMs)) return "";
  const when = leftMs === 0 ? "now" : `within ${formatDuration(leftMs)}`;
  if (nodesNeeded === null)
    return `Enlarge the disks ${when}, or add nodes on other disks: nodes that share one file system add no space`;
  if (leftMs !== shortInMs) return `Enlarge the fullest disk ${when}, or move replicas off it`;
  const nodes = leftMs === 0 && nodesNeeded > disks.length ? `Run ${nodesNeeded} nodes` : "Add nodes";
  return `${nodes} or enlarge the disks ${when}: beyond ${sizeText(plannedBytes)}, too little is left for growth and repairs`;
}

export function storageSentences(outlook: StorageOutlook | undefined): string[] {
  if (outlook === undefined) return [];
  return [storageSummary(outlook), storageRemedy(outlook)].flatMap((text) => (text === "" ? [] : `${text}.`));
}
