// Benchmark adapters for plain NATS: a JetStream key-value bucket, and a request-reply echo.

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect, StringCodec } from "nats";
import { findBinary } from "../../../../cluster/nats-server/binary.js";
import { until } from "../../../../cluster/nats-server/until.js";
import type { Cleanup } from "../../live/cleanup.js";
import { type Caller, type Peer, type PeerAddress, pointwise, type RunningPeer, textCaller } from "./peer.js";
import { startServers } from "./server.js";

const text = StringCodec();
const bucket = "rows";
const echoSubject = "echo";
/** Generous, so that slow replies do not count as lost. JetStream itself rejects requests that wait too long. */
const timeoutMs = 20_000;
const clusterReadyMs = 30_000;

async function missing(): Promise<string | undefined> {
  const found = await findBinary(undefined);
  return found.ok ? undefined : found.fault.message;
}

interface NatsOptions {
  readonly sync: "always" | "interval";
  readonly kind: "jetstream" | "echo";
  /** Number of servers and of bucket replicas. */
  readonly copies?: 3;
}

async function startNats(cleanup: Cleanup, { sync, kind, copies }: NatsOptions): Promise<RunningPeer> {
  const found = await findBinary(undefined);
  if (!found.ok) throw new Error(found.fault.message);
  const interval = sync === "always" ? "always" : '"2m"';
  const running = await startServers(
    cleanup,
    found.value.path,
    copies ?? 1,
    async ({ folder, port, innerPort }, all) => {
      const config = join(folder, "nats.conf");
      const routes = all.map((other) => `"nats://127.0.0.1:${other.innerPort}"`).join(", ");
      const lines = [
        `listen: "127.0.0.1:${port}"`,
        `jetstream: { store_dir: ${JSON.stringify(folder)}, sync_interval: ${interval} }`,
        `server_name: "peer-${port}"`,
        ...(all.length === 1
          ? []
          : [`cluster: { name: "peers", listen: "127.0.0.1:${innerPort}", routes: [${routes}] }`]),
      ];
      await writeFile(config, lines.join("\n"));
      return ["-c", config];
    },
    ({ port }) => ({ kind, url: `nats://127.0.0.1:${port}` }),
  );
  const { address } = running;
  if (address.kind === "jetstream") await makeBucket(address.url, copies ?? 1);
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

export function jetstreamPeer(name: string, sync: "always" | "interval", copies?: 3): Peer {
  const size = copies === undefined ? "one server, one copy" : "three servers, three copies";
  return {
    name,
    says: `JetStream key-value bucket, ${size}, sync ${sync}`,
    offers: pointwise,
    missing,
    start: (cleanup) => startNats(cleanup, { sync, kind: "jetstream", ...(copies === undefined ? {} : { copies }) }),
  };
}

export function echoPeer(name: string): Peer {
  return {
    name,
    says: "bare NATS: a request and a reply of the same sizes, nothing stored",
    offers: ["get", "put"],
    missing,
    start: (cleanup) => startNats(cleanup, { sync: "interval", kind: "echo" }),
  };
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

/** The echo client. Like a real store, the responder is in another process. */
export async function echoCaller({ url }: Extract<PeerAddress, { kind: "echo" }>): Promise<Caller> {
  const nats = await connect({ servers: url });
  return textCaller({
    get: async (key) =>
      text.decode((await nats.request(`${echoSubject}.get`, text.encode(key), { timeout: timeoutMs })).data),
    put: (_key, value) => nats.request(`${echoSubject}.put`, text.encode(value), { timeout: timeoutMs }),
    close: () => nats.close(),
  });
}

/** The echo responder, which returns a value for a get and a few bytes for a put. */
export async function answerEchoes(cleanup: Cleanup, url: string, valueBytes: number): Promise<void> {
  const nats = await connect({ servers: url });
  cleanup.later(() => nats.close());
  const value = text.encode("x".repeat(valueBytes));
  const short = text.encode("ok");
  nats.subscribe(`${echoSubject}.get`, { callback: (_error, msg) => void msg.respond(value) });
  nats.subscribe(`${echoSubject}.put`, { callback: (_error, msg) => void msg.respond(short) });
  await nats.flush();
}
