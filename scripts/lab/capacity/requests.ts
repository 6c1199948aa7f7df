// The table and the request mixes of capacity measurements, sent through the client library or to routers.

import { connect, FaultError } from "../../../cluster/client/index.js";
import { isFields } from "../../../src/kernel/fields.js";
import { IdMap } from "../../../src/kernel/id-map.js";
import { packMessage, unpack } from "../../../src/kernel/msgpack.js";
import { subjects } from "../../../src/names/subjects.js";
import type { Login } from "../live/query-client.js";
import { keyOf } from "../load/keys.js";
import { type PreparedRequest, SocketClient } from "./socket-client.js";

export const tableName = "rows";
export const document = { amount: 1, text: "".padEnd(980, "abcdefghijklmnopqrstuvwxyz0123456789") };
const scanRows = 50;
const aggregates = [{ fn: "sum", field: "amount" }] as const;
/** How long past its deadline a request to a router is counted as unanswered. */
const replyGraceMs = 3000;

type Operation = "get" | "put" | "scan" | "aggregate";

/** Each request draws one entry at random. Scans and aggregates examine 50 rows. */
export const mixes = {
  read: ["get"],
  write: ["put"],
  mixed: ["get", "get", "get", "get", "put"],
  scan: ["scan", "aggregate", "aggregate", "get", "get"],
} as const satisfies Record<string, readonly Operation[]>;
export type Mix = keyof typeof mixes;

/** Nodes count a range read once for each fragment that it touches. */
export function queriesPerRequest(mix: Mix, fragments: number, rowsPerFragment: number): number {
  const operations: readonly Operation[] = mixes[mix];
  const ranges = operations.filter((operation) => operation === "scan" || operation === "aggregate").length;
  const crossing = ((fragments - 1) * (scanRows - 1)) / (fragments * rowsPerFragment);
  return 1 + (crossing * ranges) / operations.length;
}

export const paths = ["library", "router"] as const;
export type Path = (typeof paths)[number];

export interface SenderOptions {
  readonly login: Login & { readonly inboxPrefix?: string };
  readonly via: Path;
  readonly deadlineMs: number;
}

/** Receives the error code, or nothing on success. */
export type Done = (code?: string) => void;
export type Sender = (operation: Operation, row: number, done: Done) => void;

export function openSender(options: SenderOptions): Promise<Sender> {
  return options.via === "library" ? librarySender(options) : routerSender(options);
}

async function librarySender({ login, deadlineMs }: SenderOptions): Promise<Sender> {
  const credentials = `${encodeURIComponent(login.user)}:${encodeURIComponent(login.pass)}`;
  const client = await connect({ servers: login.servers.map((server) => `nats://${credentials}@${server}`) });
  const table = client.table(tableName);
  const options = { deadlineMs };
  const keys: string[] = [];
  const keyAt = (row: number): string => (keys[row] ??= keyOf(row));
  const calls: Record<Operation, (row: number) => Promise<unknown>> = {
    get: (row) => table.get(keyAt(row), options),
    put: (row) => table.put(keyAt(row), document, options),
    scan: (row) => table.page(scanOf(row, deadlineMs)),
    aggregate: (row) => table.aggregate(aggregateOf(row, deadlineMs)),
  };
  await calls.get(0);
  return (operation, row, done) =>
    void calls[operation](row).then(
      (result) => done(result ? undefined : "MISSING_ROW"),
      (error) => done(error instanceof FaultError ? error.code : String(error)),
    );
}

async function routerSender({ login, deadlineMs }: SenderOptions): Promise<Sender> {
  const pending = new IdMap<Done>();
  const bodies: Record<Operation, (row: number) => object> = {
    get: (row) => ({ key: keyOf(row), deadlineMs }),
    put: (row) => ({ key: keyOf(row), doc: document, deadlineMs }),
    scan: (row) => scanOf(row, deadlineMs),
    aggregate: (row) => aggregateOf(row, deadlineMs),
  };
  const prepared: Record<Operation, PreparedRequest[]> = { get: [], put: [], scan: [], aggregate: [] };
  /** Rejections are identical, so the last one need not be decoded again. */
  let lastError = { bytes: Buffer.alloc(0), code: "NO_RESPONDERS" };
  const codeOf = (bytes: Buffer, start: number, end: number): string | undefined => {
    if (end - start === lastError.bytes.length && lastError.bytes.compare(bytes, start, end) === 0)
      return lastError.code;
    const data = bytes.subarray(start, end);
    const code = errorCodeOf(data);
    if (code !== undefined) lastError = { bytes: Buffer.from(data), code };
    return code;
  };
  const finish = (id: number, code: string | undefined): void => {
    pending.get(id)?.(code);
    pending.delete(id);
  };
  const client = await SocketClient.open(login, (id, bytes, start, end) => finish(id, codeOf(bytes, start, end)));
  let lastId = 0;
  let expiredId = 0;
  const expireUpTo = (id: number): void => {
    while (expiredId < id) finish(++expiredId, "NO_REPLY");
  };
  setInterval(() => setTimeout(expireUpTo, deadlineMs + replyGraceMs, lastId).unref(), 250).unref();
  return (operation, row, done) => {
    pending.set(++lastId, done);
    prepared[operation][row] ??= client.prepare(
      subjects.query(tableName, operation),
      packMessage(bodies[operation](row)),
    );
    client.send(prepared[operation][row], lastId);
  };
}

function scanOf(row: number, deadlineMs: number) {
  return { from: keyOf(row), to: keyOf(row + scanRows), limit: scanRows, deadlineMs };
}

function aggregateOf(row: number, deadlineMs: number) {
  return { from: keyOf(row), to: keyOf(row + scanRows), aggregates, deadlineMs };
}

function errorCodeOf(data: Uint8Array): string | undefined {
  if (data.length === 0) return "NO_RESPONDERS";
  const reply = unpack(data);
  if (!reply.ok || !isFields(reply.value)) return "BAD_REPLY";
  if (isFields(reply.value.fault)) return String(reply.value.fault.code);
  return reply.value.row === null ? "MISSING_ROW" : undefined;
}
