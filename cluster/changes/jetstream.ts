// Change streams in JetStream.

import { randomUUID } from "node:crypto";
import { deflateRawSync, inflateRawSync } from "node:zlib";
import type { MsgHdrs, StoredMsg } from "nats";
import { createInbox, headers, type JetStreamManager, type MsgRequest, NatsError, nanos, type StreamInfo } from "nats";
import { changeStreamOf, changeSubjects } from "../../src/api/protocol/change-subjects.js";
import { checksumHeader, checksumOf } from "../runtime/checksum.js";
import type { Connection } from "../runtime/connection.js";
import { type ChangeStream, labels, type Metadata, type StoredMessage, type StreamMessage } from "./change-stream.js";

export interface ChangesAccount {
  readonly connection: Connection;
  readonly manager: JetStreamManager;
}

export const apiErrors = {
  consumerNotFound: 10014,
  messageNotFound: 10037,
  streamExists: 10058,
  streamNotFound: 10059,
} as const;

const ackTimeoutMs = 5000;
/** Room for the subject and the headers. */
const envelopeBytes = 4096;

export function isApiError(error: unknown, name: keyof typeof apiErrors): boolean {
  return error instanceof NatsError && error.api_error?.err_code === apiErrors[name];
}

export function streamConfigOf(table: string, metadata: Metadata, maxBytes: number, copies: number) {
  return {
    name: changeStreamOf(table),
    subjects: [changeSubjects(table)],
    max_bytes: maxBytes,
    num_replicas: copies,
    allow_direct: true,
    republish: copiesOf(table),
    ...(copies === 1 ? { persist_mode: "async" } : {}),
    // The publisher detects duplicates by key and version, so the server need not remember ids for long.
    duplicate_window: nanos(2_000),
    metadata: { ...compressCursor(metadata), [labels.id]: randomUUID() },
  };
}

/** Returns the change streams by table name. They are the only record of which tables are published. */
export async function listChangeStreams({ manager }: ChangesAccount): Promise<Map<string, StreamInfo>> {
  const streams = new Map<string, StreamInfo>();
  for await (const info of manager.streams.list(changeSubjects("*"))) {
    const table = info.config.metadata?.[labels.table];
    if (table !== undefined && info.config.name === changeStreamOf(table)) streams.set(table, info);
  }
  return streams;
}

export function publicationId({ config }: StreamInfo): string {
  return config.metadata?.[labels.id] ?? config.name;
}

export function openChangeStream({ connection, manager }: ChangesAccount, opened: StreamInfo): ChangeStream {
  const { name } = opened.config;
  const republish = copiesOf(opened.config.metadata?.[labels.table] ?? name);

  async function info(): Promise<StreamInfo> {
    const found = await manager.streams.info(name);
    if (publicationId(found) !== publicationId(opened)) throw new Error(`${name} belongs to a newer publication`);
    return found;
  }

  async function send(messages: readonly StreamMessage[], lastSeq: number): Promise<void> {
    for (const at of await pipeline(connection, republish.dest, messages, lastSeq))
      await get({ seq: lastSeq + at + 1 }, messages[at]?.id);
  }

  async function get(
    query: MsgRequest & { readonly next_by_subj?: string },
    id?: string,
  ): Promise<StoredMessage | undefined> {
    try {
      const remove = (seq: number) => manager.streams.deleteMessage(name, seq, false);
      const message = await readIntact(() => manager.streams.getMessage(name, query), remove, id);
      if (message === undefined) return undefined;
      return {
        seq: message.seq,
        subject: message.subject,
        id: message.header.get("Nats-Msg-Id"),
        body: message.string(),
      };
    } catch (error) {
      if (isApiError(error, "messageNotFound")) return undefined;
      throw error;
    }
  }

  return {
    async state() {
      const { config, state } = await info();
      const limits = [connection.nats.info?.max_payload ?? 1024 * 1024, config.max_msg_size, config.max_bytes];
      const maxBodyBytes = Math.min(...limits.filter((limit) => limit > 0)) - envelopeBytes;
      return {
        metadata: expandCursor(config.metadata ?? {}),
        firstSeq: state.first_seq,
        lastSeq: state.last_seq,
        maxBodyBytes,
      };
    },
    async updateMetadata(entries) {
      const { config } = await info();
      const metadata = { ...config.metadata, ...compressCursor(entries) };
      await manager.streams.update(name, { republish, ...config, metadata });
    },
    append: (messages, lastSeq) => append(send, messages, lastSeq),
    last: (subject) => get({ last_by_subj: subject }),
    next: (subject, afterSeq) => get({ seq: afterSeq + 1, next_by_subj: subject }),
  };
}

interface Ack {
  readonly duplicate?: boolean;
  readonly error?: { readonly description: string };
}

/**
 * Expected sequence numbers alone do not fence a batch: if another writer takes the first number, the second message
 * still passes its check. The first message is therefore sent alone, and every acknowledgement is checked. Do not use
 * Nats-Expected-Last-Msg-Id here: on nats-server 2.14.0, a mismatch stops a replicated stream with a "critical write
 * error".
 *
 * Another writer can also take a later sequence. The replay then fills the gap, unless the stream already has a newer
 * version of that row. So a row's message is sent only after its previous one has been acknowledged.
 */
async function append(
  send: ChangeStream["append"],
  messages: readonly StreamMessage[],
  lastSeq: number,
): Promise<void> {
  let start = 0;
  const subjects = new Set<string>();
  for (const [at, { subject }] of messages.entries()) {
    if (at === 1 || subjects.has(subject)) {
      await send(messages.slice(start, at), lastSeq + start);
      start = at;
      subjects.clear();
    }
    subjects.add(subject);
  }
  if (start < messages.length) await send(messages.slice(start), lastSeq + start);
}

/** Returns the positions of the messages whose copies were damaged. */
function pipeline(
  connection: Connection,
  copySubjects: string,
  messages: readonly StreamMessage[],
  lastSeq: number,
): Promise<number[]> {
  let cleanUp = (): void => undefined;
  return new Promise<number[]>((resolve, reject) => {
    const fail = (why: string): void => reject(new Error(`JetStream did not store a change: ${why}`));
    const reply = createInbox(connection.inboxPrefix);
    let missing = messages.length;
    const timer = setTimeout(fail, ackTimeoutMs, `no answer within ${ackTimeoutMs} ms`);
    const suspects: number[] = [];
    const copies = connection.subscribe(copySubjects, (copy) => {
      const at = messages.length - missing;
      if (missing > 0 && !isIntact(copy.data, () => copy.headers, messages[at]?.id)) suspects.push(at);
    });
    const subscription = connection.subscribe(reply, (answer) => {
      if (answer.data.length === 0) return fail("the stream is not available");
      const { error, duplicate } = answer.json<Ack>();
      if (error !== undefined || duplicate === true)
        return fail(error?.description ?? "its message id is still in the duplicate window");
      timer.refresh();
      if (--missing === 0) resolve(suspects);
    });
    cleanUp = () => {
      clearTimeout(timer);
      subscription.unsubscribe();
      copies.unsubscribe();
    };
    messages.forEach(({ subject, id, body }, at) => {
      const fields = headers();
      fields.set("Nats-Msg-Id", id);
      fields.set("Nats-Expected-Last-Sequence", String(lastSeq + at));
      fields.set(checksumHeader, checksumOf(Buffer.from(body)));
      connection.nats.publish(subject, body, { headers: fields, reply });
    });
  }).finally(() => cleanUp());
}

// Finds published changes that were damaged on their way to JetStream. Readers can see such a message before the
// publisher deletes it, so each one has a checksum. The publisher's replay then finds the change missing, and repeats it.

/** A message that differs between reads was damaged only on its way back. */
const readsToProveDamage = 3;

/** The stream sends the publisher a copy of each stored message, just before its acknowledgement. */
function copiesOf(table: string): { readonly src: string; readonly dest: string } {
  return { src: changeSubjects(table), dest: `foreshard.stored.${table}.>` };
}

/** `id` is the message id, if it is known. Releases before 0.4 sent only headers that NATS defines. */
function isIntact(body: Uint8Array, parseHeaders: () => MsgHdrs | undefined, id?: string): boolean {
  try {
    const fields = parseHeaders();
    if (id !== undefined && fields?.get("Nats-Msg-Id") !== id) return false;
    if (fields?.get(checksumHeader) === checksumOf(body)) return true;
    return id === undefined && (fields?.keys() ?? []).every((name) => name.startsWith("Nats-"));
  } catch {
    return false;
  }
}

/** Returns an intact message or none. Otherwise it rejects, after removing a message that is stored damaged. */
async function readIntact(
  read: () => Promise<StoredMsg | undefined>,
  remove: (seq: number) => Promise<unknown>,
  id?: string,
): Promise<StoredMsg | undefined> {
  let previous: StoredMsg | undefined;
  for (let reads = 1; ; reads++) {
    const message = await read();
    if (message === undefined || isIntact(message.data, () => message.header, id)) return message;
    if (previous !== undefined && (previous.seq !== message.seq || Buffer.compare(previous.data, message.data) !== 0))
      throw new Error("replies from NATS are damaged; check the network");
    previous = message;
    if (reads < readsToProveDamage) continue;
    await remove(message.seq);
    throw new Error(`message ${message.seq} was damaged on its way to NATS; publishing its change again`);
  }
}

// Fits a publication's cursor into the 128 KiB that NATS allows for a stream's metadata. Only the cursor of a table with
// thousands of fragments needs to be compressed.

const maxPlainLength = 120 * 1024;
/** Not a character of base64url. */
const compressedPrefix = "~";

export function compressCursor(metadata: Metadata): Metadata {
  const cursor = metadata[labels.cursor] ?? "";
  if (cursor.length <= maxPlainLength) return metadata;
  const compressed = deflateRawSync(Buffer.from(cursor, "base64url")).toString("base64url");
  return { ...metadata, [labels.cursor]: compressedPrefix + compressed };
}

export function expandCursor(metadata: Metadata): Metadata {
  const stored = metadata[labels.cursor] ?? "";
  if (!stored.startsWith(compressedPrefix)) return metadata;
  const cursor = inflateRawSync(Buffer.from(stored.slice(compressedPrefix.length), "base64url"));
  return { ...metadata, [labels.cursor]: cursor.toString("base64url") };
}
