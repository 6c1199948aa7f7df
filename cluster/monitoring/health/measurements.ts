// Health checks of measured values: free disk space, heartbeats, leases and event loops.

import { thresholds } from "../tuning.js";
import { type Check, check } from "./check-result.js";

/** Values by the name of a node, host, server or partition. */
type Values = Readonly<Record<string, number>>;

export interface Measurements {
  readonly freeBytes: Values;
  readonly heartbeatSeconds: Values;
  readonly leaseSeconds: Values;
  readonly loopDelaySeconds: Values;
  readonly hasForecaster: boolean;
}

export function measuredChecks(measured: Measurements | undefined): Check[] {
  return [
    disks(measured?.freeBytes),
    maximum(
      "heartbeats",
      measured?.heartbeatSeconds,
      thresholds.maxHeartbeatSeconds,
      "Late heartbeats make the node lose its lease; check its host.log",
    ),
    maximum(
      "leases",
      measured?.leaseSeconds,
      thresholds.maxLeaseSeconds,
      "The leader is not renewing its lease; check the control hosts",
    ),
    maximum(
      "event loops",
      measured?.loopDelaySeconds,
      thresholds.maxLoopDelaySeconds,
      "The process is stalling; check its CPU limit and the machine's load",
    ),
  ];
}

function disks(freeBytes: Values = {}): Check {
  const format = (bytes: number): string => `${(bytes / 1024 ** 3).toFixed(1)} GiB free`;
  const all = Object.entries(freeBytes);
  if (all.length === 0) return check("disks", "unknown", "no node has reported its free space");
  const short = all.filter(([, bytes]) => bytes < thresholds.minFreeBytes);
  if (short.length === 0) return check("disks", "well", `at least ${format(Math.min(...Object.values(freeBytes)))}`);
  const found = short.map(([name, bytes]) => `${name}: ${format(bytes)}`).join(", ");
  return check("disks", "wrong", found, "Free disk space: JetStream stops writing on a full disk");
}

function maximum(name: string, seconds: Values | undefined, limit: number, remedy: string): Check {
  const all = Object.entries(seconds ?? {});
  if (all.length === 0) return check(name, "unknown", "nothing was measured");
  const over = all.filter(([, value]) => value > limit);
  const highest = Math.max(...all.map(([, value]) => value));
  if (over.length === 0) return check(name, "well", `at most ${highest.toFixed(2)} s`);
  return check(name, "warning", over.map(([label, value]) => `${label}: ${value.toFixed(2)} s`).join(", "), remedy);
}
