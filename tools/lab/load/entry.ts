// Entry point of a load generator process. It serves its parent's calls until the channel closes.

import { Generator, type GeneratorOptions, type Step } from "./generator.js";
import type { Caller, PeerAddress } from "./peers/peer.js";
import type { Workload } from "./workloads.js";

export interface ClientOptions extends GeneratorOptions {
  /** Independent clients in each process, which cannot batch each other's requests. Default: 1. */
  readonly connections?: number;
}

/** Loads only the driver that is needed. */
async function open(address: PeerAddress, deadlineMs: number | undefined): Promise<Caller> {
  switch (address.kind) {
    case "library":
      return (await import("./peers/library.js")).libraryCaller(address, deadlineMs);
    case "router":
      return (await import("./peers/router.js")).routerCaller(address, deadlineMs);
    case "postgres":
      return (await import("./peers/postgres-standbys.js")).postgresCaller(address);
    case "mongodb":
      return (await import("./peers/mongodb.js")).mongoCaller(address);
    case "etcd":
      return (await import("./peers/etcd.js")).etcdCaller(address);
    case "jetstream":
      return (await import("./peers/nats.js")).jetstreamCaller(address);
  }
}

let generator: Generator;

const service = {
  async connect(address: PeerAddress, options: ClientOptions): Promise<void> {
    const callers: Caller[] = [];
    while (callers.length < (options.connections ?? 1)) callers.push(await open(address, options.deadlineMs));
    generator = new Generator(callers, options);
  },
  load: (callers: number, firstRow: number) => generator.load(callers, firstRow),
  run: (workload: Workload, steps: readonly Step[]) => generator.run(workload, ...steps),
  stop: () => generator.stop(),
  succeeded: () => generator.succeeded(),
  readBack: () => generator.readBack(),
};
export type Service = typeof service;

process.on("message", async ({ id, method, args }: { id: number; method: keyof Service; args: unknown[] }) => {
  try {
    process.send?.({ id, result: await Reflect.apply(service[method], undefined, args) });
  } catch (error) {
    process.send?.({ id, error: String(error) });
  }
});
process.on("disconnect", () => process.exit(0));
