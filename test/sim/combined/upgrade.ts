// Raises the cluster version of a simulated cluster while its workload and faults are running.

import { setTimeout as sleep } from "node:timers/promises";
import type { Call } from "../../../cluster/client/call.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { asFault } from "../../../tools/lab/workload/run.js";

/** Resolves once every ledger is raised. The release is repeated, because a restarted control host holds again. */
export async function raiseDuring(
  runMs: number,
  request: Call,
  ledgers: () => readonly ClusterView[],
  random: Random,
): Promise<void> {
  await sleep(random.next() * runMs * 0.7);
  const force = random.next() < 0.5;
  while (ledgers().some(({ clusterVersion }) => clusterVersion < protocolVersion)) {
    await request(subjects.cluster("releaseVersion"), { force, deadlineMs: 2000 }).catch(asFault);
    await sleep(1000);
  }
}
