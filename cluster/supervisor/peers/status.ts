// Answers the operation `machineStatus`: collects the report of every machine, and meanwhile listens for the heartbeats
// of nodes and the lease renewals of leaders.

import { openSubscriptions } from "../../monitoring/collector/subscriptions.js";
import type { MachineStatus } from "../../monitoring/health/machine-status.js";
import { until } from "../../nats-server/until.js";
import type { Connection } from "../../runtime/connection.js";
import { supervisorTuning } from "../tuning.js";
import { reportQuestion } from "./report.js";
import { type SurveyPorts, survey } from "./survey.js";

/** The rest of the caller's timeout is reserved for the reply. */
const usedShare = 0.8;

export async function machineStatus(
  ports: SurveyPorts & { readonly connection: Connection },
  grantedMs: number,
): Promise<MachineStatus> {
  const limitMs = Math.min(supervisorTuning.statusLimitMs, grantedMs * usedShare);
  const startedMs = performance.now();
  const elapsedMs = (): number => performance.now() - startedMs;
  const [heartbeats, leases] = [new Map<string, number>(), new Map<string, number>()];
  const note = (heard: Map<string, number>, sender: string): unknown =>
    heard.has(sender) || heard.set(sender, elapsedMs());
  const ignore = (): void => undefined;
  const subscriptions = openSubscriptions(ports.connection, {
    heartbeat: ({ node }) => note(heartbeats, node),
    lease: (partition) => note(leases, String(partition)),
    sample: ignore,
    news: ignore,
    move: ignore,
  });
  try {
    const { machines, members, silent } = await survey(ports, reportQuestion, limitMs);
    const nodes = (members?.nodes ?? []).flatMap(({ id, state }) => (state === "up" ? id : []));
    const partitions = (members?.partitions ?? []).map(({ partition }) => String(partition));
    await until(
      () => nodes.every((node) => heartbeats.has(node)) && partitions.every((partition) => leases.has(partition)),
      limitMs - elapsedMs(),
    );
    const waits = (senders: readonly string[], heard: ReadonlyMap<string, number>): Record<string, number> =>
      Object.fromEntries(senders.map((sender) => [sender, Math.round(heard.get(sender) ?? elapsedMs()) / 1000]));
    return {
      machines: machines.map(({ heardAtMs, ...report }) => ({
        ...report,
        nowMs: Math.round(report.nowMs + performance.now() - heardAtMs),
      })),
      silent: members === undefined ? null : [...silent],
      heartbeats: waits(nodes, heartbeats),
      leases: waits(partitions, leases),
    };
  } finally {
    subscriptions.close();
  }
}
