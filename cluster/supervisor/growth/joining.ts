// Starts a machine of a cluster that has grown.
// - A join file of another cluster is rejected before anything is written.
// - A new machine starts no host, and so creates no stream, until the first machine has switched to the new servers.

import { existsSync } from "node:fs";
import { isIP } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { streams } from "../../../src/base/names/subjects.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { findServers } from "../../nats-server/census.js";
import { writePrivate } from "../../nats-server/credentials.js";
import { clusterNameOf, type Layout, localServersOf, serversOf } from "../../nats-server/layout.js";
import { isLocalAddress } from "../../nats-server/ports.js";
import { isPinned } from "../../nats-server/stream-transfer.js";
import { jsErrors } from "../../runtime/jetstream.js";
import { changeFacts, type DataDir, openDataDir } from "../data-dir.js";
import type { StartOptions } from "../options.js";
import type { ClusterWatcher } from "../servers.js";
import { type Accounts, messageOf, replicateAll, withAccounts } from "./accounts.js";
import { type JoinFile, joinFileIn, readJoinFile } from "./join-file.js";
import { certificateError } from "./preconditions.js";

const pollMs = 200;
const callMs = 1000;
const noticeAfterMs = 3000;
const replicateMs = 15_000;

/** Opens the data folder of a machine that was started with a join file. */
export async function joinCluster(path: string, options: StartOptions): Promise<Result<DataDir>> {
  const read = await readJoinFile(path);
  if (!read.ok) return read;
  const file = read.value;
  const { clusterId, logGroups, controlPartitions } = file;
  const layout: Layout = {
    id: file.layoutId,
    network: { ...file.network, self: options.machine ?? "", isOrigin: false },
  };
  const facts = { clusterId, logGroups, controlPartitions, layout, natsServers: localServersOf(layout) };
  const isNew = !existsSync(join(resolve(options.dataDir), "foreshard.json"));
  const problem = isNew ? ((await machineError(file, options)) ?? (await serversError(path, file))) : undefined;
  if (problem !== undefined) return fail("CONFIG", problem);
  const opened = await openDataDir(options, facts);
  if (!opened.ok) return opened;
  const held = opened.value;
  const mismatch = folderError(held, path, file, options);
  if (mismatch !== undefined) return held.release().then(() => fail("CONFIG", mismatch));
  try {
    await writePrivate(join(held.path, "credentials.json"), `${JSON.stringify(file.credentials, null, 2)}\n`);
    await writePrivate(joinFileIn(held.path), `${JSON.stringify(file, null, 2)}\n`);
    return ok(isNew || hasServed(held) ? held : await changeFacts(held, facts));
  } catch (error) {
    await held.release();
    return fail("DATA_DIR", `the data folder ${held.path} cannot be written: ${messageOf(error)}`);
  }
}

function hasServed({ path }: DataDir): boolean {
  return existsSync(join(path, "hosts.json"));
}

async function machineError({ network, hasTls, users }: JoinFile, options: StartOptions): Promise<string | undefined> {
  const own = network.machines.find(({ name }) => name === options.machine);
  if (hasTls ? options.tlsCa === undefined : options.tlsCert !== undefined)
    return `this cluster uses ${hasTls ? "TLS: add" : "no TLS: leave out"} --tls-cert, --tls-key and --tls-ca`;
  if (own === undefined) return undefined;
  if (isIP(own.address) !== 0 && !(await isLocalAddress(own.address)))
    return `${own.name} has the address ${own.address}, which this machine does not: check --machine`;
  const missing = users.filter((name) => !options.users.some(({ user }) => user === name));
  if (missing.length > 0)
    return `the first machine has the users ${missing.join(", ")} in its start options: give the same users in --config`;
  return certificateError(options, own.address);
}

/** Checks the servers that are already running. Their cluster's name derives from its id and its machines. */
async function serversError(path: string, { network, layoutId }: JoinFile): Promise<string | undefined> {
  const found = await findServers(serversOf(network), 0);
  if (found.every(({ cluster }) => cluster === clusterNameOf({ id: layoutId }))) return undefined;
  return `${path} belongs to another cluster than the servers at its addresses, or is out of date: copy join.json from the first machine's data folder`;
}

function folderError(held: DataDir, path: string, file: JoinFile, { machine }: StartOptions): string | undefined {
  const { clusterId, layout } = held.facts;
  if (clusterId !== file.clusterId)
    return `${path} belongs to another cluster than the data folder ${held.path}: use that cluster's join file, or name a new folder with --data-dir`;
  if (layout?.network?.isOrigin !== false)
    return `the cluster was started in ${held.path}: start it without --join and --machine, or name a new folder with --data-dir`;
  if (!hasServed(held)) return undefined;
  if (layout.network.self !== machine)
    return `${held.path} belongs to the machine ${layout.network.self}, not ${machine}`;
  return layout.id === file.layoutId ? undefined : `${path} is out of date: use ${joinFileIn(held.path)}`;
}

/** Waits, without a limit, until the hosts may use the streams. The first machine also completes its switch. */
export async function awaitStreams(
  dataDir: DataDir,
  access: EngineAccess,
  watcher: ClusterWatcher,
): Promise<Result<void>> {
  const { layout } = dataDir.facts;
  if (layout === undefined) return ok(undefined);
  const isOrigin = layout.network?.isOrigin ?? true;
  if (!isOrigin && localServersOf(layout) === 0)
    watcher.onNotice?.(
      `this machine runs no NATS server, because it is not one of ${layout.network?.machines.map(({ name }) => name).join(", ")}`,
    );
  async function obstacle(accounts: Accounts): Promise<string> {
    const info = await accounts.core.nats
      .request(`$JS.API.STREAM.INFO.${streams.lease}`, "", { timeout: callMs })
      .catch(() => undefined);
    const lease = fieldsOf(info?.json());
    const isMissing = fieldsOf(lease.error).err_code === jsErrors.streamNotFound;
    if (lease.config === undefined && !isMissing) return "a majority of the NATS servers must be running and connected";
    if (!isOrigin)
      return hasServed(dataDir) || !(isMissing || isPinned(lease))
        ? ""
        : "the first machine has not switched to the new servers yet";
    if (!isPinned(lease)) return "";
    // If a server has just failed, the cluster serves on single copies, and `Growth` replicates them later.
    return replicateAll(accounts).then(
      () => "",
      (error: unknown) => (performance.now() < begunMs + replicateMs ? messageOf(error) : ""),
    );
  }
  const begunMs = performance.now();
  let reported = "";
  for (; watcher.isCancelled?.() !== true; await sleep(pollMs)) {
    const why = await withAccounts({ dataDir: dataDir.path, access }, obstacle).catch(messageOf);
    if (why === "") return ok(undefined);
    if (why === reported || performance.now() < begunMs + noticeAfterMs) continue;
    reported = why;
    watcher.onNotice?.(`waiting: ${why}`);
  }
  return fail("UNAVAILABLE", "startup was cancelled");
}
