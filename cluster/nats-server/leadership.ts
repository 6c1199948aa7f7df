// Transfers a server's stream leaderships before a planned stop; a step-down is much shorter than an election.
// This is best effort: remaining streams elect a leader after the stop, and failures do not abort the restart.

import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "nats";
import { tlsOptionsOf } from "../runtime/nats-address.js";
import { connectNats } from "../runtime/nats-client.js";
import type { ServerSpec } from "./config.js";
import type { Credentials } from "./credentials.js";
import { fetchMetaLeader } from "./monitor.js";
import { until } from "./until.js";

const limitMs = 8_000;

export async function transferLeadership(
  spec: ServerSpec,
  servers: readonly string[],
  credentials: Credentials,
): Promise<void> {
  await Promise.race([handOver(spec, servers, credentials).catch(() => undefined), sleep(limitMs, 0, { ref: false })]);
}

async function handOver(
  { name, monitorPort, tls }: ServerSpec,
  servers: readonly string[],
  credentials: Credentials,
): Promise<void> {
  const { user, pass, inboxPrefix } = credentials.core;
  const common = { servers: [...servers], name: "foreshard-engine", ...tlsOptionsOf(tls, servers) };
  await using(await connectNats({ ...common, user, pass, inboxPrefix }), (connection) =>
    stepDownStreams(connection, name),
  );
  if ((await fetchMetaLeader(monitorPort)) !== name) return;
  const { sys } = credentials;
  await using(await connectNats({ ...common, user: sys.user, pass: sys.pass }), (system) =>
    system.request("$JS.API.META.LEADER.STEPDOWN", "", { timeout: 2_000 }),
  );
}

async function using(
  connection: NatsConnection,
  work: (connection: NatsConnection) => Promise<unknown>,
): Promise<void> {
  try {
    await work(connection);
  } finally {
    await connection.close();
  }
}

async function stepDownStreams(connection: NatsConnection, server: string): Promise<void> {
  const manager = await connection.jetstreamManager();
  const ledHere = async (): Promise<string[]> => {
    const led: string[] = [];
    // The server returns 256 streams per page.
    for await (const info of manager.streams.list())
      if (info.cluster?.leader === server && info.config.num_replicas > 1) led.push(info.config.name);
    return led;
  };
  const stepDown = (stream: string) =>
    connection.request(`$JS.API.STREAM.LEADER.STEPDOWN.${stream}`, "", { timeout: 2_000 }).catch(() => undefined);
  await Promise.all((await ledHere()).map(stepDown));
  await until(async () => (await ledHere()).length === 0, 2_000, 50);
}
