// Copies the streams of one account to another NATS cluster with JetStream's snapshots, which keep sequences, times
// and consumers.
// - A copy has one replica and is pinned to the receiving server, so that it is made at the speed of the local disk.
// - Streams are unpinned only once the new cluster has taken over. Only pinned streams are ever deleted.
// All functions throw if JetStream fails.

import { createInbox, type Msg } from "nats";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { streams } from "../../src/base/names/subjects.js";
import type { StreamPlacement } from "../../src/control/nats/load.js";
import type { Connection } from "../runtime/connection.js";
import { numberOf, stringOf } from "../runtime/jetstream.js";
import { updatedConfig } from "../runtime/stream-identity.js";
import { severalServers } from "./access.js";
import { receiverTag } from "./layout.js";
import { placementOf } from "./stream-list.js";
import { until } from "./until.js";

const callMs = 20_000;
/** After the last chunk, the server unpacks the whole snapshot. */
const unpackMs = 3_600_000;
/** Requests are lost while a restarted server settles its routes. The caller repeats them. */
const updateMs = 1500;
const probeMs = 50;
const turnMs = 150;
/** From 2.15, a restore is aborted if one chunk takes 5 s, and a compressed chunk holds many small messages. */
const chunkBytes = 64 * 1024;
/** A snapshot has up to 8 MiB in flight, and the server drops a connection with 64 MiB pending. */
const concurrentCopies = 4;
const probeName = "FORESHARD_PROBE";

/** The `config` and `state` of every stream. */
export function streamsOf(connection: Connection, timeoutMs = callMs): Promise<readonly Fields[]> {
  return list(connection, "STREAM.LIST", "stream", timeoutMs);
}

async function list(
  connection: Connection,
  api: string,
  kind: "stream" | "consumer",
  timeoutMs = callMs,
): Promise<readonly Fields[]> {
  const infos: Fields[] = [];
  for (;;) {
    const { [`${kind}s`]: page, total, missing } = await call(connection, api, { offset: infos.length }, timeoutMs);
    if (Array.isArray(missing) && missing.length > 0) throw new Error(`the ${kind} ${missing[0]} has no leader`);
    const listed = Array.isArray(page) ? page.map(fieldsOf) : [];
    infos.push(...listed);
    if (infos.length >= numberOf(total)) return infos;
    if (listed.length === 0) throw new Error(`JetStream did not list all ${kind}s`);
  }
}

export function isPinned(info: Fields): boolean {
  const { tags } = fieldsOf(fieldsOf(info.config).placement);
  return Array.isArray(tags) && tags.includes(receiverTag);
}

export function nameOf(info: Fields): string {
  return stringOf(fieldsOf(info.config).name);
}

/** Deletes what an interrupted attempt has left. */
export async function discardCopies(target: Connection): Promise<void> {
  const found = await streamsOf(target);
  if (found.some((info) => !isPinned(info) && nameOf(info) !== probeName))
    throw new Error("the new NATS servers already hold a cluster");
  for (const info of found) await call(target, `STREAM.DELETE.${nameOf(info)}`);
}

/** Succeeds if three servers can each store `bytes`. */
export async function probeRoom(target: Connection, bytes: number): Promise<void> {
  const config = { name: probeName, subjects: ["foreshard.probe"], num_replicas: severalServers, max_bytes: bytes };
  await call(target, `STREAM.CREATE.${probeName}`, config);
  await call(target, `STREAM.DELETE.${probeName}`);
}

/** Lets consumers inherit their stream's replica count, because a copy cannot restore one that asks for several. */
export async function inheritReplicas(source: Connection): Promise<void> {
  for (const stream_name of (await streamsOf(source)).map(nameOf))
    for (const { name, config } of await list(source, `CONSUMER.LIST.${stream_name}`, "consumer")) {
      if (numberOf(fieldsOf(config).num_replicas) <= 1) continue;
      const update = { stream_name, action: "update", config: { ...fieldsOf(config), num_replicas: 0 } };
      await call(source, `CONSUMER.CREATE.${stream_name}.${name}`, update);
    }
}

export async function copyStreams(source: Connection, target: Connection, withConsumers: boolean): Promise<void> {
  const left = [...(await streamsOf(source))];
  async function work(): Promise<void> {
    for (let info = left.pop(); info !== undefined; info = left.pop()) await copy(source, target, info, withConsumers);
  }
  const copies = await Promise.allSettled(Array.from({ length: concurrentCopies }, work));
  for (const outcome of copies) if (outcome.status === "rejected") throw outcome.reason;
  const copied = new Map((await streamsOf(target)).map((info) => [nameOf(info), info]));
  for (const info of await streamsOf(source))
    if (extentOf(info) !== extentOf(copied.get(nameOf(info)) ?? {}))
      throw new Error(`the stream ${nameOf(info)} changed while it was copied; stop all other processes that use it`);
}

/** Messages with an age limit may expire at any moment. */
function extentOf({ config, state }: Fields): string {
  const { last_seq, messages } = fieldsOf(state);
  return `${last_seq} ${numberOf(fieldsOf(config).max_age) > 0 ? "" : messages}`;
}

/** Streams the snapshot into the restore. The source sends more chunks only as earlier ones are acknowledged. */
async function copy(source: Connection, target: Connection, info: Fields, withConsumers: boolean): Promise<void> {
  const name = nameOf(info);
  // Only unreplicated streams may have a persist mode, and an update cannot remove it.
  const config = updatedConfig(info, { num_replicas: 1, placement: { tags: [receiverTag] }, persist_mode: undefined });
  const chunks = openQueue(source);
  try {
    const snapshot = { deliver_subject: chunks.subject, no_consumers: !withConsumers, chunk_size: chunkBytes };
    const restore = await call(target, `STREAM.RESTORE.${name}`, { config, state: info.state });
    const subject = stringOf(restore.deliver_subject);
    await call(source, `STREAM.SNAPSHOT.${name}`, snapshot);
    for (let chunk = await chunks.next(); chunk.data.length > 0; chunk = await chunks.next()) {
      const { data } = await target.nats.request(subject, chunk.data, { timeout: callMs });
      if (data.length > 0) throw new Error(Buffer.from(data).toString());
      chunk.respond();
    }
    bodyOf(await target.nats.request(subject, undefined, { timeout: unpackMs }));
  } catch (error) {
    throw new Error(`the stream ${name} could not be copied: ${error instanceof Error ? error.message : error}`);
  } finally {
    chunks.close();
  }
}

function openQueue(connection: Connection) {
  const subject = createInbox(connection.inboxPrefix);
  const queue: Msg[] = [];
  let wake = (): void => undefined;
  const subscription = connection.subscribe(subject, (msg) => {
    queue.push(msg);
    wake();
  });
  void connection.closed.then(() => wake());
  async function next(): Promise<Msg> {
    if (queue.length === 0 && connection.isUp())
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, callMs);
        wake = () => resolve(clearTimeout(timer));
      });
    const chunk = queue.shift();
    if (chunk === undefined) throw new Error("its snapshot stalled");
    // The empty last message has a status, which is 204 after a complete snapshot.
    if ((chunk.headers?.code ?? 0) >= 300) throw new Error(`its snapshot failed: ${chunk.headers?.description}`);
    return chunk;
  }
  return { subject, next, close: () => (connection.nats.isClosed() ? undefined : subscription.unsubscribe()) };
}

/**
 * Unpins the copied streams and gives them three replicas. The lease stream is last, because machines wait for it.
 * Streams take turns: a server that is still busy with one would miss the call for votes of the next, whose election
 * would then take 4 to 9 s.
 */
export async function replicateStreams(connection: Connection): Promise<void> {
  const isLease = (info: Fields): number => Number(nameOf(info) === streams.lease);
  const pinned = (await streamsOf(connection, updateMs)).filter(isPinned).sort((a, b) => isLease(a) - isLease(b));
  // JetStream drops requests about a stream without a leader.
  const isLed = (info: Fields) => () =>
    call(connection, `STREAM.INFO.${nameOf(info)}`, {}, probeMs).then(
      (now) => isReplicated(placementOf(now, "")),
      () => false,
    );
  for (const info of pinned) {
    const config = updatedConfig(info, { num_replicas: severalServers, placement: undefined });
    await call(connection, `STREAM.UPDATE.${nameOf(info)}`, config, updateMs);
    await until(isLed(info), turnMs);
  }
  await Promise.all(pinned.map((info) => until(isLed(info), callMs)));
}

function isReplicated({ leader, copies }: StreamPlacement): boolean {
  return leader !== "" && copies.length > 1;
}

async function call({ nats }: Connection, api: string, body: object = {}, timeout = callMs): Promise<Fields> {
  const payload = api.includes(".DELETE.") ? "" : JSON.stringify(body);
  const reply = await nats.request(`$JS.API.${api}`, payload, { timeout }).catch(() => undefined);
  if (reply === undefined) throw new Error(`JetStream did not answer ${api}`);
  return bodyOf(reply);
}

function bodyOf(reply: Msg): Fields {
  const body = fieldsOf(reply.json());
  if (body.error !== undefined) throw new Error(stringOf(fieldsOf(body.error).description));
  return body;
}
