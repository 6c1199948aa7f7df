// What a supervisor keeps while its hosts are stopped for growth: the data folder, the log and the NATS servers.

import { join } from "node:path";
import { ok, type Result } from "../../src/base/kernel/fault.js";
import { openLog } from "../host/log.js";
import type { EngineAccess } from "../nats-server/access.js";
import type { Log } from "../platform/log.js";
import { type DataDir, openDataDir } from "./data-dir.js";
import { joinCluster } from "./growth/joining.js";
import { withStoredNodeCount } from "./node-count.js";
import { optionsIn, type StartOptions } from "./options.js";

export interface Site {
  /** The options in effect. */
  options: StartOptions;
  dataDir: DataDir;
  /** Undefined until the servers have started. */
  access: EngineAccess | undefined;
  /** Reports an event to the operator. */
  notice(text: string): void;
  readonly log: Log;
  close(): Promise<void>;
}

export async function openSite(given: StartOptions): Promise<Result<Site>> {
  const dataDir = given.join === undefined ? await openDataDir(given) : await joinCluster(given.join, given);
  if (!dataDir.ok) return dataDir;
  const { path, facts, release } = dataDir.value;
  const options = optionsIn(facts.layout, await withStoredNodeCount(path, given));
  if (!options.ok) return release().then(() => options);
  const file = given.logTo === "files" ? { file: join(path, "cluster.log") } : {};
  const site: Site = {
    options: options.value,
    dataDir: dataDir.value,
    access: undefined,
    notice: () => undefined,
    log: openLog({ level: given.logLevel, ...file }, { host: "cluster" }),
    async close() {
      await site.access?.stop();
      await release();
    },
  };
  return ok(site);
}
