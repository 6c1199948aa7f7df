// The step of a start that creates or checks the streams. External servers are checked first for account limits and
// for another cluster.

import { ok, type Result } from "../../src/base/kernel/fault.js";
import { streams } from "../../src/base/names/subjects.js";
import { type EngineAccess, severalServers } from "../nats-server/access.js";
import type { Inbox } from "../runtime/inbox.js";
import { raiseCopies } from "../runtime/stream-copies.js";
import {
  checkClusterLayout,
  ensureStream,
  ensureStreams,
  historyStream,
  loginsStream,
  type StreamsOptions,
  wantedStreams,
} from "../runtime/streams.js";
import { checkAccount } from "./account-limits.js";
import { checkOwner } from "./cluster-identity.js";
import type { DataDir } from "./data-dir.js";
import type { StartOptions } from "./options.js";
import { initialLogGroups } from "./plans.js";

export interface StreamSetup {
  readonly inbox: Inbox;
  readonly access: EngineAccess;
  readonly dataDir: DataDir;
  readonly options: StartOptions;
  notice(text: string): void;
}

export interface StreamCopies {
  /** The replica count for streams that are created later. */
  readonly wanted: number;
  /** The lowest replica count among the streams. */
  readonly actual: number;
}

export async function prepareStreams(setup: StreamSetup): Promise<Result<StreamCopies>> {
  const { inbox, access, dataDir, options, notice } = setup;
  const { controlPartitions: partitions, logGroups, clusterId } = dataDir.facts;
  const layout = {
    partitions,
    logGroups,
    initialLogGroups: initialLogGroups(options, dataDir.facts),
    clusterId,
    replicas: access.copies,
    loadHistoryDays: options.loadHistoryDays,
  };
  const checked = access.source === "external" ? await checkExternal(setup, layout) : ok(undefined);
  if (!checked.ok) return checked;
  // Servers behind a leaf node cannot be counted. Probe by requesting three replicas, which needs three servers.
  const wanted = access.hasHiddenServers
    ? (await raiseCopies(inbox, [streams.lease], severalServers)).copies
    : access.copies;
  const ensured = await ensureStreams(inbox, { ...layout, replicas: wanted });
  if (!ensured.ok) return ensured;
  const history = await ensureStream(inbox, historyStream, wanted);
  if (!history.ok) notice(`no long load history is kept, because ${history.fault.message}`);
  const names = [...wantedStreams(layout), historyStream, loginsStream].map(({ name }) => name);
  const { copies, raised, why } = await raiseCopies(inbox, names, wanted);
  if (raised > 0) notice(`raised the replica count of ${raised} streams to ${wanted}`);
  if (why !== "") notice(`some streams have only ${copies} of ${wanted} copies: ${why}`);
  return ok({ wanted, actual: copies });
}

async function checkExternal(setup: StreamSetup, layout: StreamsOptions): Promise<Result<void>> {
  const { inbox, dataDir, options, notice } = setup;
  const warnings = await checkAccount(inbox, layout, options);
  if (!warnings.ok) return warnings;
  for (const warning of warnings.value) notice(warning);
  const agreed = await checkClusterLayout(inbox, layout);
  return agreed.ok && options.machine === undefined ? checkOwner(inbox, dataDir) : agreed;
}
