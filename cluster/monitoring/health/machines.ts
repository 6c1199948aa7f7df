// Health checks of the machines, from the reports of their supervisors.

import { thresholds } from "../tuning.js";
import { type Check, check } from "./check-result.js";
import { type MachineReport, type MachineStatus, machineText, missingMachines } from "./machine-status.js";
import type { Measurements } from "./measurements.js";

/**
 * `status` is undefined if no supervisor answered. `receivedAtMs` is the local time of that reply, and `routers` are
 * the routers that service discovery found.
 */
export function machineChecks(
  status: MachineStatus | undefined,
  receivedAtMs: number,
  routers: readonly string[],
): Check[] {
  if (status === undefined) {
    const found = "no supervisor has answered; they may be down, or run a release before 0.4";
    return [check("machines", "unknown", found), check("clock", "unknown", "no machine has reported its time")];
  }
  return [answering(status, routers), processes(status.machines), clocks(status.machines, receivedAtMs)];
}

function answering({ machines, silent }: MachineStatus, routers: readonly string[]): Check {
  const missing = [...new Set([...(silent ?? []), ...missingMachines(routers, machines)])];
  if (missing.length > 0)
    return check(
      "machines",
      "warning",
      `no answer from ${missing.map(machineText).join(", ")}, whose disks, processes and clock were not checked`,
      "Check that foreshard-start runs there, in release 0.4 or newer; without it, crashed hosts are not restarted",
    );
  const unreadable = machines.flatMap(({ disks }) => disks.filter(({ freeBytes }) => freeBytes === null));
  if (unreadable.length > 0) {
    const found = `the folder of ${unreadable.map(({ usedBy }) => usedBy).join(", ")} cannot be read`;
    return check("machines", "wrong", found, "Check that the disk is mounted");
  }
  const names = machines.map(({ name }) => machineText(name)).join(", ");
  if (silent === null) return check("machines", "unknown", `${names} answered, but the others could not be listed`);
  return check("machines", "well", machines.length === 1 ? "one" : names);
}

function processes(machines: readonly MachineReport[]): Check {
  const hosts = machines.flatMap((machine) => machine.hosts);
  const listed = (...states: readonly string[]): string =>
    hosts.flatMap(({ id, state }) => (states.includes(state) ? `${id} is ${state}` : [])).join(", ");
  const [failed, starting] = [listed("down", "unresponsive"), listed("starting")];
  if (failed !== "")
    return check("processes", "warning", failed, "Check its host.log, and cluster.log on the same machine");
  return starting === ""
    ? check("processes", "well", `all ${hosts.length} respond`)
    : check("processes", "unknown", starting);
}

function clocks(machines: readonly MachineReport[], localMs: number): Check {
  const wrong = machines.flatMap(({ name, nowMs }) => {
    const skewMs = nowMs - localMs;
    if (Math.abs(skewMs) <= thresholds.maxSkewMs) return [];
    const by = `${Math.round(Math.abs(skewMs) / 1000)} s ${skewMs > 0 ? "ahead of" : "behind"}`;
    return `the clock of ${machineText(name)} is ${by} this computer's`;
  });
  if (wrong.length === 0) return check("clock", "well", "within two seconds of this computer's");
  return check("clock", "warning", wrong.join("; "), "Use NTP: load samples and profile schedules depend on the clock");
}

export function measurementsOf({ machines, heartbeats, leases }: MachineStatus): Measurements {
  const hosts = machines.flatMap((machine) => machine.hosts);
  const disks = machines.flatMap((machine) => machine.disks);
  return {
    freeBytes: Object.fromEntries(
      disks.flatMap(({ usedBy, freeBytes }) => (freeBytes === null ? [] : [[usedBy, freeBytes]])),
    ),
    heartbeatSeconds: heartbeats,
    leaseSeconds: leases,
    loopDelaySeconds: Object.fromEntries(
      hosts.flatMap(({ id, loopDelayMs }) => (loopDelayMs === undefined ? [] : [[id, loopDelayMs / 1000]])),
    ),
    hasForecaster: hosts.some(({ role, state }) => role === "forecaster" && (state === "up" || state === "starting")),
  };
}
