// Benchmark adapter for the system's `redis-server` with an append-only file, using `ioredis` with auto-pipelining.
// Scans use a sorted set of keys, as YCSB's Redis binding does.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { type Caller, everything, type Peer, type PeerAddress, textCaller } from "./peer.js";
import { startServers } from "./server.js";

const run = promisify(execFile);
const index = "keys";
/** Maximum writes per pipeline, and maximum connections that wait for replicas. */
const together = 32;
const writers = 4;
const waitMs = 15_000;

export function redisPeer(name: string, sync: "everysec" | "always", replicas = 0): Peer {
  const says =
    replicas === 0
      ? `Redis, one server, appendfsync ${sync}; ioredis with auto-pipelining`
      : `Redis with ${replicas} replicas, appendfsync ${sync}; up to ${together} writes in a pipeline, then WAIT ${replicas}`;
  return {
    name,
    says,
    offers: replicas === 0 ? everything : ["get", "put", "insert", "readModifyWrite"],
    missing: () =>
      run("redis-server", ["--version"]).then(
        () => undefined,
        () => "redis-server is not on the PATH; install the package redis-server",
      ),
    start: (cleanup) =>
      startServers(
        cleanup,
        "redis-server",
        1 + replicas,
        ({ folder, port }, [first]) => [
          ...["--port", String(port), "--bind", "127.0.0.1", "--dir", folder, "--save", ""],
          ...["--appendonly", "yes", "--appendfsync", sync],
          ...(first === undefined || first.port === port ? [] : ["--replicaof", "127.0.0.1", String(first.port)]),
        ],
        ({ port }) => ({ kind: "redis", port, ...(replicas === 0 ? {} : { replicas }) }),
      ),
  };
}

export async function redisCaller(address: Extract<PeerAddress, { kind: "redis" }>): Promise<Caller> {
  const { port, replicas } = address;
  const redis = new Redis({ port, host: "127.0.0.1", enableAutoPipelining: true, lazyConnect: true });
  await redis.connect();
  const writer = replicas === undefined ? undefined : new ReplicatedWriter(port, replicas);
  return textCaller({
    get: async (key) => (await redis.get(key)) ?? undefined,
    put: (key, value) => writer?.set(key, value) ?? redis.set(key, value),
    insert: (key, value) => writer?.set(key, value) ?? Promise.all([redis.set(key, value), redis.zadd(index, 0, key)]),
    async scan(key, rows) {
      const keys = await redis.zrange(index, `[${key}`, "+", "BYLEX", "LIMIT", 0, rows);
      return keys.length === 0 ? 0 : (await redis.mget(keys)).length;
    },
    async rows(keys) {
      const pipeline = redis.pipeline();
      for (const key of keys) pipeline.get(key);
      const found = (await pipeline.exec()) ?? [];
      return found.filter(([error, value]) => error === null && value !== null).length;
    },
    async close() {
      await writer?.close();
      await redis.quit();
    },
  });
}

interface Waiting {
  readonly key: string;
  readonly value: string;
  readonly settle: (why?: Error) => void;
}

/**
 * Acknowledges writes once all replicas have them. WAIT blocks its connection, so a pool is used, and writes are
 * batched while all connections are busy.
 */
class ReplicatedWriter {
  private readonly idle: Redis[];
  private readonly waiting: Waiting[] = [];

  constructor(
    port: number,
    private readonly replicas: number,
  ) {
    this.idle = Array.from({ length: writers }, () => new Redis({ port, host: "127.0.0.1" }));
  }

  set(key: string, value: string): Promise<void> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ key, value, settle: (why) => (why === undefined ? resolve() : reject(why)) });
      // Batch the writes of the same event loop turn.
      if (this.waiting.length === 1) setImmediate(() => this.write());
    });
  }

  async close(): Promise<void> {
    await Promise.all(this.idle.map((redis) => redis.quit()));
  }

  private write(): void {
    while (this.waiting.length > 0) {
      const redis = this.idle.pop();
      if (redis === undefined) return;
      const batch = this.waiting.splice(0, together);
      void this.send(redis, batch).then((why) => {
        for (const { settle } of batch) settle(why);
        this.idle.push(redis);
        this.write();
      });
    }
  }

  private async send(redis: Redis, batch: readonly Waiting[]): Promise<Error | undefined> {
    const pipeline = redis.pipeline();
    for (const { key, value } of batch) pipeline.set(key, value);
    const answers = (await pipeline.wait(this.replicas, waitMs).exec()) ?? [];
    const failed = answers.find(([error]) => error !== null)?.[0];
    const heard = Number(answers.at(-1)?.[1] ?? 0);
    return failed ?? (heard < this.replicas ? new Error(`only ${heard} replicas acknowledged the writes`) : undefined);
  }
}
