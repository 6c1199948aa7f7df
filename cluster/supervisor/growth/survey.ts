// Reads where the cluster's replicas and streams are, and judges whether it would survive the loss of a server.

import * as z from "zod";
import { baseClusterVersion } from "../../../src/base/config/versions.js";
import { type Fields, fieldsOf } from "../../../src/base/kernel/fields.js";
import { severalServers } from "../../nats-server/access.js";
import type { Layout } from "../../nats-server/layout.js";
import { placementOf } from "../../nats-server/stream-list.js";
import { streamsOf } from "../../nats-server/stream-transfer.js";
import { askCluster } from "../../runtime/ask-cluster.js";
import { type Inbox, openInbox } from "../../runtime/inbox.js";
import { numberOf } from "../../runtime/jetstream.js";
import type { Accounts } from "./accounts.js";
import type { StoredCopy } from "./stored.js";

const callMs = 5000;
/** Stopping the hosts, restarting the receiver and electing the streams' leaders. */
const switchMs = 4000;
const copiedBytesPerMs = 50_000;
/** From 2.15, nats-server restores a stream message by message. */
const copiedMessagesPerMs = 25;

const nodesReply = z.object({
  nodes: z.array(
    z.object({ id: z.string(), zone: z.string(), state: z.string(), draining: z.boolean(), replicas: z.number() }),
  ),
  partitions: z.array(z.object({ clusterVersion: z.number().default(baseClusterVersion) })),
});
const fragmentsReply = z.object({
  fragments: z.array(
    z.object({
      table: z.string(),
      serving: z.boolean(),
      wanted: z.number(),
      replicas: z.array(z.object({ node: z.string(), state: z.string() })),
    }),
  ),
  next: z.number().nullable(),
});

export interface Placement {
  readonly clusterVersion: number;
  readonly nodes: z.output<typeof nodesReply>["nodes"];
  readonly fragments: z.output<typeof fragmentsReply>["fragments"];
}

export interface Survey extends Placement {
  readonly streams: readonly Fields[];
}

/** Throws if no router answers. */
export async function readPlacement(inbox: Inbox): Promise<Placement> {
  const silent = new Error("no router answers");
  const known = nodesReply.safeParse(await askCluster(inbox, "nodes", {}, callMs)).data;
  if (known === undefined) throw silent;
  const fragments: Placement["fragments"] = [];
  for (let skip: number | null = 0; skip !== null;) {
    const reply: unknown = await askCluster(inbox, "fragments", { skip }, callMs);
    const page = fragmentsReply.safeParse(reply).data;
    if (page === undefined) throw silent;
    fragments.push(...page.fragments);
    skip = page.next;
  }
  return {
    nodes: known.nodes,
    fragments,
    clusterVersion: Math.min(...known.partitions.map((one) => one.clusterVersion)),
  };
}

export async function survey({ core, changes }: Accounts): Promise<Survey> {
  const inbox = openInbox(core);
  const placement = await readPlacement(inbox).finally(() => inbox.close());
  return { ...placement, streams: [...(await streamsOf(core)), ...(await streamsOf(changes))] };
}

/** The size of the streams, or the storage that a server must set aside for them. */
export function streamBytes({ streams }: Survey, kind: "stored" | "reserved"): number {
  const bytesOf = ({ config, state }: Fields): number =>
    Math.max(numberOf(fieldsOf(state).bytes), kind === "stored" ? 0 : numberOf(fieldsOf(config).max_bytes));
  return streams.reduce((sum, info) => sum + bytesOf(info), 0);
}

/** `startMs`, the duration of the cluster's start, accounts for its size and for the speed of the machine. */
export function estimatedPauseMs(found: Survey, startMs: number): number {
  const messages = found.streams.reduce((sum, { state }) => sum + numberOf(fieldsOf(state).messages), 0);
  const copyMs = streamBytes(found, "stored") / copiedBytesPerMs + messages / copiedMessagesPerMs;
  return Math.round(switchMs + copyMs + startMs);
}

/** What is not spread over the servers and machines yet; empty if everything is. */
export function unspread({ streams, nodes, fragments }: Survey, { network }: Layout): string {
  const behind = streams.filter(
    (info) => placementOf(info, "").copies.filter((one) => one.isCurrent).length < severalServers,
  );
  if (behind.length > 0) return `${behind.length} streams do not have ${severalServers} current copies`;
  if (network === undefined) return "";
  const zones = new Map(nodes.filter(({ state }) => state === "up").map(({ id, zone }) => [id, zone]));
  const zoneCount = new Set(zones.values()).size;
  if (zoneCount < severalServers) return `only ${zoneCount} machines have nodes that are up`;
  const crowded = fragments.filter(({ replicas, wanted }) => {
    const held = replicas.flatMap(({ node, state }) => (state === "ready" ? (zones.get(node) ?? []) : []));
    return new Set(held).size < Math.min(wanted, severalServers);
  });
  return crowded.length > 0 ? `${crowded.length} fragments are not spread over the machines` : "";
}

/**
 * Like `unspread`, for what the servers have stored. `firstSeqs` keeps where each stream ended when it was first seen
 * here, because followers are always a little behind one that is being written.
 */
export function unstored({ streams }: Survey, copies: readonly StoredCopy[], firstSeqs: Map<string, number>): string {
  const behind = streams.filter((info) => {
    const { name, lastSeq } = placementOf(info, "");
    const needed = Math.min(lastSeq, firstSeqs.get(name) ?? lastSeq);
    firstSeqs.set(name, needed);
    return copies.filter((copy) => copy.stream === name && copy.lastSeq >= needed).length < severalServers;
  });
  return behind.length > 0 ? `${behind.length} streams do not have ${severalServers} complete copies` : "";
}

export function singleCopyWarnings({ fragments }: Survey): readonly string[] {
  const tables = new Set(fragments.filter(({ wanted }) => wanted === 1).map(({ table }) => table));
  return [...tables].map(
    (table) =>
      `${table} has one replica, which is lost with its machine; afterwards run: foreshard table alter ${table} --replicas 3`,
  );
}
