// What each machine reports about itself, and the reply to the operation `machineStatus`, which combines the reports.

import * as z from "zod";
import { machineOf } from "../../../src/base/names/machines.js";
import { natsStatusSchema } from "../../nats-server/status.js";

const host = z.object({ id: z.string(), role: z.string(), incarnation: z.string() });

export const inventorySchema = z.object({
  /** Identifies one run of the machine's supervisor. */
  id: z.string(),
  /** Empty without `--machine`. */
  name: z.string(),
  hosts: z.array(host),
  /** The NATS servers that the supervisor manages. */
  servers: z.array(z.string()),
});
export type Inventory = z.output<typeof inventorySchema>;

export const machineReportSchema = inventorySchema.extend({
  version: z.string(),
  hosts: z.array(
    host.extend({
      state: z.enum(["up", "starting", "unresponsive", "down"]),
      loopDelayMs: z.number().optional(),
    }),
  ),
  /** `freeBytes` is null if the disk cannot be read. */
  disks: z.array(z.object({ usedBy: z.string(), freeBytes: z.number().nullable() })),
  natsSource: natsStatusSchema.shape.source,
  /** The NATS servers that the machine knows of, by name. */
  natsVersions: z.record(z.string(), z.string()),
  /** The machine's clock when it replied. */
  nowMs: z.number(),
});
export type MachineReport = z.output<typeof machineReportSchema>;

/** Seconds until the next message, by sender. For a sender that stayed silent, it is the time spent listening. */
const waits = z.record(z.string(), z.number());

export const machineStatusSchema = z.object({
  /** `nowMs` is advanced to the time of this reply. */
  machines: z.array(machineReportSchema),
  /** The machines whose supervisor did not answer. Null if the nodes could not be listed. */
  silent: z.array(z.string()).nullable(),
  heartbeats: waits,
  leases: waits,
});
export type MachineStatus = z.output<typeof machineStatusSchema>;

/** The machines of `hostIds` from which there is no inventory. */
export function missingMachines(hostIds: readonly string[], machines: readonly Inventory[]): string[] {
  // A cluster's first machine keeps hosts without a prefix after it gets a name.
  const answered = new Set(machines.flatMap(({ name, hosts }) => [name, ...hosts.map(({ id }) => machineOf(id))]));
  return [...new Set(hostIds.map(machineOf))].filter((name) => !answered.has(name)).sort();
}

export function machineText(name: string): string {
  return name === "" ? "the first machine" : name;
}
