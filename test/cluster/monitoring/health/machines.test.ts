import assert from "node:assert/strict";
import type { Check } from "../../../../cluster/monitoring/health/checks.js";
import {
  type MachineReport,
  type MachineStatus,
  missingMachines,
} from "../../../../cluster/monitoring/health/machine-status.js";
import { machineChecks, measurementsOf } from "../../../../cluster/monitoring/health/machines.js";
import { measuredChecks } from "../../../../cluster/monitoring/health/measurements.js";
import { natsChecks } from "../../../../cluster/monitoring/health/nats-checks.js";

const nowMs = 1_000_000_000;
const hostOf = (id: string) => ({ id, role: "node", incarnation: "i", state: "up", loopDelayMs: 3 }) as const;
const report = (name: string): MachineReport => ({
  id: name,
  name,
  version: "0.4.0",
  hosts: [hostOf(`${name}-n1`)],
  servers: [],
  disks: [{ usedBy: `${name}-n1`, freeBytes: 9e9 }],
  natsSource: "installed",
  natsVersions: { [name]: "2.15.1" },
  nowMs,
});
const server = { name: "east", isUp: true, leaders: 1, copies: 1, storedBytes: 0, messagesPerS: 0, bytesPerS: 0 };

/** The checks that do not simply pass, if the second machine differs in `west`. */
function findings(west: Partial<MachineReport>, more: Partial<MachineStatus> = {}, routers: string[] = []): string[] {
  const machines = [report("east"), { ...report("west"), ...west }];
  const status = { machines, silent: [], heartbeats: { "east-n1": 0.1 }, leases: { 0: 0.1 }, ...more };
  return remarks([
    ...machineChecks(status, nowMs, routers),
    ...measuredChecks(measurementsOf(status)),
    ...natsChecks(
      "2.15.1",
      { source: "installed", load: { servers: [server], balancing: "", isBlocked: false } },
      machines,
    ),
  ]);
}

function remarks(checks: readonly Check[]): string[] {
  return checks.flatMap(({ name, state, found, remedy }) =>
    state === "well" && remedy === "" ? [] : `${name} ${state}: ${found}`,
  );
}

describe("the checks of machines", () => {
  it("find a problem of any machine", () => {
    assert.deepEqual(findings({}), []);
    const { loopDelayMs: _, ...unmeasured } = hostOf("west-n1");
    const cases: readonly (readonly [string[], RegExp])[] = [
      [findings({ disks: [{ usedBy: "nats-west", freeBytes: 1e9 }] }), /^disks wrong: nats-west: 0.9 GiB/],
      [findings({ disks: [{ usedBy: "west-n1", freeBytes: null }] }), /^machines wrong: the folder of west-n1/],
      [findings({ hosts: [{ ...unmeasured, loopDelayMs: 900 }] }), /^event loops warning: west-n1: 0.90 s/],
      [findings({ hosts: [{ ...unmeasured, state: "unresponsive" }] }), /^processes warning: west-n1 is unresponsive/],
      [findings({ hosts: [{ ...unmeasured, state: "starting" }] }), /^processes unknown/],
      [findings({ nowMs: nowMs - 60_000 }), /^clock warning: .* west.* 60 s behind/],
      [findings({ natsVersions: { west: "2.14.1" } }), /^nats-server well: 2.14.1 is outdated/],
      [findings({}, { silent: ["north"] }), /^machines warning: .* from north,/],
      [findings({}, {}, ["east-r1", "edge-r2"]), /^machines warning: .* from edge,/],
      [findings({}, { silent: null }), /^machines unknown/],
    ];
    for (const [[found = "", ...others], expected] of cases) {
      assert.match(found, expected);
      assert.deepEqual(others, []);
    }
  });

  it("are unknown if no supervisor answers", () => {
    const checks = [...machineChecks(undefined, nowMs, []), ...natsChecks("2.15.1", undefined, [])];
    assert.deepEqual(
      remarks(checks).map((line) => line.split(":")[0]),
      ["machines unknown", "clock unknown", "nats servers unknown"],
    );
  });

  it("know a machine by the names of its hosts", () => {
    const first = { ...report("east"), hosts: [hostOf("n1")] };
    const hosts = ["n1", "n4", "east-n2", "data-1-n1", "data-10-n1", "data-10-c1"];
    assert.deepEqual(missingMachines(hosts, [first, report("data-1")]), ["data-10"]);
  });
});
