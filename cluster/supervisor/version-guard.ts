// Keeps releases that are older than the cluster version from starting. Once it is decided to raise that version, the
// supervisor records this in its data folder and then in the lease stream. Leaders convert their ledgers only after the
// second step, which also fences older control hosts that are still running.
// Below `minClusterVersion` this release serves nothing, so it does not start beside one that does.

import * as z from "zod";
import {
  awaitsRaise,
  baseClusterVersion,
  minClusterVersion,
  notRaisedMessage,
  protocolVersion,
  releaseOf,
  tooOldMessage,
} from "../../src/base/config/versions.js";
import type { ReadOutcome } from "../../src/base/kernel/effect.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { streams } from "../../src/base/names/subjects.js";
import { decodeVersionRecord, versionLog } from "../../src/control/ledger/version-record.js";
import { partitionsWithNotice } from "../../src/data/legacy/processes.js";
import { until } from "../nats-server/until.js";
import type { Log } from "../platform/log.js";
import { askCluster } from "../runtime/ask-cluster.js";
import { openConnection } from "../runtime/connection.js";
import { type Inbox, openInbox } from "../runtime/inbox.js";
import { callApiLater } from "../runtime/jetstream.js";
import { leaseFence } from "../runtime/lease-fence.js";
import { createLogStreams } from "../runtime/log.js";
import type { NatsAddress } from "../runtime/nats-address.js";
import { upgradeStreams } from "../runtime/stream-upgrade.js";
import { streamInfo } from "../runtime/streams.js";
import { requiredVersionKey, requiredVersionOf, surveyVersions } from "../runtime/versions.js";
import { clusterVersionOf, type DataDir, raiseFormat } from "./data-dir.js";
import type { ClusterWatcher } from "./servers.js";
import { supervisorTuning } from "./tuning.js";

export interface VersionGuard {
  /** The cluster version as far as this supervisor has enforced it. */
  version(): number;
  /** Starts watching the cluster version. Call before the hosts start, because they may need a raise to serve. */
  start(): void;
  /** If the cluster version is about to be raised and nothing blocks that, waits briefly for it. */
  settle(notice: (text: string) => void): Promise<void>;
  close(): Promise<void>;
}

const timeoutMs = 2000;

const statusSchema = z.object({ version: z.number(), held: z.boolean(), waitingFor: z.array(z.string()) });

/** Fails if this release is too old for the cluster. */
export async function openVersionGuard(inbox: Inbox, dataDir: DataDir, log: Log): Promise<Result<VersionGuard>> {
  const lease = await streamInfo(inbox, streams.lease);
  if (!lease.ok) return lease;
  let required = requiredVersionOf(lease.value);
  if (required > protocolVersion) return fail("CONFIG", tooOldMessage("this machine", protocolVersion, required));
  let timer: NodeJS.Timeout | undefined;
  let isClosed = false;
  let areStreamsUpgraded = false;
  let enforcing = Promise.resolve();
  let marking: Promise<unknown> = Promise.resolve();

  async function enforce(): Promise<void> {
    // Never go below the version already required: the version record disappears if the lease stream is lost.
    const version = Math.max(required, await decidedVersion(inbox));
    if (version <= baseClusterVersion || isClosed) return;
    const folder = raiseFormat(dataDir, version);
    marking = folder;
    const marked = await folder;
    if (!marked.ok) return log("warn", "dataFormatNotRaised", { why: marked.fault.message });
    if (await markStream(inbox, dataDir, version)) required = version;
    if (areStreamsUpgraded || required < minClusterVersion) return;
    const { controlPartitions: partitions, logGroups } = dataDir.facts;
    areStreamsUpgraded = await upgradeStreams(inbox, { partitions, logGroups, replicas: 1 }, timeoutMs);
  }
  function enforceInTurn(): Promise<void> {
    enforcing = enforcing.then(enforce);
    return enforcing;
  }
  async function poll(): Promise<void> {
    await enforceInTurn();
    if (!isClosed)
      timer = setTimeout(
        poll,
        required < protocolVersion ? supervisorTuning.versionPollMs : supervisorTuning.slowVersionPollMs,
      );
  }

  return ok({
    version: () => required,
    start: () => void poll(),
    async settle(notice) {
      await enforceInTurn();
      if (required < protocolVersion) await awaitRaise(inbox, () => required, notice);
    },
    async close() {
      isClosed = true;
      clearTimeout(timer);
      await marking;
    },
  });
}

/**
 * Fails if a cluster below `minClusterVersion` has processes of an earlier release. They would give primaries to this
 * machine's nodes, which cannot open them. A process that was killed is listed for a while, so this waits first.
 */
export async function checkEarlierReleases(
  control: NatsAddress,
  dataDir: DataDir,
  watcher: ClusterWatcher,
  limitMs: number = supervisorTuning.earlierReleasesMs,
): Promise<Result<void>> {
  // The folder remembers a raise even if the lease stream was lost.
  if (!awaitsRaise({ clusterVersion: clusterVersionOf(dataDir.facts) })) return ok(undefined);
  // Only the control hosts' user may list the processes.
  const connection = await openConnection({ address: control, name: "foreshard-start", waitOnFirstConnect: false });
  if (!connection.ok) return connection;
  const inbox = openInbox(connection.value);
  let running: string | undefined;
  await until(
    async () => {
      const { readers = [], requiredVersion } = await surveyVersions(inbox, streams.ledger(0), timeoutMs);
      const older = requiredVersion < minClusterVersion && readers.find(({ version }) => version < protocolVersion);
      const found = older ? `${older.name} runs Foreshard ${releaseOf(older.version)}` : undefined;
      if (running === undefined && found !== undefined) watcher.onNotice?.(`${found}, or has just stopped; waiting`);
      running = found;
      return running === undefined || watcher.isCancelled?.() === true;
    },
    limitMs,
    supervisorTuning.versionPollMs,
  );
  inbox.close();
  await connection.value.close();
  if (running === undefined) return ok(undefined);
  const [previous, own] = [releaseOf(minClusterVersion), releaseOf(protocolVersion)];
  return fail(
    "CONFIG",
    `${running}, and ${own} cannot join a running cluster below cluster version ${minClusterVersion}. Finish the upgrade ` +
      `to ${previous} first (see: foreshard upgrade status), or stop all machines and then start them with ${own}`,
  );
}

async function decidedVersion(inbox: Inbox): Promise<number> {
  const logs = createLogStreams(inbox, { appendTimeoutMs: timeoutMs, readTimeoutMs: timeoutMs });
  const read = await new Promise<ReadOutcome>((resolve) => logs.read({ log: versionLog, at: "last", seq: 0 }, resolve));
  const record = read.kind === "record" ? decodeVersionRecord(read.record.bytes) : undefined;
  return record?.ok === true ? record.value.version : baseClusterVersion;
}

async function markStream(inbox: Inbox, { facts }: DataDir, version: number): Promise<boolean> {
  const info = await callApiLater(inbox, `STREAM.INFO.${streams.lease}`, undefined, timeoutMs);
  if (info.kind !== "ok") return false;
  if (requiredVersionOf(info.body) >= version) return true;
  const config = fieldsOf(info.body.config);
  const metadata = {
    ...fieldsOf(config.metadata),
    [requiredVersionKey]: String(version),
    "control-partitions": partitionsWithNotice(facts.controlPartitions, version),
  };
  const marked = { ...config, ...leaseFence, metadata };
  const updated = await callApiLater(inbox, `STREAM.UPDATE.${streams.lease}`, marked, timeoutMs);
  return updated.kind === "ok";
}

/** Why the cluster serves nothing at its version; undefined if it serves, or the raise is under way. */
export async function whyNotRaised(inbox: Inbox): Promise<string | undefined> {
  const status = statusSchema.safeParse(await askCluster(inbox, "clusterVersion", {}, timeoutMs)).data;
  const reason = status && awaitsRaise({ clusterVersion: status.version }) && reasonOf(status);
  if (!reason) return undefined;
  const rollback = status.held ? ". The previous release can use the data only until then" : "";
  return `${notRaisedMessage(status.version)}. It is not raised: ${reason}${rollback}`;
}

function reasonOf({ held, waitingFor }: z.output<typeof statusSchema>): string | undefined {
  return held ? "it is held; to continue, run: foreshard upgrade release" : waitingFor[0];
}

/** Lets an application use new features as soon as the last machine of an upgrade is ready. */
async function awaitRaise(inbox: Inbox, enforced: () => number, notice: (text: string) => void): Promise<void> {
  await until(async () => {
    const status = statusSchema.safeParse(await askCluster(inbox, "clusterVersion", {}, timeoutMs)).data;
    if (status === undefined) return true;
    const isServed = !awaitsRaise({ clusterVersion: status.version });
    if (isServed && enforced() < status.version) return false;
    if (status.version >= protocolVersion) return true;
    const reason = reasonOf(status);
    // `waitUntilReady` has reported why nothing is served.
    if (reason !== undefined && isServed) notice(`the cluster version is still ${status.version}: ${reason}`);
    return reason !== undefined;
  }, supervisorTuning.raiseTimeoutMs);
}
