// Assembles the operations that involve the supervisors of all machines.

import type { MachineStatus } from "../../monitoring/health/machine-status.js";
import type { EngineAccess } from "../../nats-server/access.js";
import type { Connection } from "../../runtime/connection.js";
import { openPeers } from "../peers/peers.js";
import { type ReportPorts, serveReports, serverNames } from "../peers/report.js";
import { machineStatus } from "../peers/status.js";
import type { SurveyPorts } from "../peers/survey.js";
import type { Supervisor } from "../processes/supervisor.js";
import { type RollingPorts, RollingRestart } from "../restart/coordinator.js";

interface Ports extends Omit<ReportPorts, "peers">, Pick<RollingPorts, "inbox" | "log" | "notice"> {
  readonly access: EngineAccess;
  readonly connection: Connection;
  readonly supervisor: Supervisor;
}

export interface Machines extends SurveyPorts {
  readonly restart: RollingRestart;
  /** `grantedMs` is the caller's timeout. */
  status(grantedMs: number): Promise<MachineStatus>;
  close(): void;
}

export function openMachines(ports: Ports): Machines {
  const { access, connection, inbox, supervisor } = ports;
  const peers = openPeers(connection);
  serveReports({ ...ports, peers });
  const restart = new RollingRestart({
    ...ports,
    peers,
    nowMs: () => performance.now(),
    run: ({ kind, name }) =>
      kind === "host" ? supervisor.restart(name) : access.restartServer(serverNames(access).indexOf(name)),
  });
  return {
    peers,
    inbox,
    restart,
    status: (grantedMs) => machineStatus({ peers, inbox, connection }, grantedMs),
    close() {
      restart.close();
      peers.close();
    },
  };
}
