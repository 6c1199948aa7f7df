// Checks that every flipped bit is detected, by a digest or a read, and repaired, and that intact replicas are never
// reported as different. Parked rows belong to no replica, so their damage is due only when a replica reuses them.

import { compareBytes } from "../../../src/base/kernel/bytes.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { rowRange } from "../../../src/data/fragment/layout.js";
import { prefixOfParked, readParked } from "../../../src/data/fragment/parked.js";
import type { CheckResult } from "../../../tools/lab/workload/verdict.js";
import type { SimStore } from "../store.js";
import type { World } from "../world.js";

/** The keys of the corrupt values that a store still holds outside its parked rows. */
export function damagedKeys(store: SimStore | undefined): readonly Buffer[] {
  const keys = store?.flips.filter(({ ended }) => !ended).map(({ key }) => Buffer.from(key, "latin1")) ?? [];
  if (store === undefined || keys.length === 0) return keys;
  const parked = readParked(store).map((one) => rowRange(prefixOfParked(one), one.range));
  return keys.filter(
    (key) => !parked.some(({ from, to }) => compareBytes(from, key) <= 0 && compareBytes(key, to) < 0),
  );
}

export function damageLeft(world: World): number {
  return world.seats.reduce((sum, { store }) => sum + damagedKeys(store).length, 0);
}

/** `needed`: the minimum number of bit flips for the check to pass. */
export function checkDamage(world: World, views: readonly ClusterView[], needed: number): CheckResult {
  const violations: string[] = [];
  let judged = 0;
  for (const { name, store } of world.seats) {
    judged += store?.flips.length ?? 0;
    for (const key of damagedKeys(store))
      violations.push(`${name} still holds the damaged value at ${key.toString("hex")}`);
  }
  if (judged === 0)
    for (const view of views)
      for (const { what, node, note } of view.incidents)
        if ((what === "replicaDiverged" && note.startsWith("the replicas on ")) || what === "replicaRepaired")
          violations.push(`${node} was reported as different without any corruption: ${note}`);
  return { checker: "damage is found", unit: "flipped bits", judged, needed, violations };
}
