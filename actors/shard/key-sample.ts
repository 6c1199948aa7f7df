// Samples a primary's accessed keys, to estimate its load distribution and find hot keys.

import { compareBytes } from "../../src/base/kernel/bytes.js";
import { contains } from "../../src/data/fragment/range.js";
import type { Replica } from "../../src/data/fragment/replica.js";
import type { Op } from "../../src/data/query/exec.js";
import { splitKeyBefore } from "../../src/data/table/split-key.js";
import type { Position } from "../../src/data/table/table.js";
import { createKeyLoad, halvingCut, isIndivisible, shareFrom } from "../../src/prediction/load/keys.js";
import type { ShardState } from "./state.js";

/** Counts one operation; scans, aggregates and feeds have no key. */
export function noteAccess(state: ShardState, op: Op, nowMs: number): void {
  if (op.op === "get") touch(state, op.position, nowMs, false);
  else if (op.op === "write")
    for (const { position, act } of op.steps) touch(state, position, nowMs, act === "put" || act === "insert");
}

function touch({ config, wiring }: ShardState, position: Position, nowMs: number, mayInsert: boolean): void {
  const { keys } = wiring.shared;
  let load = keys.get(config.fragment);
  if (load === undefined) {
    load = createKeyLoad(config.fragment);
    keys.set(config.fragment, load);
  }
  load.touch(position, nowMs, mayInsert);
}

function sampleOf({ config, wiring }: ShardState): readonly Position[] {
  return wiring.shared.keys.get(config.fragment)?.sample() ?? [];
}

/** The key that halves the sampled load, or `indivisible` if no key splits off a significant share. */
export function cutByLoad(state: ShardState): Position | "indivisible" | undefined {
  const sample = sampleOf(state);
  const at = halvingCut(sample, (position) => cutBefore(state, position));
  return isIndivisible(sample, at) ? "indivisible" : at;
}

/** The share of the sampled load at or after `at`. */
export function loadFrom(state: ShardState, at: Position): number | undefined {
  return shareFrom(sampleOf(state), at);
}

/** After a split, the sampled keys from `at` onwards belong to the child. */
export function splitSample({ config, wiring }: ShardState, child: number, at: Position): void {
  const upper = wiring.shared.keys.get(config.fragment)?.splitOff(at, child);
  if (upper !== undefined) wiring.shared.keys.set(child, upper);
}

/** The split key just before `position`, or undefined at the fragment's edge. */
export function cutBefore({ config, replica }: ShardState, position: Position): Position | undefined {
  const at = splitKeyBefore(config.table, position);
  return isInside(replica, at) ? at : undefined;
}

export function isInside({ range }: Replica, at: Position): boolean {
  return compareBytes(range.from, at) < 0 && contains(range, at);
}
