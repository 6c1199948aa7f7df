// Keeps releases that are older than the cluster version from starting. Once it is decided to raise that version, the
// supervisor records this in its data folder and then in the lease stream. Leaders convert their ledgers only after the
// second step, which also fences older control hosts that are still running.

import * as z from "zod";
import { baseClusterVersion, protocolVersion, supports, tooOldMessage } from "../../src/base/config/versions.js";
import type { ReadOutcome } from "../../src/base/kernel/effect.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { streams } from "../../src/base/names/subjects.js";
import { decodeVersionRecord, versionLog } from "../../src/control/ledger/version-record.js";
import { legacyIncarnation, partitionsWithNotice } from "../../src/data/legacy/processes.js";
import { until } from "../nats-server/until.js";
import type { Log } from "../platform/log.js";
import { askCluster } from "../runtime/ask-cluster.js";
import type { Inbox } from "../runtime/inbox.js";
import { callApiLater } from "../runtime/jetstream.js";
import { leaseFence } from "../runtime/lease-fence.js";
import { createLogStreams } from "../runtime/log.js";
import { upgradeStreams } from "../runtime/stream-upgrade.js";
import { streamInfo } from "../runtime/streams.js";
import { requiredVersionKey, requiredVersionOf } from "../runtime/versions.js";
import { type DataDir, raiseFormat } from "./data-dir.js";
import { supervisorTuning } from "./tuning.js";

export interface VersionGuard {
  /** Builds the id of a new run of a host, in a format that every release allowed in the cluster understands. */
  incarnation(random: string): string;
  /** The cluster version as far as this supervisor has enforced it. */
  version(): number;
  /** Starts watching the cluster version. If it is about to be raised and nothing blocks that, waits briefly for it. */
  start(notice: (text: string) => void): Promise<void>;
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
    if (areStreamsUpgraded || !supports({ clusterVersion: required }, "checksums")) return;
    const { controlPartitions: partitions, logGroups } = dataDir.facts;
    areStreamsUpgraded = await upgradeStreams(inbox, { partitions, logGroups, replicas: 1 }, timeoutMs);
  }
  async function poll(): Promise<void> {
    await enforce();
    if (!isClosed)
      timer = setTimeout(
        poll,
        required < protocolVersion ? supervisorTuning.versionPollMs : supervisorTuning.slowVersionPollMs,
      );
  }

  return ok({
    incarnation: (random) => (required > baseClusterVersion ? random : legacyIncarnation(random)),
    version: () => required,
    async start(notice) {
      await poll();
      if (required < protocolVersion) await awaitRaise(inbox, notice);
    },
    async close() {
      isClosed = true;
      clearTimeout(timer);
      await marking;
    },
  });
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

/** Lets an application use new features as soon as the last machine of an upgrade is ready. */
async function awaitRaise(inbox: Inbox, notice: (text: string) => void): Promise<void> {
  await until(async () => {
    const status = statusSchema.safeParse(await askCluster(inbox, "clusterVersion", {}, timeoutMs)).data;
    if (status === undefined || status.version >= protocolVersion) return true;
    const reason = status.held ? "it is held; to continue, run: foreshard upgrade release" : status.waitingFor[0];
    if (reason !== undefined) notice(`the cluster version is still ${status.version}: ${reason}`);
    return reason !== undefined;
  }, supervisorTuning.raiseTimeoutMs);
}
