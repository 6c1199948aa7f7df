// Finds the JetStream servers of an external NATS cluster and their versions, including servers that hold no stream.

import type { KnownServer } from "../../src/control/nats/balancer.js";
import type { Connection } from "../runtime/connection.js";
import { findServers } from "./census.js";
import { movesStreamsSafely } from "./server-version.js";

/** Servers log each probe if they require TLS, so probes are rare unless the advertised addresses change. */
const refreshMs = 300_000;

export class KnownServers {
  /** The result of the latest search. */
  servers: readonly KnownServer[] = [];
  private key = "";
  private foundAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly connection: Connection,
    private readonly addresses: readonly string[],
  ) {}

  /** `holders` describes the servers that hold streams; any change of it causes a new search. */
  async find(cluster: string, holders: readonly string[]): Promise<readonly KnownServer[]> {
    const key = [cluster, ...holders, ...[...(this.connection.nats.info?.connect_urls ?? [])].sort()].join(" ");
    if (key === this.key && performance.now() - this.foundAtMs < refreshMs) return this.servers;
    // Expecting one more server repeats the probes, which finds servers behind a load balancer.
    const found = await findServers(this.addresses, holders.length + 1);
    this.servers = found
      .filter((server) => server.jetstream === true && server.cluster === cluster)
      .map(({ server_name: name = "", version = "" }) => ({ name, version, movesSafely: movesStreamsSafely(version) }));
    this.key = key;
    this.foundAtMs = performance.now();
    return this.servers;
  }

  /** Makes the next `find` search again. */
  forget(): void {
    this.key = "";
  }
}
