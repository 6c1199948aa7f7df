// Selects the replica statuses for one heartbeat. Those that do not fit follow in the next ones, oldest change first.

import type { Heartbeat } from "../../src/api/protocol/control.js";
import { pack } from "../../src/base/kernel/msgpack.js";
import { type FragmentId, partitionOfFragment } from "../../src/base/names/subjects.js";
import type { Reports } from "../shard/services/index.js";
import type { ShardSlot } from "./state.js";
import { nodeTuning } from "./tuning.js";

const { maxStatuses, maxBytes, minStatuses } = nodeTuning.statusReports;

/** `unreported` holds the remainder of a full report. The caller removes what the leader has acknowledged. */
export function takeStatuses(
  reports: Reports,
  partition: number,
  all: boolean,
  unreported: Set<FragmentId>,
  shards?: ReadonlyMap<FragmentId, ShardSlot>,
): Pick<Heartbeat, "statuses" | "all" | "more"> {
  const due = [...(all ? reports.statuses.keys() : reports.changed)]
    .filter((fragment) => partitionOfFragment(fragment) === partition)
    .flatMap((fragment) => reports.statuses.get(fragment) ?? []);
  const statuses = due.slice(0, maxStatuses).map((status) => {
    const tail = status.state === "serving" ? shards?.get(status.fragment)?.trend?.tail : undefined;
    return tail === undefined ? status : { ...status, tail };
  });
  while (statuses.length > minStatuses && pack(statuses).length > maxBytes) statuses.length >>= 1;
  for (const { fragment } of statuses) reports.markSent(fragment);
  if (all)
    for (const { fragment } of due.slice(statuses.length)) {
      reports.sendAgain(fragment);
      unreported.add(fragment);
    }
  for (const fragment of unreported) if (!reports.statuses.has(fragment)) unreported.delete(fragment);
  const hasMore = unreported.size > statuses.filter(({ fragment }) => unreported.has(fragment)).length;
  return hasMore ? { statuses, all, more: true } : { statuses, all };
}
