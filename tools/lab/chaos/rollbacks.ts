// Faults that take back stored data: they roll back the files of a node or a NATS server, or empty a stream.

import { setTimeout as sleep } from "node:timers/promises";
import type { JetStreamManager } from "nats";
import { streams } from "../../../src/base/names/subjects.js";
import { readIncidents } from "../live/locations.js";
import { fullestLog, isLog, withStreams } from "../live/nats-admin.js";
import { type Alarm, chosen, type Draw, type FaultContext, type FaultKind, type Injection, seconds } from "./fault.js";
import { fileFault, isFullyReplicated, nodeStore, replace, scratchPathOf, serverStore } from "./files.js";
import { nodeNames, serverNames } from "./processes.js";

const lastsMs = [2_000, 5_000] as const;

export const rollbackFaults: readonly FaultKind[] = [
  { ...fileFault("nodeOld", "oldFolder", rollBackNode), lastsMs, needs: ["processes"] },
  { ...fileFault("storeOld", "oldFolder", rollBackStore), lastsMs, needs: ["threeServers"] },
];

/**
 * Copies a running node's store, like a disk snapshot. In half of the cases the node restarts before the copy is
 * restored, and the cluster must then detect the rollback.
 */
async function rollBackNode(stage: FaultContext, draw: Draw): Promise<Injection | undefined> {
  const { cluster } = stage.fixture;
  const victim = chosen(await nodeNames(stage), draw);
  if (victim === undefined) return undefined;
  const store = nodeStore(cluster, victim);
  const older = scratchPathOf(cluster, victim);
  if (!(await cluster.whileFrozen(victim, () => replace(store, older)))) return undefined;
  await sleep(draw.lastsMs / 2);
  const isOpened = draw.chance < 0.5;
  if (isOpened) await cluster.signal(victim, "SIGKILL");
  await sleep(draw.lastsMs / 2);
  if (isOpened && !(await isFullyReplicated(stage.fixture))) return undefined;
  const known = await countRolledBack(stage, victim);
  await cluster.whileDown(victim, () => replace(older, store));
  const words = `${victim}'s store rolled back by ${seconds(draw.lastsMs)}${isOpened ? " and one restart" : ""}`;
  const isHeard = async () => (await countRolledBack(stage, victim)) > known;
  const alarm: Alarm = { words: `storeRolledBack at ${victim}`, isHeard };
  return { words, atMs: performance.now(), ...(isOpened ? { alarm } : {}) };
}

async function rollBackStore(stage: FaultContext, draw: Draw): Promise<Injection | undefined> {
  const { cluster } = stage.fixture;
  const victim = chosen(await serverNames(stage), draw);
  if (victim === undefined) return undefined;
  const store = serverStore(cluster, victim);
  const older = scratchPathOf(cluster, victim);
  if (!(await cluster.whileFrozen(victim, () => replace(store, older)))) return undefined;
  await sleep(draw.lastsMs);
  if (!(await isFullyReplicated(stage.fixture))) return undefined;
  await cluster.whileDown(victim, () => replace(older, store));
  const words = `${victim}'s store rolled back by ${seconds(draw.lastsMs)}`;
  return { words, atMs: performance.now() };
}

async function countRolledBack({ fixture }: FaultContext, node: string): Promise<number> {
  const incidents = await readIncidents(fixture.queryClient);
  return incidents.filter((incident) => incident.node === node && incident.what === "storeRolledBack").length;
}

/** Faults that remove log or ledger data directly in JetStream. The cluster must recover it from the replicas. */
export const streamFaults: readonly FaultKind[] = [
  streamFault("logDeleted", fullestLog, ({ streams }, log) => streams.delete(log)),
  streamFault("logPurged", fullestLog, ({ streams }, log) => streams.purge(log)),
  streamFault(
    "ledgerDeleted",
    async () => streams.ledger(0),
    ({ streams }, ledger) => streams.delete(ledger),
  ),
];

function streamFault(
  name: string,
  find: (cluster: FaultContext["fixture"]["cluster"]) => Promise<string | undefined>,
  harm: (manager: JetStreamManager, stream: string) => Promise<unknown>,
): FaultKind {
  return fileFault(name, "stream", async ({ fixture }) => {
    const { cluster, queryClient } = fixture;
    const stream = await find(cluster);
    if (stream === undefined) return undefined;
    const known = await readIncidents(queryClient);
    await withStreams(cluster, (manager) => harm(manager, stream));
    const isHeard = async () => {
      const [newest] = await readIncidents(queryClient);
      return newest !== undefined && newest.atMs > (known[0]?.atMs ?? 0);
    };
    const injected = { words: `${name}: ${stream}`, atMs: performance.now() };
    // A leader detects the loss of its ledger only when it next appends a record.
    return isLog(stream) ? { ...injected, alarm: { words: `the loss of ${stream}`, isHeard } } : injected;
  });
}
