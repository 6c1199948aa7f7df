// Attributes the work and the disk reads of shards to fragments and client groups.

import { type Effects, none } from "../../src/base/kernel/effect.js";
import { addAnyCopy, addDiskReads, addWork } from "../../src/prediction/load/counter.js";
import { isForAnyCopy, kindOf } from "../../src/prediction/load/kinds.js";
import { diskReadWork } from "../../src/prediction/load/work.js";
import type { LoadRequest } from "../shard/core/messages.js";
import type { WorkSink } from "../shard/services/index.js";
import { costOf } from "./disk-reads.js";
import type { NodeState } from "./state.js";

export function workSinkOf({ jobs, sampling }: NodeState): WorkSink {
  return {
    examined({ job: id, part, index }, work, rows) {
      const job = jobs.get(id);
      const cell = job?.cells[part]?.cell;
      const op = job?.parts[part]?.ops[index];
      if (op !== undefined) job?.recorders[part]?.examined(op, work, rows);
      if (cell === undefined || op === undefined) return;
      addWork(cell, kindOf(op), work);
      if (isForAnyCopy(op)) addAnyCopy(cell, 0, work);
    },
    ranIntoList({ job: id, part, index }) {
      const job = jobs.get(id);
      const op = job?.parts[part]?.ops[index];
      if (op !== undefined) job?.recorders[part]?.ranIntoList(op);
    },
    applied(fragment, work, isPrimary) {
      if (isPrimary) sampling?.counter.applied(fragment, work);
      else sampling?.followed(work);
    },
  };
}

/** Charges a load to the operation or replica that needs it, and queues it in that one's flow. */
export function onLoad(
  { jobs, shards, services, config, diskReads, power }: NodeState,
  load: LoadRequest,
  nowMs: number,
): Effects {
  const { fragment, slot, lane } = load;
  const shard = shards.get(fragment);
  if (shard === undefined) return none;
  const work = diskReadWork(costOf(load.reads));
  if (slot !== undefined) services.load.work?.examined(slot, work, 0);
  else if (lane === "replication") services.load.work?.applied(fragment, work, shard.assignment.primary === config.id);
  const job = slot && jobs.get(slot.job);
  const cell = slot && job?.cells[slot.part]?.cell;
  if (cell !== undefined) addDiskReads(cell, costOf(load.reads));
  // Background work would starve on a disk that requests exhaust, and only the split can relieve it.
  const isRelief = load.isRelief === true && power.power.pressure?.disk?.exhaustedBy === "reads";
  const { group, member } = (slot && job?.flows[slot.part]) ?? { group: "", member: shard.table.name };
  const deadlineAtMs = slot === undefined ? Number.POSITIVE_INFINITY : (job?.deadlineAtMs ?? nowMs);
  return diskReads.add(
    isRelief ? { ...load, lane: "replication" } : load,
    { group, member, shard: shard.actor, deadlineAtMs },
    nowMs,
  );
}
