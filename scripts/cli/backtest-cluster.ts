// Reads the subject of `foreshard backtest --cluster` from a running cluster.

import { defaultStepMs } from "../../actors/backtest/nodes/model.js";
import { FaultError } from "../../cluster/client/index.js";
import { decodePolicy } from "../../src/base/config/policy.js";
import { fault } from "../../src/base/kernel/fault.js";
import { formatDuration } from "../../src/base/text/duration.js";
import { dayMs } from "../../src/base/text/time-zone.js";
import type { LoadHistory } from "../../src/prediction/load/load-history.js";
import { align } from "../../src/prediction/recorded/align.js";
import { clusterFlagsOf, daysOf, type Flags, gapsOf } from "./backtest-flags.js";
import type { Subject } from "./backtest-scaling.js";
import { calendarFor } from "./calendar-options.js";
import { policyChange } from "./policy-fields.js";
import { withClient } from "./session.js";

export async function clusterSubject(flags: Flags): Promise<Subject> {
  const [history, { storage }, [plan]] = await withClient(flags, ({ cluster }) =>
    Promise.all([cluster.loadHistory(), cluster.health(), cluster.plan()]),
  );
  const subject = await subjectOfHistory(history, flags);
  const own = decodePolicy({ scaling: plan?.policy.scaling, fullShare: plan?.policy.fullShare });
  const policy = own.ok && flags.set.length > 0 ? decodePolicy(policyChange(flags.set), own.value) : own;
  if (!policy.ok) throw new FaultError(policy.fault);
  // Nodes that share a file system bring no space of their own.
  const disks = storage?.nodesNeeded === null ? [] : (storage?.disks ?? []);
  return {
    ...subject,
    scaling: policy.value.scaling,
    fullShare: policy.value.fullShare,
    bytes: storage?.dataBytes ?? subject.bytes,
    bytesPerDay: storage?.bytesPerDay,
    diskBytes: disks.length === 0 ? undefined : Math.min(...disks.map(({ bytes, nodes }) => bytes / nodes.length)),
  };
}

/** Each slot becomes one step, as it does in the cluster's own controller. */
export async function subjectOfHistory(
  history: LoadHistory | undefined,
  flags: Flags,
): Promise<Omit<Subject, "fullShare">> {
  if (history === undefined)
    throw impossible(
      "the cluster reports no load history: it needs release 0.4, a forecaster and an hour of load. To use an export instead, give --trace FILE",
    );
  const { slotMs, bytes } = history;
  const { nodes, capacityQps, replicas } = clusterFlagsOf(flags, history);
  if (!(capacityQps > 0 && nodes > 0))
    throw impossible("no node has reported its capacity; give --nodes and --capacity");
  const maxSlots = Math.ceil((daysOf(flags) * dayMs) / defaultStepMs);
  const values = Float64Array.from(history.loads.slice(-maxSlots), (load) => load ?? Number.NaN);
  const firstMs = history.startMs + (history.loads.length - values.length) * slotMs;
  const recorded = [
    { name: "total", samples: { values, timesMs: values.map((_, at) => firstMs + at * defaultStepMs) } },
  ];
  const aligned = align(recorded, { intervalMs: defaultStepMs, gaps: gapsOf(flags), maxSlots });
  const total = aligned.ok ? aligned.value.series[0] : undefined;
  if (!aligned.ok || total === undefined) throw impossible("the cluster has recorded no load yet; try again later");
  return {
    ...{ nodes, replicas, bytes, startMs: aligned.value.startMs, unknownShare: aligned.value.unknownShare },
    setting: `the cluster's load since ${new Date(aligned.value.startMs).toISOString()}; ${nodes} nodes of ${Math.round(capacityQps)} queries/s, ${replicas} replicas`,
    notes:
      slotMs === defaultStepMs
        ? []
        : [`because of --sample-interval, ${formatDuration(slotMs)} of the cluster's time count as five minutes`],
    load: total.values.map((load) => load / capacityQps),
    moveMs: (history.moveMs * defaultStepMs) / slotMs,
    calendar: await calendarFor(flags, recorded),
  };
}

function impossible(why: string): FaultError {
  return new FaultError(fault("NOT_POSSIBLE", why));
}
