// Starts, stops and lists publications, and keeps a publisher running for each.
// The client that reads the tables is opened on first use, because most clusters publish nothing.

import { setTimeout as sleep } from "node:timers/promises";
import type { StreamInfo } from "nats";
import { changeStreamOf, changeSubjects } from "../../src/api/protocol/change-subjects.js";
import type { BodyOf } from "../../src/api/protocol/operations.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { publisherUser } from "../../src/base/names/users.js";
import { type Client, connect, FaultError } from "../client/index.js";
import type { EngineAccess } from "../nats-server/access.js";
import type { Boundary } from "../platform/boundary.js";
import type { Log } from "../platform/log.js";
import { openConnection } from "../runtime/connection.js";
import { labels } from "./change-stream.js";
import { openGateway, removePriorityGroups } from "./gateway.js";
import { type ChangesAccount, isApiError, listChangeStreams, openChangeStream, streamConfigOf } from "./jetstream.js";
import { PublisherLeases } from "./leases.js";
import { Publisher } from "./publisher.js";
import { estimatePastBytes, initialMetadata } from "./setup.js";

type Handler<O extends "publishChanges" | "unpublishChanges" | "publications"> = (
  body: BodyOf<O>,
) => Promise<Result<object>>;

export interface Publications {
  readonly publishChanges: Handler<"publishChanges">;
  readonly unpublishChanges: Handler<"unpublishChanges">;
  readonly publications: Handler<"publications">;
  /** Takes over publications that have no publisher, from now until `close`. */
  resume(): Promise<void>;
  close(): Promise<void>;
}

export interface PublicationPorts {
  readonly access: Pick<EngineAccess, "client" | "publisher" | "copies">;
  /** Path of the credentials file for external NATS servers. */
  readonly creds: string | undefined;
  readonly boundary: Boundary;
  readonly log: Log;
}

interface Opened extends ChangesAccount {
  readonly leases: PublisherLeases;
}

const renewEveryMs = 3000;
/** While nothing is published, the list only reveals another machine's new publications. */
const discoverEveryMs = 12_000;
const MiB = 1024 * 1024;

export function createPublications({ access, creds, boundary, log }: PublicationPorts): Publications {
  // Only servers configured by Foreshard have the account CHANGES and export it as a domain.
  const hasOwnAccount = access.publisher.user === publisherUser;
  const closing = new AbortController();
  let opening: Promise<Result<Opened>> | undefined;
  let reading: Promise<Client> | undefined;
  let isUnused = false;

  async function open(): Promise<Result<Opened>> {
    const connection = await openConnection({
      address: access.publisher,
      name: "foreshard-publisher",
      waitOnFirstConnect: false,
      boundary,
    });
    if (!connection.ok) return connection;
    const manager = await connection.value.nats.jetstreamManager({ checkAPI: false });
    const account = { connection: connection.value, manager };
    if (hasOwnAccount) openGateway({ ...account, users: async () => (await reader()).cluster.users() });
    return ok({ ...account, leases: new PublisherLeases(connection.value) });
  }
  function reader(): Promise<Client> {
    closing.signal.throwIfAborted();
    const { servers, user, pass, tls, inboxPrefix } = access.client;
    reading ??= connect({
      servers,
      inboxPrefix,
      name: "foreshard-publisher",
      ...(user === undefined ? {} : { user }),
      ...(pass === undefined ? {} : { pass }),
      ...(tls === undefined ? {} : { tls }),
      ...(access.client.creds === undefined || creds === undefined ? {} : { creds }),
    });
    reading.catch(() => {
      reading = undefined;
    });
    return reading;
  }
  async function opened(): Promise<Result<Opened>> {
    opening ??= open().catch((error: unknown) => fail("UNAVAILABLE", messageOf(error)));
    const found = await opening;
    if (!found.ok) opening = undefined;
    return found;
  }

  function acquire(account: Opened, table: string, info: StreamInfo): Promise<void> {
    isUnused = false;
    const onError = (why: string): void => log("warn", "changesNotPublished", { table, why });
    return account.leases.acquire(info, async () => {
      if (hasOwnAccount)
        await removePriorityGroups(account, info.config.name).catch((error) => onError(messageOf(error)));
      const source = await reader();
      return () => new Publisher(table, { source, stream: openChangeStream(account, info), onError });
    });
  }

  async function renew(account: Opened): Promise<Result<object>> {
    const streams = await account.leases.retain(() => listChangeStreams(account));
    isUnused = streams.size === 0;
    await Promise.all([...streams].map(([table, info]) => acquire(account, table, info)));
    return ok({});
  }

  async function publish(account: Opened, options: BodyOf<"publishChanges">): Promise<Result<object>> {
    const { table, past, maxBytes } = options;
    const source = await reader();
    if (!(await source.cluster.tables()).some(({ name }) => name === table))
      return fail("UNKNOWN_TABLE", `there is no table ${table}; run foreshard table list to see all tables`);
    const exists = fail("EXISTS", `${table} already publishes its changes; see foreshard changes list`);
    if ((await listChangeStreams(account)).has(table)) return exists;
    const neededBytes = past ? await estimatePastBytes(source, table) : 0;
    if (neededBytes > maxBytes) {
      const sizes = `about ${Math.ceil(neededBytes / MiB)} MiB, but the stream would keep ${Math.floor(maxBytes / MiB)} MiB`;
      return fail("NOT_POSSIBLE", `the rows of ${table} need ${sizes}; raise --max-bytes, or publish without --past`, {
        neededBytes,
      });
    }
    const config = streamConfigOf(table, await initialMetadata(source, options), maxBytes, access.copies);
    try {
      await acquire(account, table, await account.manager.streams.add(config));
    } catch (error) {
      if (isApiError(error, "streamExists")) return exists;
      if (!/insufficient storage/.test(messageOf(error))) throw error;
      const why = `NATS has no room to reserve ${Math.ceil(maxBytes / MiB)} MiB for the changes of ${table}`;
      return fail("ENGINE", `${why}; lower --max-bytes, or give its servers more disk space`);
    }
    return ok({ stream: changeStreamOf(table), subjects: changeSubjects(table) });
  }

  async function unpublish(account: Opened, table: string): Promise<Result<object>> {
    const info = (await listChangeStreams(account)).get(table);
    if (info === undefined) return fail("NOT_FOUND", `${table} does not publish its changes`);
    await account.leases.revoke(info);
    await account.manager.streams.delete(info.config.name).catch((error: unknown) => {
      if (!isApiError(error, "streamNotFound")) throw error;
    });
    return ok({ stopped: table });
  }

  async function list(account: Opened): Promise<Result<object>> {
    const lines = [...(await listChangeStreams(account))].map(async ([table, info]) => {
      const { name: stream, max_bytes: maxBytes, metadata = {} } = info.config;
      const { messages, bytes, consumer_count: consumers, first_seq: firstSeq } = info.state;
      const truncatedAt = Number(metadata[labels.truncatedAt] ?? "");
      const status =
        (await account.leases.status(info)) ??
        (await acquire(account, table, info).then(() => account.leases.status(info)));
      return {
        table,
        stream,
        messages,
        bytes,
        consumers,
        maxBytes,
        domain: hasOwnAccount ? "changes" : null,
        before: metadata[labels.before] === "true",
        ...(truncatedAt > 0 && truncatedAt >= firstSeq ? { pastTruncated: true } : {}),
        ...(status ?? { why: "no supervisor is publishing it" }),
      };
    });
    return ok({ publications: await Promise.all(lines) });
  }

  async function withAccount(work: (account: Opened) => Promise<Result<object>>): Promise<Result<object>> {
    try {
      const account = await opened();
      return account.ok ? await work(account.value) : account;
    } catch (error) {
      if (error instanceof FaultError) return fail(error.code, error.message);
      return fail("ENGINE", `JetStream rejected the request: ${messageOf(error)}`);
    }
  }

  // Readers need the gateway as soon as the cluster is up.
  void opened();
  return {
    publishChanges: (options) => withAccount((account) => publish(account, options)),
    unpublishChanges: ({ table }) => withAccount((account) => unpublish(account, table)),
    publications: () => withAccount(list),
    async resume() {
      const { signal } = closing;
      for (let wasOk = true; !signal.aborted;) {
        const renewed = await withAccount(renew);
        if (!renewed.ok && wasOk && !signal.aborted) log("warn", "changesNotPublished", { why: renewed.fault.message });
        wasOk = renewed.ok;
        for (let waitedMs = 0; waitedMs < (isUnused ? discoverEveryMs : renewEveryMs); waitedMs += renewEveryMs)
          await sleep(renewEveryMs, undefined, { signal }).catch(() => undefined);
      }
    },
    async close() {
      closing.abort();
      const account = await opening;
      if (account?.ok === true) await account.value.leases.close();
      await (await reading?.catch(() => undefined))?.close();
      if (account?.ok === true) await account.value.connection.close();
    },
  };
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
