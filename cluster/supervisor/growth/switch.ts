// Moves a cluster to the NATS servers of its next layout. They form beside the present ones, on ports that no client
// knows. Then the hosts are stopped, the streams are copied, and the first server takes over the clients' port.
// - One write to `foreshard.json` decides which servers hold the cluster. Until then the present ones keep their data, and
//   before it the copies are verified and synced, so a crash at any point loses nothing.
// - Clients reach the first server only after it has restarted with the configured durability.

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { accessToEngine, type EngineAccess } from "../../nats-server/access.js";
import { findServers } from "../../nats-server/census.js";
import { loopback } from "../../nats-server/config.js";
import { serverFolder } from "../../nats-server/disks.js";
import { clusterNameOf, type Layout, localServersOf, removeStores, serversOf } from "../../nats-server/layout.js";
import type { Engine } from "../../nats-server/nats-server.js";
import { copyStreams, discardCopies, inheritReplicas, probeRoom } from "../../nats-server/stream-transfer.js";
import { syncFolder, syncTree } from "../../platform/durable-file.js";
import { changeFacts } from "../data-dir.js";
import { optionsIn } from "../options.js";
import { startManagedServers } from "../servers.js";
import type { Site } from "../site.js";
import { type Accounts, messageOf, unwrap, withAccounts } from "./accounts.js";
import { clusterError } from "./preconditions.js";
import { streamBytes, survey } from "./survey.js";

const pollMs = 500;

export class Switch {
  private engine: Engine | undefined;

  constructor(
    private readonly site: Site,
    private readonly present: EngineAccess,
    private readonly layout: Layout,
    private readonly signal: AbortSignal,
  ) {}

  /** Starts the new servers, and waits without a limit until they can take the streams. */
  async prepare(onWait: (why: string) => void, onFailed: (why: string) => void): Promise<void> {
    const { options, dataDir, log } = this.site;
    const { layout } = this;
    await removeStores(dataDir.path, layout.id);
    const next = { ...dataDir, facts: { ...dataDir.facts, layout, natsServers: localServersOf(layout) } };
    const watcher = { onFailed, onNotice: (text: string) => this.site.notice(text) };
    this.engine = unwrap(await startManagedServers({ ...options, port: 0 }, next, log, watcher, { isReceiving: true }));
    for (;;) {
      const why = await this.obstacle().catch(messageOf);
      this.signal.throwIfAborted();
      if (why === undefined) return;
      onWait(why);
      await sleep(pollMs, undefined, { signal: this.signal });
    }
  }

  private async obstacle(): Promise<string | undefined> {
    const absent = await this.absentMachines();
    if (absent.length > 0) return `${absent.join(" and ")} must join`;
    return this.withBoth(async (from, to) => {
      const found = await survey(from);
      await discardCopies(to.core);
      await discardCopies(to.changes);
      await probeRoom(to.core, streamBytes(found, "reserved")).catch((error: unknown) => {
        throw new Error(`the new NATS servers cannot take the streams: ${messageOf(error)}`);
      });
      await inheritReplicas(from.changes);
      return clusterError(found);
    });
  }

  private async absentMachines(): Promise<readonly string[]> {
    const { network } = this.layout;
    if (network === undefined) return [];
    const found = await findServers(serversOf(network).slice(1), 0);
    const present = found.filter(({ cluster }) => cluster === clusterNameOf(this.layout)).map((one) => one.server_name);
    return network.machines.map(({ name }) => name).filter((name) => name !== network.self && !present.includes(name));
  }

  /** Call once the hosts have stopped. If it throws, the present servers are unchanged. */
  async copy(): Promise<void> {
    await this.withBoth(async (from, to) => {
      await copyStreams(from.core, to.core, false);
      await copyStreams(from.changes, to.changes, true);
    });
    // The receiver has not synced what it restored.
    await this.engine?.suspendReceiver();
    const { path } = this.site.dataDir;
    await syncTree(join(serverFolder(path, 0), this.layout.id));
    await syncFolder(serverFolder(path, 0));
  }

  /** If this throws, the supervisor must exit, because only the data folder knows which servers hold the cluster. */
  async commit(): Promise<void> {
    const { site, layout, engine, present } = this;
    const port = present.servers()[0]?.port;
    if (engine === undefined || port === undefined) throw new Error("the servers are not running");
    // From here on, `discard` must not delete the copies.
    this.engine = undefined;
    site.access = accessToEngine(engine);
    try {
      site.dataDir = await changeFacts(site.dataDir, {
        layout,
        nextLayout: undefined,
        natsServers: localServersOf(layout),
      });
    } finally {
      await present.stop();
    }
    site.options = unwrap(optionsIn(layout, site.options));
    unwrap(await engine.serveOn(port));
    site.access = accessToEngine(engine);
  }

  /** Stops and deletes the new servers, unless they have taken over. */
  async discard(): Promise<void> {
    if (this.engine === undefined) return;
    await this.engine.stop();
    await removeStores(this.site.dataDir.path, this.layout.id);
  }

  private withBoth<T>(work: (from: Accounts, to: Accounts) => Promise<T>): Promise<T> {
    const source = { dataDir: this.site.dataDir.path, access: this.present, signal: this.signal };
    const servers = [`${loopback}:${this.engine?.servers()[0]?.port}`];
    return withAccounts(source, (from) => withAccounts({ ...source, servers }, (to) => work(from, to)));
  }
}
