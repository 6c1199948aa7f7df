// Injected bugs in the compaction of a node's store.

import { skipsReplay } from "../compaction.js";
import type { Mutant } from "./tools.js";

export const compacting: readonly Mutant[] = [
  {
    name: "compactionLosesWrites",
    what: "the compacted file lacks the commits made while it was being written",
    needs: ["compaction"],
    features: ["counters", "faults"],
    prepare: (world) => void skipsReplay.add(world),
  },
];
