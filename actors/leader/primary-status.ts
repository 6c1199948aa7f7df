// Selects the replica status that the leader may act on when it records a change of a fragment's log.

import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { Sessions } from "./sessions.js";

/** The status from the current epoch's primary. An earlier primary's may be wrong. */
export function primaryStatus(view: ClusterView, sessions: Sessions, id: FragmentId): ReplicaStatus | undefined {
  const fragment = view.fragments.get(id);
  if (fragment === undefined) return undefined;
  const session = sessions.get(fragment.primary);
  if (session === undefined || view.nodes.get(fragment.primary)?.incarnation !== session.incarnation) return undefined;
  const status = session.statuses.get(id);
  return status?.epoch === fragment.epoch ? status : undefined;
}
