// The functions of the thread that serves a node's checkpoints, fetches those of others, and receives uploads.
// A transfer that has been idle for a minute is forgotten, and its folder deleted.

import * as fs from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { FetchProgress } from "../../../src/base/kernel/effect.js";
import { unpackInPlace } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { behindRequests, lowerThreadPriority } from "../../platform/thread-priority.js";
import { IoBudget } from "../../store/io.js";
import { type Connection, openConnection } from "../connection.js";
import { type Incoming, incomingOf, openClientImports } from "../incoming.js";
import type { NatsAddress } from "../nats-address.js";
import { Download } from "./download.js";
import { linkTo } from "./link.js";
import {
  checksumBytes,
  type FileList,
  type FileRequest,
  fileRequest,
  maxPieceBytes,
  offeredName,
  replyWith,
  sealReply,
} from "./protocol.js";
import { Reception } from "./upload.js";

export interface Setup {
  readonly node: string;
  readonly address: NatsAddress;
  readonly dir: string;
  /** The cells of the node's `IoBudget`. */
  readonly budget: Float64Array;
}

export type OfferState = "pending" | "ready" | "failed";

interface Transfer {
  readonly folder: string;
  readonly state?: OfferState;
  readonly download?: Download;
  readonly reception?: Reception;
  /** Counted instead of timed, so that a frozen process does not forget its transfers when it wakes. */
  idleTicks: number;
}

const expiry = { tickMs: 20_000, ticks: 3 };
/** By the name of their folder. */
const transfers = new Map<string, Transfer>();
/** Serves every reply, because the connection copies it at once. */
const piece = Buffer.allocUnsafeSlow(maxPieceBytes + checksumBytes);
let connecting: Promise<Connection> | undefined;

lowerThreadPriority(behindRequests);

setInterval(() => {
  for (const [name, transfer] of transfers) if (++transfer.idleTicks > expiry.ticks) discard(name);
}, expiry.tickMs).unref();

export async function offer({ setup, name, state }: { setup: Setup; name: string; state: OfferState }): Promise<void> {
  transfers.set(offeredName(name), { folder: join(setup.dir, offeredName(name)), state, idleTicks: 0 });
  await connect(setup);
}

interface Fetch {
  readonly setup: Setup;
  readonly source: string;
  readonly name: string;
  readonly maxBytes: number;
}

/** Complete files do not expire before `verified` is called. */
export async function fetch({ setup, source, name, maxBytes }: Fetch): Promise<FetchProgress> {
  try {
    const folder = join(setup.dir, name);
    const download = transfers.get(name)?.download ?? downloadOf(await connect(setup), setup, source, name);
    const transfer = { folder, download, idleTicks: Number.NEGATIVE_INFINITY };
    transfers.set(name, transfer);
    const progress = await download.advance(maxBytes);
    if (progress.bytes < progress.totalBytes) transfer.idleTicks = 0;
    return progress;
  } catch (error) {
    discard(name);
    return { failure: error instanceof Error ? error.message : String(error) };
  }
}

/** Resolves once a client has sent all files, or with false if the name is in use. */
export async function receive({ setup, name }: { setup: Setup; name: string }): Promise<boolean> {
  if (transfers.has(name)) return false;
  const folder = join(setup.dir, name);
  const reception = new Reception(folder);
  transfers.set(name, { folder, reception, idleTicks: 0 });
  await Promise.all([connect(setup), reception.completed]);
  return true;
}

export function verified(name: string): void {
  const transfer = transfers.get(name);
  if (transfer !== undefined) transfer.idleTicks = 0;
  if (transfer?.reception !== undefined) transfer.reception.isVerified = true;
}

/** The files then stay for long enough to be kept. */
export function isReceived(name: string): boolean {
  const isVerified = transfers.get(name)?.reception?.isVerified === true;
  if (isVerified) verified(name);
  return isVerified;
}

export function keep(name: string): void {
  transfers.delete(name);
}

export function discard(name: string): void {
  const transfer = transfers.get(name);
  transfers.delete(name);
  transfer?.reception?.abandon();
  if (transfer !== undefined) fs.rm(transfer.folder, { recursive: true, force: true }, () => undefined);
}

function connect(setup: Setup): Promise<Connection> {
  const { address, node } = setup;
  connecting ??= openConnection({
    address,
    name: `${node}-files`,
    waitOnFirstConnect: false,
    reusesBuffers: true,
  }).then((opened) => {
    if (!opened.ok) {
      connecting = undefined;
      throw new Error(opened.fault.message);
    }
    const take = (incoming: Incoming): void => void serve(opened.value, incoming, setup).catch(() => undefined);
    for (const subject of [subjects.files(node), subjects.clientFiles(node)])
      opened.value.subscribe(subject, (message) => take(incomingOf(message)));
    openClientImports(opened.value).subscribe(subjects.clientFiles(node), take);
    return opened.value;
  });
  return connecting;
}

async function pace({ budget }: Setup, bytes: number): Promise<void> {
  const waitMs = new IoBudget(budget).reserveForCopy(bytes);
  if (waitMs >= 1) await sleep(waitMs);
}

function downloadOf(connection: Connection, setup: Setup, source: string, name: string): Download {
  const link = { ...linkTo(connection, subjects.files(source)), pace: (bytes: number) => pace(setup, bytes) };
  return new Download(link, name, join(setup.dir, name));
}

async function serve(connection: Connection, { msg, reply }: Incoming, setup: Setup): Promise<void> {
  if (!reply) return;
  try {
    const unpacked = unpackInPlace(msg.data);
    const request = fileRequest.parse(unpacked.ok && unpacked.value);
    if (request.kind === "read") await pace(setup, request.length);
    if (request.kind !== "write" && request.kind !== "finish") return connection.publish(reply, give(request));
    // The piece's bytes do not outlast an await.
    const answer = await take(request);
    if (request.kind === "write") await pace(setup, request.bytes.length);
    connection.publish(reply, answer);
  } catch {
    connection.publish(reply);
  }
}

/** Throws if this node does not know the transfer. */
function use(name: string): Transfer {
  const transfer = transfers.get(name);
  if (transfer === undefined || transfer.state === "failed") throw new Error("no such transfer");
  transfer.idleTicks = 0;
  return transfer;
}

async function take(request: Extract<FileRequest, { kind: "write" | "finish" }>): Promise<Buffer> {
  const reception = transfers.get(request.name)?.reception && use(request.name).reception;
  // A client may ask before the node's thread has heard of the upload.
  if (request.kind === "finish" && request.files === undefined) return replyWith(reception === undefined ? null : true);
  if (reception === undefined) throw new Error("no such upload");
  if (request.kind === "write") return replyWith(await reception.write(request));
  reception.finish(request.files ?? []);
  return replyWith(reception.isVerified);
}

function give(request: Extract<FileRequest, { kind: "list" | "read" | "done" }>): Buffer {
  const { folder, state } = use(offeredName(request.name));
  if (request.kind === "done") discard(offeredName(request.name));
  if (request.kind !== "read")
    return replyWith(
      request.kind === "list" && state === "ready" ? fs.readdirSync(folder).map((file) => entryOf(folder, file)) : null,
    );
  const reply = piece.subarray(0, request.length + checksumBytes);
  const fd = fs.openSync(join(folder, request.file), "r");
  try {
    if (fs.readSync(fd, reply, 0, request.length, request.offset) < request.length) throw new Error("end of file");
  } finally {
    fs.closeSync(fd);
  }
  return sealReply(reply);
}

/** A checkpoint's table and blob files are links to those of its instance. */
function entryOf(folder: string, file: string): FileList[number] {
  const { size, ino, mtimeNs } = fs.statSync(join(folder, file), { bigint: true });
  return {
    file,
    bytes: Number(size),
    ...(/\.(sst|blob)$/.test(file) && { tag: `${ino.toString(36)}-${mtimeNs.toString(36)}` }),
  };
}
