// Benchmark adapter for a JetStream key-value bucket on three servers, which sync every write.

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect, StringCodec } from "nats";
import { findBinary } from "../../../../cluster/nats-server/binary.js";
import { until } from "../../../../cluster/nats-server/until.js";
import type { Cleanup } from "../../live/cleanup.js";
import { type Caller, type Peer, type PeerAddress, type RunningPeer, textCaller } from "./peer.js";
import { startServers } from "./server.js";

const text = StringCodec();
const bucket = "rows";
const copies = 3;
/** Generous, so that slow replies do not count as lost. JetStream itself rejects requests that wait too long. */
const timeoutMs = 20_000;
const clusterReadyMs = 30_000;

async function missing(): Promise<string | undefined> {
  const found = await findBinary(undefined);
  return found.ok ? undefined : found.fault.message;
}

async function startNats(cleanup: Cleanup): Promise<RunningPeer> {
  const found = await findBinary(undefined);
  if (!found.ok) throw new Error(found.fault.message);
  const running = await startServers(
    cleanup,
    found.value.path,
    copies,
    async ({ folder, port, innerPort }, all) => {
      const config = join(folder, "nats.conf");
      const routes = all.map((other) => `"nats://127.0.0.1:${other.innerPort}"`).join(", ");
      const lines = [
        `listen: "127.0.0.1:${port}"`,
        `jetstream: { store_dir: ${JSON.stringify(folder)}, sync_interval: always }`,
        `server_name: "peer-${port}"`,
        `cluster: { name: "peers", listen: "127.0.0.1:${innerPort}", routes: [${routes}] }`,
      ];
      await writeFile(config, lines.join("\n"));
      return ["-c", config];
    },
    ({ port }) => ({ kind: "jetstream" as const, url: `nats://127.0.0.1:${port}` }),
  );
  await makeBucket(running.address.url, copies);
  return running;
}

/** Retries until the servers have formed a cluster. */
async function makeBucket(url: string, replicas: number): Promise<void> {
  const nats = await connect({ servers: url });
  const isMade = await until(
    () =>
      nats
        .jetstream({ timeout: 2_000 })
        .views.kv(bucket, { history: 1, replicas, timeout: 2_000 })
        .then(
          () => true,
          () => false,
        ),
    clusterReadyMs,
    100,
  );
  await nats.close();
  if (!isMade) throw new Error(`could not create a bucket with ${replicas} replicas within ${clusterReadyMs / 1000} s`);
}

export function jetstreamPeer(name: string): Peer {
  const says = "JetStream key-value bucket, three servers, three copies, sync always";
  return { name, says, missing, start: startNats };
}

export async function jetstreamCaller({ url }: Extract<PeerAddress, { kind: "jetstream" }>): Promise<Caller> {
  const nats = await connect({ servers: url, noAsyncTraces: true });
  const kv = await nats.jetstream({ timeout: timeoutMs }).views.kv(bucket, { bindOnly: true, timeout: timeoutMs });
  return textCaller({
    async get(key) {
      const entry = await kv.get(key);
      return entry === null ? undefined : text.decode(entry.value);
    },
    put: (key, value) => kv.put(key, text.encode(value)),
    close: () => nats.close(),
  });
}
