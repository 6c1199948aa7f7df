// Checks the writes of one batch against the storage quotas, and charges each row to the group that owns it.

import type { Ownership } from "../../src/control/quota/ownership.js";
import { withoutExpiry } from "../../src/data/fragment/expiry.js";
import { growthOf, type Replacement } from "../../src/data/fragment/row-growth.js";
import type { GrowthGuard, OwnedGrowth } from "./growth.js";
import { loadedRows } from "./owned-rows.js";
import type { ShardState } from "./state.js";

/** Returns undefined if no quota covers this table. */
export function growthGuard(state: ShardState): GrowthGuard | undefined {
  const { quotas } = state.wiring.shared;
  const rows = quotas.isActive ? loadedRows(state) : undefined;
  if (rows === undefined) return undefined;
  const { ownership, reservations } = rows;
  const added: OwnedGrowth[] = [];
  return {
    rows,
    added,
    admit(requestId, written) {
      const owned = ownedGrowth(ownership, written);
      const refused = quotas.admit(requestId, owned, state.stepAtMs);
      if (refused === undefined) added.push(...owned);
      return refused;
    },
    reserve(id, intents) {
      // A prepare that spans records has reserved everything with its first one.
      const owned = ownedGrowth(ownership, intents).filter(({ position }) => !reservations.has(id, position));
      const verdict = quotas.reserve(id, state.config.fragment, owned, state.stepAtMs);
      if (verdict === "wait") rows.hasWaiters = true;
      if (verdict === undefined) for (const one of owned) reservations.add(id, one.position, one);
      return verdict;
    },
    release(id, released) {
      quotas.settle(reservations.release(id, released));
    },
    count(written) {
      const owned = ownedGrowth(ownership, written);
      added.push(...owned);
      quotas.settle(owned);
    },
  };
}

function ownedGrowth(ownership: Ownership, written: readonly Replacement[]): readonly OwnedGrowth[] {
  return written.flatMap((one) => {
    const { position } = one.change;
    const group = ownership.of(position);
    return group === undefined ? [] : { position, group, ...growthOf(one), exemptBytes: expiryBytesAdded(one) };
  });
}

/** Giving an existing row a TTL frees space later, so it is allowed even when the quota is exhausted. */
function expiryBytesAdded({ before, change: { document } }: Replacement): number {
  if (before === undefined || document === undefined || document.length <= before.length) return 0;
  return withoutExpiry(document).length <= withoutExpiry(before).length ? document.length - before.length : 0;
}
