// A small real cluster for tests with invalid requests. Sends raw requests, checks rejections, and verifies that the
// hosts survive, an acknowledged row remains, and only primaries have written to the logs.

import assert from "node:assert/strict";
import { join } from "node:path";
import { connect, headers, type Msg, type MsgHdrs, type NatsConnection } from "nats";
import { type Client, connect as connectClient } from "../../cluster/client/index.js";
import { directorySchema } from "../../cluster/logins/directory.js";
import { loadCredentials } from "../../cluster/nats-server/credentials.js";
import { tlsOptionsOf } from "../../cluster/runtime/nats-address.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions } from "../../cluster/supervisor/options.js";
import type { RunningCluster } from "../../cluster/supervisor/running.js";
import type { FaultCode, Result } from "../../src/base/kernel/fault.js";
import { ok } from "../../src/base/kernel/fault.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { decodeLeaseRecord } from "../../src/control/ledger/lease-record.js";
import { decodeLedgerRecord } from "../../src/control/ledger/record.js";
import { decodeSnapshotPart } from "../../src/control/ledger/snapshot.js";
import { decodeVersionRecord } from "../../src/control/ledger/version-record.js";
import { decodeRecord } from "../../src/data/fragment/record.js";
import { decodeRollup } from "../../src/prediction/load/rollup.js";
import { decodeSample } from "../../src/prediction/load/sample.js";
import { decodeShared } from "../../src/replication/log/shared-message.js";
import { Bench, unwrap } from "../cluster/nats-server/support.js";
import { hangMs } from "../hang.js";
import { testHash } from "../hash.js";

export type Fields = Record<string, unknown>;
export const bytesOf = (...parts: (number | string | Uint8Array)[]): Uint8Array =>
  Buffer.concat(parts.map((part) => (typeof part === "number" ? Uint8Array.of(part) : Buffer.from(part))));

/** Row that is written and acknowledged before anything hostile happens. */
const witness = { key: "witness", doc: { still: "here" } } as const;

/** The decoder for each stream's messages. */
const contents: readonly (readonly [prefix: string, reads: (bytes: Uint8Array) => Result<unknown>])[] = [
  ["FORESHARD_LOG_", (bytes) => (decodeShared(bytes, testHash).ok ? ok(undefined) : decodeRecord(bytes, testHash))],
  ["FORESHARD_LEDGER_", decodeLedgerRecord],
  ["FORESHARD_SNAPSHOT_", decodeSnapshotPart],
  ["FORESHARD_LEASE", (bytes) => (decodeVersionRecord(bytes).ok ? ok(undefined) : decodeLeaseRecord(bytes))],
  ["FORESHARD_LOAD", decodeSample],
  ["FORESHARD_HISTORY", decodeRollup],
  ["FORESHARD_AUDIT", decodeNote],
  ["FORESHARD_LOGINS", (bytes) => ok(directorySchema.parse(JSON.parse(Buffer.from(bytes).toString())))],
];

function decodeNote(bytes: Uint8Array): Result<unknown> {
  const note: unknown = JSON.parse(Buffer.from(bytes).toString("utf8"));
  const isNote = typeof note === "object" && note !== null && "phase" in note && "op" in note;
  return isNote ? { ok: true, value: note } : { ok: false, fault: { code: "UNDECODABLE", message: "no note" } };
}

export class GuardedCluster extends Bench {
  /** Crashes and restarts reported by the supervisor. */
  readonly notices: string[] = [];
  private running: RunningCluster | undefined;
  private wire: NatsConnection | undefined;
  private library: Client | undefined;
  private inside: NatsConnection | undefined;

  private wish: Record<string, unknown> = {};

  /** Starts a cluster with a table `kept` that holds the witness. */
  async begin(more: Record<string, unknown> = {}): Promise<void> {
    const dataDir = join(await this.folder(), "data");
    this.wish = { dataDir, port: 0, control: 1, logGroups: 2, page: "off", ...more };
    await this.start();
    await this.client.admin.createTable({ name: "kept", fragments: 4 });
    await this.client.table("kept").put(witness.key, witness.doc);
  }

  /** Stops the cluster cleanly and restarts it on the same folder. */
  async restart(change: Record<string, unknown> = {}): Promise<void> {
    await this.library?.close();
    await this.cluster.stop();
    this.wish = { ...this.wish, ...change };
    await this.start();
  }

  private async start(): Promise<void> {
    const options = unwrap(decodeOptions(this.wish));
    this.running = unwrap(await startCluster(options, { onNotice: (notice) => this.notices.push(notice) }));
    this.wire = await this.user();
    this.library = await connectClient({ servers: this.cluster.natsUrl, ...this.certified });
  }

  /** The hosts' TLS settings, if the cluster uses TLS. */
  private get certified(): { readonly tls?: { ca: string; cert: string; key: string } } {
    const { tlsCa: ca, tlsCert: cert, tlsKey: key } = this.wish;
    return typeof ca === "string" && typeof cert === "string" && typeof key === "string"
      ? { tls: { ca, cert, key } }
      : {};
  }

  get cluster(): RunningCluster {
    assert.ok(this.running !== undefined, "the cluster runs");
    return this.running;
  }
  get nats(): NatsConnection {
    assert.ok(this.wire !== undefined, "a client is connected");
    return this.wire;
  }
  get client(): Client {
    assert.ok(this.library !== undefined, "the library is connected");
    return this.library;
  }

  /** A plain NATS client, as the user of the printed URL or as another one. */
  async user(as?: { readonly user: string; readonly pass: string }): Promise<NatsConnection> {
    const url = new URL(this.cluster.natsUrl);
    const { user, pass } = as ?? { user: url.username, pass: url.password };
    const made = await connect({
      servers: url.host,
      user,
      pass,
      reconnect: false,
      ...tlsOptionsOf(this.certified.tls, []),
      ...(as === undefined ? {} : { inboxPrefix: `_INBOX_${user}` }),
    });
    this.ends.push(() => made.close());
    return made;
  }

  /** Connects as the internal user, to inspect the streams. */
  async insider(): Promise<NatsConnection> {
    if (this.inside !== undefined) return this.inside;
    const { core } = unwrap(await loadCredentials(this.cluster.dataDir));
    const made = await connect({
      servers: new URL(this.cluster.natsUrl).host,
      ...core,
      reconnect: false,
      ...tlsOptionsOf(this.certified.tls, []),
    });
    this.ends.push(() => made.close());
    this.inside = made;
    return made;
  }

  /** Sends raw bytes and decodes the reply according to its content type. */
  async raw(subject: string, body: Uint8Array | string, type?: string, more?: MsgHdrs): Promise<Fields> {
    const named = more ?? headers();
    if (type !== undefined) named.set("Content-Type", type);
    return answerOf(await this.nats.request(subject, body, { headers: named, timeout: hangMs }));
  }
  json(subject: string, body: unknown): Promise<Fields> {
    return this.raw(subject, JSON.stringify(body), "application/json");
  }
  msgpack(subject: string, body: unknown): Promise<Fields> {
    return this.raw(subject, pack(body));
  }

  /** Log positions of writes. Primary markers are excluded, because they depend on lease timing. */
  async writesInLogs(): Promise<string[]> {
    const writes: string[] = [];
    const manager = await (await this.insider()).jetstreamManager();
    for await (const { config, state } of manager.streams.list()) {
      if (!config.name.startsWith("FORESHARD_LOG_")) continue;
      for (let seq = state.first_seq; seq > 0 && seq <= state.last_seq; seq++) {
        const stored = await manager.streams.getMessage(config.name, { seq }).catch(() => undefined);
        const record = stored === undefined ? undefined : decodeRecord(stored.data, testHash);
        if (record?.ok !== true || record.value.kind === "data") writes.push(`${config.name} ${seq}`);
      }
    }
    assert.ok(writes.length > 0, "writes to judge: the witness at least");
    return writes;
  }

  /** Checks that every message of every stream decodes, so that no client message was stored. */
  async assertStreamsPure(): Promise<void> {
    const manager = await (await this.insider()).jetstreamManager();
    let judged = 0;
    for await (const { config, state } of manager.streams.list()) {
      const [, reads] = contents.find(([prefix]) => config.name.startsWith(prefix)) ?? [];
      assert.ok(reads !== undefined, `unexpected stream: ${config.name}`);
      for (let seq = state.first_seq; seq > 0 && seq <= state.last_seq; seq++) {
        const stored = await manager.streams.getMessage(config.name, { seq }).catch(() => undefined);
        if (stored === undefined) continue;
        assert.ok(reads(stored.data).ok, `${config.name} ${seq} holds ${Buffer.from(stored.data).toString("latin1")}`);
        judged++;
      }
    }
    assert.ok(judged >= 5, `only ${judged} messages were judged`);
  }

  /** Checks that no host crashed and that the acknowledged row can be read. */
  async assertUnharmed(): Promise<void> {
    assert.deepEqual(this.notices, [], "something died");
    const { row } = await this.json("foreshard.query.kept.get", { key: witness.key });
    assert.deepEqual(rowOf(row).doc, witness.doc);
    assert.deepEqual((await this.client.table("kept").get(witness.key))?.doc, witness.doc);
  }

  private readonly ends: (() => Promise<unknown>)[] = [];

  override async close(): Promise<void> {
    await this.library?.close();
    for (const end of this.ends.splice(0)) await end();
    await this.running?.stop();
    await super.close();
  }
}

export function answerOf(msg: Msg): Fields {
  const text = msg.headers?.get("Content-Type") === "application/json";
  const body: unknown = text ? msg.json() : unwrap(unpack(msg.data));
  assert.ok(typeof body === "object" && body !== null && !Array.isArray(body), "an answer is an object");
  return body as Fields;
}

export interface Told {
  readonly code: string;
  readonly message: string;
  readonly detail?: Fields;
}

/** Returns the error of a reply. Its message must not be a stack trace or a raw runtime error. */
export function told(answer: Fields): Told {
  const { fault } = answer;
  assert.ok(typeof fault === "object" && fault !== null, `should be refused: ${JSON.stringify(answer).slice(0, 200)}`);
  const { code, message } = fault as Told;
  assert.ok(typeof code === "string" && typeof message === "string" && message.length > 10, JSON.stringify(fault));
  assert.ok(message.length < 1000, "the sentence is short enough to read");
  assert.doesNotMatch(message, /\n\s+at |\[object|Maximum call stack|cannot read prop/i);
  return fault as Told;
}

export function refusedWith(answer: Fields, code: FaultCode, words: RegExp): void {
  const { code: found, message } = told(answer);
  assert.equal(found, code, message);
  assert.match(message, words);
}

export function rowOf(row: unknown): { readonly key: unknown; readonly version: number; readonly doc: Fields } {
  assert.ok(typeof row === "object" && row !== null && "doc" in row && "version" in row, `no row: ${row}`);
  return row as { key: unknown; version: number; doc: Fields };
}
