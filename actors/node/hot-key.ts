// Finds the key, or the tail of a growing key, that caused most of this node's load in a sample interval, for the health verdict.

import { type Bytes, compareBytes } from "../../src/base/kernel/bytes.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import { type HotKey, minHotKeyShare } from "../../src/control/health/signals.js";
import type { CountedCell } from "../../src/prediction/load/counter.js";
import { isHotTail } from "../../src/prediction/load/key-trend.js";
import { loadKinds } from "../../src/prediction/load/kinds.js";
import type { NodeState } from "./state.js";
import { nodeTuning } from "./tuning.js";

const { minSampledKeys } = nodeTuning.hotKeys;

export function hotKeyOf({ services, shards }: NodeState, cells: readonly CountedCell[]): HotKey | undefined {
  const loads = new Map<FragmentId, number>();
  let total = 0;
  for (const cell of cells) {
    loads.set(cell.fragment, (loads.get(cell.fragment) ?? 0) + cell.work * keyedShare(cell));
    total += cell.work;
  }
  for (const [fragment, load] of loads) {
    const table = shards.get(fragment)?.table.name;
    if (table === undefined || load <= total * minHotKeyShare) continue;
    // Use the key sample, which reflects a change of load much sooner than the counters of `KeyLoad.heaviest`.
    const share = (load / total) * largestShare(services.load.keys.get(fragment)?.sample() ?? []);
    if (share >= minHotKeyShare) return { table, fragment, share };
    if (isHotTail(shards.get(fragment)?.trend?.tail, services.reports.mixOf(fragment)))
      return { table, fragment, share: load / total, isTail: true };
  }
  return undefined;
}

/** The share of service time spent on operations with a key. The key sample does not cover scans and aggregates. */
function keyedShare({ ops }: CountedCell): number {
  let [totalMs, rangeMs] = [0, 0];
  for (const { kind, serviceMs } of ops) {
    const name = loadKinds[kind];
    totalMs += serviceMs;
    if (name === "scan" || name === "aggregate") rangeMs += serviceMs;
  }
  return totalMs === 0 ? 1 : 1 - rangeMs / totalMs;
}

/** The fraction of `sorted` that equals its median. If any key has the majority, it is the median. */
function largestShare(sorted: readonly Bytes[]): number {
  const median = sorted[sorted.length >> 1];
  if (median === undefined || sorted.length < minSampledKeys) return 0;
  return sorted.filter((key) => compareBytes(key, median) === 0).length / sorted.length;
}
