// Plans for a profile's next window, which may be weeks ahead, without acting on the plan.

import type { Profile } from "../../../src/forecast/profile.js";
import type { Context } from "../../../src/kernel/context.js";
import type { Preview } from "../../../src/plan/preview.js";
import type { LeaderState } from "../state.js";

export function previewProfile({ planner }: LeaderState, _profile: Profile, _context: Context): Preview {
  return unknown(planner.silence);
}

function unknown(why: string): Preview {
  const amounts = { rate: 0, load: 0, capacity: 0, nodes: 0, nodesNeeded: 0, busiestBefore: 0, busiestAfter: 0 };
  return { unknown: why, fromMs: 0, toMs: 0, ...amounts, fits: false, actions: [], findings: [] };
}
