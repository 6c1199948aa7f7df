// Tracks live forecasters and assigns series to them by rendezvous hashing (Thaler & Ravishankar 1996).
// - In each member's view a series has one owner. A join or leave moves only that member's series.
// - Two members may briefly own the same series. They publish the same forecast, and readers use the newest.

import type { ForecasterAlive } from "../../src/api/protocol/forecast.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { SeriesKey } from "../../src/prediction/load/aggregator.js";
import { memberTuning } from "./tuning.js";

const utf8 = new TextEncoder();

export interface Members {
  hear(alive: ForecasterAlive, nowMs: number): void;
  isAlone(): boolean;
  /** Expires silent members. Returns whether membership changed since the last call. */
  changed(nowMs: number): boolean;
  owns(key: SeriesKey): boolean;
  ids(): readonly string[];
}

export function createMembers(self: string, hash: Hash): Members {
  const heardAtMs = new Map<string, number>();
  let members: readonly string[] = [self];
  const owners = new Map<SeriesKey, string>();
  let clearedAtMs = 0;

  function ownerOf(key: SeriesKey): string {
    let best = self;
    let bestRank = -1;
    for (const id of members) {
      const rank = hash.h32(utf8.encode(`${id} ${key}`));
      if (rank > bestRank || (rank === bestRank && id < best)) {
        best = id;
        bestRank = rank;
      }
    }
    return best;
  }

  return {
    hear({ id, leaving }, nowMs) {
      if (id === self) return;
      if (leaving) heardAtMs.delete(id);
      else if (heardAtMs.has(id) || heardAtMs.size < memberTuning.maxMembers) heardAtMs.set(id, nowMs);
    },
    isAlone: () => heardAtMs.size === 0,
    changed(nowMs) {
      for (const [id, atMs] of heardAtMs) if (nowMs - atMs > memberTuning.timeoutMs) heardAtMs.delete(id);
      const now = [self, ...heardAtMs.keys()].sort();
      const hasChanged = now.join(" ") !== members.join(" ");
      members = now;
      if (hasChanged || nowMs - clearedAtMs >= memberTuning.ownersTtlMs) {
        owners.clear();
        clearedAtMs = nowMs;
      }
      return hasChanged;
    },
    owns(key) {
      let owner = owners.get(key);
      if (owner === undefined) {
        owner = ownerOf(key);
        owners.set(key, owner);
      }
      return owner === self;
    },
    ids: () => members,
  };
}
