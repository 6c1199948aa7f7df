// Keeps a data folder from taking over another cluster on shared NATS servers.
// The lease stream's metadata holds the `clusterId` of the folder that created it. Other folders join only as named
// machines, and no folder starts nodes whose names are in use.

import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { PeerRequest } from "../../src/api/protocol/peer.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { pack } from "../../src/base/kernel/msgpack.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { openConnection } from "../runtime/connection.js";
import { type Inbox, openInbox } from "../runtime/inbox.js";
import { callApiLater, numberOf } from "../runtime/jetstream.js";
import type { NatsAddress } from "../runtime/nats-address.js";
import { clusterIdKey, streamInfo } from "../runtime/streams.js";
import type { DataDir } from "./data-dir.js";
import { supervisorTuning } from "./tuning.js";

const updateTimeoutMs = 5_000;

/**
 * Checks that this data folder owns the cluster. Used when starting without `--machine`; the lease stream must exist.
 */
export async function checkOwner(inbox: Inbox, { path, facts }: DataDir): Promise<Result<void>> {
  const lease = await streamInfo(inbox, streams.lease);
  if (!lease.ok) return lease;
  const owner = metadataOf(lease.value)[clusterIdKey];
  if (owner === facts.clusterId) return ok(undefined);
  const refusal =
    "this NATS account holds the cluster of another data folder: start that folder, " +
    "join the cluster with --machine NAME, or use another account";
  if (owner !== undefined)
    return fail(
      "CONFIG",
      `${refusal}. If that folder is lost, set "clusterId": "${owner}" in ${join(path, "foreshard.json")}`,
    );
  // Streams created by releases 0.1 and 0.2 record no owner. If their ledger has records and this folder has never run
  // a node, they belong to another cluster.
  const ledger = await streamInfo(inbox, streams.ledger(0));
  if (!ledger.ok) return ledger;
  const isUsed = numberOf(fieldsOf(ledger.value?.state).last_seq) > 0;
  const nodes = await readdir(join(path, "nodes"), { recursive: true, withFileTypes: true }).catch(() => []);
  const hasRun = existsSync(join(path, "hosts.json")) || nodes.some((entry) => entry.isFile());
  return isUsed && !hasRun ? fail("CONFIG", refusal) : ok(undefined);
}

/**
 * Records the owner in a lease stream that has none. Call it only once all tables are served, which proves ownership:
 * nodes started from another cluster's folder open no replica. After a failure, the next start tries again.
 */
export async function recordOwner(inbox: Inbox, { facts }: DataDir): Promise<void> {
  const lease = await streamInfo(inbox, streams.lease);
  if (!lease.ok || lease.value === undefined || clusterIdKey in metadataOf(lease.value)) return;
  const metadata = { ...metadataOf(lease.value), [clusterIdKey]: facts.clusterId };
  const config = { ...fieldsOf(lease.value.config), metadata };
  await callApiLater(inbox, `STREAM.UPDATE.${streams.lease}`, config, updateTimeoutMs);
}

function metadataOf(info: Fields | undefined): Fields {
  return fieldsOf(fieldsOf(info?.config).metadata);
}

/** Fails if a process answers under one of these node names. Connects as a router, which may send requests to nodes. */
export async function checkNamesFree(router: NatsAddress, nodes: readonly string[]): Promise<Result<void>> {
  const connection = await openConnection({ address: router, name: "foreshard-start", waitOnFirstConnect: false });
  if (!connection.ok) return connection;
  const inbox = openInbox(connection.value);
  const running = await Promise.all(nodes.map((node) => isRunning(inbox, node)));
  inbox.close();
  await connection.value.close();
  const taken = nodes.find((_, at) => running[at]);
  if (taken === undefined) return ok(undefined);
  return fail(
    "CONFIG",
    `a node named ${taken} already runs in this NATS account: stop it first, or choose another name with --machine`,
  );
}

function isRunning(inbox: Inbox, node: string): Promise<boolean> {
  const probe = pack({ kind: "held" } satisfies PeerRequest);
  return new Promise((resolve) => {
    inbox.ask(subjects.peer(node), probe, { timeoutMs: supervisorTuning.nameProbeMs }, ({ kind }) =>
      resolve(kind === "message"),
    );
  });
}
