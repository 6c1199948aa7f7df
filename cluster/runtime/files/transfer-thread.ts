// The functions of the thread that serves a node's checkpoints and fetches those of others.
// A transfer that has been idle for a minute is forgotten, and its folder deleted.

import * as fs from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Msg } from "nats";
import type { FetchProgress } from "../../../src/base/kernel/effect.js";
import { pack, unpack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { behindRequests, lowerThreadPriority } from "../../platform/thread-priority.js";
import { IoBudget } from "../../store/io.js";
import { type Connection, openConnection } from "../connection.js";
import type { NatsAddress } from "../nats-address.js";
import { Download } from "./download.js";
import { checksumBytes, fileRequest, maxPieceBytes, offeredName, sealReply } from "./protocol.js";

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
  /** Counted instead of timed, so that a frozen process does not forget its transfers when it wakes. */
  idleTicks: number;
}

const expiry = { tickMs: 20_000, ticks: 3 };
const requestTimeoutMs = 3000;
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

export function verified(name: string): void {
  const transfer = transfers.get(name);
  if (transfer !== undefined) transfer.idleTicks = 0;
}

export function keep(name: string): void {
  transfers.delete(name);
}

export function discard(name: string): void {
  const transfer = transfers.get(name);
  transfers.delete(name);
  if (transfer !== undefined) fs.rm(transfer.folder, { recursive: true, force: true }, () => undefined);
}

function connect(setup: Setup): Promise<Connection> {
  const { address, node } = setup;
  connecting ??= openConnection({ address, name: `${node}-files`, waitOnFirstConnect: false }).then((opened) => {
    if (!opened.ok) {
      connecting = undefined;
      throw new Error(opened.fault.message);
    }
    opened.value.subscribe(subjects.files(node), (message) => {
      void serve(message, setup)
        .catch(() => message.respond())
        .catch(() => undefined);
    });
    return opened.value;
  });
  return connecting;
}

async function pace({ budget }: Setup, bytes: number): Promise<void> {
  const waitMs = new IoBudget(budget).reserveForCopy(bytes);
  if (waitMs >= 1) await sleep(waitMs);
}

function downloadOf(connection: Connection, setup: Setup, source: string, name: string): Download {
  const link = {
    request: async (request: unknown) =>
      (await connection.nats.request(subjects.files(source), pack(request), { timeout: requestTimeoutMs })).data,
    pace: (bytes: number) => pace(setup, bytes),
    pieceBytes: Math.min(maxPieceBytes, connection.maxBodyBytes() - checksumBytes),
    retryMs: 50,
  };
  return new Download(link, name, join(setup.dir, name));
}

/** Rejects if this node does not have what is asked for. */
async function serve(message: Msg, setup: Setup): Promise<unknown> {
  const unpacked = unpack(message.data);
  const request = fileRequest.parse(unpacked.ok && unpacked.value);
  const transfer = transfers.get(offeredName(request.name));
  if (transfer === undefined || transfer.state === "failed") throw new Error("no such checkpoint");
  const { folder, state } = transfer;
  transfer.idleTicks = 0;
  if (request.kind === "read") {
    await pace(setup, request.length);
    const reply = piece.subarray(0, request.length + checksumBytes);
    const fd = fs.openSync(join(folder, request.file), "r");
    try {
      if (fs.readSync(fd, reply, 0, request.length, request.offset) < request.length) throw new Error("end of file");
    } finally {
      fs.closeSync(fd);
    }
    return message.respond(sealReply(reply));
  }
  if (request.kind === "done") discard(offeredName(request.name));
  const isListed = request.kind === "list" && state === "ready";
  const sizeOf = (file: string) => ({ file, bytes: fs.statSync(join(folder, file)).size });
  const list = pack(isListed ? fs.readdirSync(folder).map(sizeOf) : null);
  return message.respond(sealReply(Buffer.concat([list, Buffer.alloc(checksumBytes)])));
}
