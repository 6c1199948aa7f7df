// Rejects requests that a client planned with a view from another history of the cluster. After a rollback or restore,
// the same ids can name other tables and fragments.

import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { relationOf } from "../../src/control/ledger/history.js";
import type { ExecRequest } from "../../src/data/query/exec.js";
import type { NodeState } from "./state.js";

// A client reacts to this code by refreshing its view.
const behind = fault(
  "WRONG_FRAGMENT",
  "this node does not have the client's metadata yet, as happens briefly after a restart or an election",
);
const otherHistory = fault(
  "WRONG_FRAGMENT",
  "this node does not know the history of the client's metadata; the cluster may have been restored or rolled back",
);

export function historyFault({ partitions }: NodeState, { point, parts }: ExecRequest): Fault | undefined {
  if (point === undefined) return undefined;
  const view = partitions[partitionOfFragment(parts.at(-1)?.fragment ?? 0)]?.tail.view;
  if (view === undefined) return behind;
  const relation = relationOf(point, view);
  if (relation !== "ahead") return relation === "included" ? undefined : otherHistory;
  // A node may lag within a history. Behind an election, it cannot tell a lag from a rollback.
  return point.history === (view.histories.at(-1)?.id ?? "") ? undefined : behind;
}
