// Configures the balancing of the NATS servers from the start options.

import type { EngineAccess } from "../nats-server/access.js";
import { type BalancingPorts, NatsBalancing } from "../nats-server/balancing.js";
import { transferMetadataLeader } from "../nats-server/leadership.js";
import type { StartOptions } from "./options.js";
import type { Supervisor } from "./processes/supervisor.js";

interface Ports extends Pick<BalancingPorts, "connection" | "log" | "notice"> {
  readonly options: StartOptions;
  readonly access: EngineAccess;
  readonly supervisor: Supervisor;
}

export function natsBalancingOf({ options, access, supervisor, ...ports }: Ports): NatsBalancing {
  const { keeper } = access.inner;
  const hasSystemUser = options.machine !== undefined && keeper.pass !== undefined;
  return new NatsBalancing({
    ...ports,
    transferMetadataLeader: hasSystemUser ? () => transferMetadataLeader(keeper) : undefined,
    addresses: access.source === "external" || options.machine !== undefined ? keeper.servers : undefined,
    mode: options.natsBalancing,
    sampleIntervalMs: options.sampleInterval,
    isLocal: (host) => supervisor.hosts().some(({ id }) => id === host),
  });
}
