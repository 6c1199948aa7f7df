// Runs all checkers after a simulation.

import type { Hash } from "../../../src/base/kernel/hash.js";
import { checkHistory } from "../../../tools/lab/workload/keys/checks.js";
import { checkFeeds, type Feed } from "../../../tools/lab/workload/keys/feed.js";
import type { Entry } from "../../../tools/lab/workload/keys/history.js";
import type { CheckResult } from "../../../tools/lab/workload/verdict.js";
import type { Faults } from "../faults.js";
import type { World } from "../world.js";
import { checkDamage } from "./damage.js";
import { checkIndexes } from "./indexes.js";
import { checkMoves } from "./moves.js";
import { checkPrimaries } from "./primaries.js";
import { checkReplicas } from "./replicas.js";
import { checkRequests } from "./requests.js";
import { checkViews, type Folded } from "./views.js";
import type { Witness } from "./witness.js";

export interface Case {
  readonly world: World;
  readonly witness: Witness;
  readonly folded: readonly Folded[];
  readonly history: readonly Entry[];
  readonly hash: Hash;
  /** Descriptions of the steps that timed out. */
  readonly late: readonly string[];
  readonly faults: Faults;
  readonly feeds: readonly Feed[];
  readonly watched: boolean;
  readonly services: readonly CheckResult[];
  /** Checks of the request ids while the replicas converged. The ids may all have aged by the end of the run. */
  readonly earlyRequests: readonly CheckResult[];
  /** Duplicates of a request may arrive late, so a rejected write may still be applied. */
  readonly lateTries: boolean;
  /** The minimum number of operations for a run of this length. */
  readonly needed: number;
}

export function judge(what: Case): readonly CheckResult[] {
  const { world, witness, folded, history, hash, needed, lateTries } = what;
  const views = folded.map(({ view }) => view);
  const last = checkRequests(world, witness, views, history, hash);
  const requests = [...what.earlyRequests, last];
  return [
    {
      checker: "nothing threw",
      unit: "messages",
      judged: world.options.trace.events,
      needed: 1,
      violations: world.thrown,
    },
    ...checkHistory(history, needed, lateTries),
    checkFeeds(history, what.feeds, what.watched ? 1 : 0),
    checkPrimaries(witness, hash, world.log.counts.lostRecords > 0),
    checkViews(witness, folded, hash),
    checkMoves(witness, folded.length, hash),
    checkReplicas(world, views, hash),
    checkIndexes(world, views),
    ...what.services,
    {
      ...last,
      judged: requests.reduce((sum, { judged }) => sum + judged, 0),
      violations: requests.flatMap(({ violations }) => violations),
    },
    checkDamage(world, views, 0),
    {
      checker: "overload rejections",
      unit: "rejected requests",
      judged: what.faults.turnedAway,
      needed: 0,
      violations: what.faults.strange,
    },
    { checker: "served in time", unit: "operations", judged: history.length, needed, violations: what.late },
  ];
}
