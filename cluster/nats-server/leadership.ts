// Transfers JetStream leaderships; a step-down is much shorter than an election.
// Before a planned stop this is best effort: remaining streams elect a leader afterwards, and failures do not abort it.

import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "nats";
import { openConnection } from "../runtime/connection.js";
import { type NatsAddress, tlsOptionsOf } from "../runtime/nats-address.js";
import { connectNats } from "../runtime/nats-client.js";
import type { ServerSpec } from "./config.js";
import { type Credentials, monitorOf } from "./credentials.js";
import { fetchMetaLeader } from "./monitor.js";
import { systemApi } from "./roles.js";
import { until } from "./until.js";

const limitMs = 8_000;

export async function transferLeadership(
  spec: ServerSpec,
  servers: readonly string[],
  credentials: Credentials,
): Promise<void> {
  await Promise.race([handOver(spec, servers, credentials).catch(() => undefined), sleep(limitMs, 0, { ref: false })]);
}

/** Gives JetStream's metadata group another leader. The servers need a generated configuration. Throws on failure. */
export async function transferMetadataLeader(keeper: NatsAddress): Promise<void> {
  const address = { ...keeper, ...monitorOf(keeper.pass ?? "") };
  const opened = await openConnection({
    address,
    name: "foreshard-engine",
    waitOnFirstConnect: false,
    retryTimeoutsMs: 0,
  });
  if (!opened.ok) throw new Error(opened.fault.message);
  try {
    const reply = await opened.value.nats.request(systemApi.stepDown, "", { timeout: 1_000 });
    const { error } = reply.json<{ error?: { description: string } }>();
    if (error !== undefined) throw new Error(error.description);
  } finally {
    await opened.value.close();
  }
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
    system.request(systemApi.stepDown, "", { timeout: 2_000 }),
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
