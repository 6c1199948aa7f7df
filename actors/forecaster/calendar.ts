// Caches the schedule windows of load profiles per period of time.

import type { Profile, ProfileWindow } from "../../src/prediction/forecast/profile.js";
import { coveredShare, windowsOf } from "../../src/prediction/forecast/profile.js";

/** Length of a cached period. */
const stretchMs = 1_800_000;

interface Known {
  readonly fromMs: number;
  readonly toMs: number;
  readonly windows: readonly ProfileWindow[];
}

/** The cache is keyed by the profile's object identity, so replacing a profile invalidates its entries. */
export class Calendar {
  private readonly known = new WeakMap<Profile, Map<number, Known>>();

  share(profile: Profile, fromMs: number, toMs: number): number {
    const stretch = Math.floor(fromMs / stretchMs);
    let stretches = this.known.get(profile);
    if (stretches === undefined) {
      stretches = new Map();
      this.known.set(profile, stretches);
    }
    let known = stretches.get(stretch);
    if (known === undefined) {
      const [begin, end] = [stretch * stretchMs, (stretch + 2) * stretchMs];
      known = { fromMs: begin, toMs: end, windows: windowsOf(profile, begin, end) };
      // Thirty days of history take 1,440 periods. Evict the oldest when well past that.
      if (stretches.size > 2048) stretches.delete(stretches.keys().next().value ?? 0);
      stretches.set(stretch, known);
    }
    return coveredShare(known.windows, fromMs, toMs);
  }
}
