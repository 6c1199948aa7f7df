// Faults that flip a bit in a node's store, or in a message on one of three NATS servers.
// - A node must never serve corrupt data. It stops, reports the damage and refuses to restart on that file. The test
//   then removes the folder, and the node is rebuilt. Alternatively, replica verification repairs the damage first.
// - Data lost by one server is recovered from the other two or from the replicas.

import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { until } from "../../../cluster/nats-server/until.js";
import { storedIn } from "../../../cluster/store/damage.js";
import { usesRocksDb } from "../../../cluster/store/folder.js";
import { messageRanges } from "../live/block-file.js";
import { readIncidents } from "../live/locations.js";
import { blockFiles, flipBits, fullestLog } from "../live/nats-admin.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import { receiptTable } from "../workload/keys/receipts.js";
import { chosen, type Draw, type FaultContext, type FaultKind, type Injection } from "./fault.js";
import { fileFault, nodeStore, replace, scratchPathOf, serverIndex } from "./files.js";
import { nodeNames, serverNames } from "./processes.js";

export const flipFaults: readonly FaultKind[] = [
  { ...fileFault("nodeFlip", "flip", flipInNode), needs: ["processes"] },
  { ...fileFault("storeFlip", "flip", flipInServer), needs: ["threeServers"] },
];

/** Describes the corruption in a node's file and how to make the node read it. */
interface Corruption {
  readonly words: string;
  look(): Promise<void>;
}

const alarmLimitMs = 20_000;
const sampledRows = 200;
const lmdbMagic = Buffer.from([0xde, 0xc0, 0xef, 0xbe]);

async function flipInNode(stage: FaultContext, draw: Draw): Promise<Injection | undefined> {
  const { cluster } = stage.fixture;
  const victim = chosen(await nodeNames(stage), draw);
  if (victim === undefined) return undefined;
  const store = nodeStore(cluster, victim);
  const file = storedIn(store);
  const known = { alarms: await countAlarms(cluster, file), repairs: await countRepairs(stage, victim) };
  const hasStopped = async () => (await countAlarms(cluster, file)) > known.alarms;
  const isHeard = async () => (await hasStopped()) || (await countRepairs(stage, victim)) > known.repairs;
  let corruption: Corruption | undefined;
  await cluster.whileDown(victim, async () => {
    if (usesRocksDb(store)) corruption = await flipInstance(file, draw);
    else corruption = draw.chance < 0.3 ? await flipHeader(file, draw) : await flipRow(stage, file, draw);
  });
  if (corruption === undefined) return undefined;
  const { words, look } = corruption;
  const atMs = performance.now();
  async function end(): Promise<void> {
    const isSeen = async () => {
      await look();
      return isHeard();
    };
    await until(isSeen, alarmLimitMs, 100);
    if (!(await hasStopped())) return;
    await cluster.whileDown(victim ?? "", async () => {
      await replace(store, scratchPathOf(cluster, "damaged"));
      await rm(store, { recursive: true });
    });
  }
  return {
    words: `a bit of ${words} in ${victim}'s store flipped, its folder moved away once that was reported`,
    atMs,
    lasting: { forMs: draw.lastsMs, end },
    alarm: { words: `the damage in ${victim}'s store`, isHeard },
  };
}

async function flipHeader(file: string, { which }: Draw): Promise<Corruption> {
  await flipBits(file, [(await readFile(file)).indexOf(lmdbMagic)], which);
  return { words: "the first page", look: async () => undefined };
}

/** Corrupts a file that the node reads when it starts: the write log, or the name of an instance's manifest. */
async function flipInstance(root: string, { chance, which }: Draw): Promise<Corruption> {
  const look = async () => undefined;
  const log = join(root, "log", String(Math.min(...(await readdir(join(root, "log"))).map(Number))));
  const records = await readFile(log);
  // Damage to the last record is taken for a crash during its append.
  const hasSeveral = records.length > 4 && records.length > 2 * records.readUInt32BE(0) + 64;
  if (chance < 0.5 && hasSeveral) {
    await flipBits(log, [which % records.readUInt32BE(0)], which);
    return { words: "the write log", look };
  }
  await flipBits(join(root, "instances", "0", "CURRENT"), [which % "MANIFEST".length], which);
  return { words: "the shared instance", look };
}

/** Corrupts every occurrence of an acknowledged row in the file, because obsolete LMDB pages also contain it. */
async function flipRow({ fixture }: FaultContext, file: string, { which }: Draw): Promise<Corruption | undefined> {
  const bytes = await readFile(file);
  for (let at = 0; at < sampledRows; at++) {
    const row = fixture.receipts.someAcknowledged(which + at);
    const places = row === undefined ? [] : placesOf(bytes, Buffer.from(row.text));
    if (row === undefined || places.length === 0) continue;
    await flipBits(file, places, which);
    const look = async () => {
      for (let copy = 0; copy < 8; copy++) await readAnywhere(fixture.queryClient, row.key, row.text);
    };
    return { words: `row ${row.key.join("/")}`, look };
  }
  return undefined;
}

const answered = z.object({ row: z.object({ doc: z.object({ text: z.string() }) }) });

/** The read may fail or be served by any replica, but must not return a different value. */
async function readAnywhere(
  queryClient: FaultContext["fixture"]["queryClient"],
  key: readonly unknown[],
  text: string,
): Promise<void> {
  const outcome = await queryClient.query(receiptTable, "get", { key, level: "any", deadlineMs: 900 }, 1_000);
  const read = outcome.kind === "answer" ? answered.safeParse(outcome.body) : undefined;
  if (read?.success === true && read.data.row.doc.text !== text)
    throw new Error(`a damaged row was served: ${JSON.stringify(read.data.row)} instead of ${text}`);
}

function placesOf(bytes: Buffer, text: Buffer): number[] {
  const places: number[] = [];
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) places.push(at);
  return places;
}

async function countRepairs({ fixture }: FaultContext, node: string): Promise<number> {
  const incidents = await readIncidents(fixture.queryClient).catch(() => []);
  return incidents.filter((incident) => incident.node === node && incident.what === "replicaRepaired").length;
}

async function countAlarms(cluster: TrialCluster, file: string): Promise<number> {
  const log = await readFile(join(cluster.dataDir, "cluster.log"), "utf8").catch(() => "");
  return log.split(`${file} is damaged`).length - 1;
}

/** Corrupts a message in the largest log stream, which the other servers must compensate for. */
async function flipInServer(stage: FaultContext, draw: Draw): Promise<Injection | undefined> {
  const { cluster } = stage.fixture;
  const victim = chosen(await serverNames(stage), draw);
  const stream = await fullestLog(cluster);
  if (victim === undefined || stream === undefined) return undefined;
  let words: string | undefined;
  await cluster.whileDown(victim, async () => {
    const [block] = await blockFiles(cluster, stream, serverIndex(victim));
    const stretches = block === undefined ? [] : messageRanges(await readFile(block));
    const stretch = stretches[Math.floor(draw.chance * stretches.length)];
    if (block === undefined || stretch === undefined) return;
    await flipBits(block, [stretch.from + (draw.which % (stretch.to - stretch.from))], draw.which);
    words = `a bit of message ${stretches.indexOf(stretch) + 1} of ${stretches.length} of ${stream} flipped on ${victim}`;
  });
  return words === undefined ? undefined : { words, atMs: performance.now() };
}
