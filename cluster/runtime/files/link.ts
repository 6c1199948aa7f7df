// The requests of one transfer to a node.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import { packMessage } from "../../../src/base/kernel/msgpack.js";
import type { Connection } from "../connection.js";
import { type FileRequest, maxPieceBytes, payloadOf } from "./protocol.js";

export interface Link {
  /** Rejects without a reply in time. */
  request(request: FileRequest): Promise<Bytes>;
  readonly pieceBytes: number;
  readonly retryMs: number;
}

export const piecesInFlight = 4;
export const triesPerRequest = 4;
const timeoutMs = 3000;
/** A client is not told that the node has yet to subscribe. */
const firstTimeoutMs = 300;
const envelopeBytes = 256;

/** A piece of an upload goes to several nodes. */
let packed: { readonly request: FileRequest; readonly body: Bytes } | undefined;

export function linkTo({ nats, maxBodyBytes }: Connection, subject: string): Link {
  let tries = 0;
  return {
    async request(request) {
      const timeout = Math.min(timeoutMs, firstTimeoutMs * ++tries);
      if (packed?.request !== request) packed = { request, body: packMessage(request) };
      const { data } = await nats.request(subject, packed.body, { timeout });
      tries = timeoutMs;
      return data;
    },
    pieceBytes: Math.min(maxPieceBytes, maxBodyBytes() - envelopeBytes),
    retryMs: 50,
  };
}

/** Returns the payload of the reply, or undefined if the request may be repeated. */
export async function ask(link: Link, request: FileRequest): Promise<Bytes | undefined> {
  const reply = await link.request(request).catch(() => undefined);
  if (reply?.length === 0) throw new Error("the node does not have the files");
  return reply && payloadOf(reply);
}

/** Runs `visit` for the pieces of a file between two offsets, several at a time. None is running when it settles. */
export async function forEachPiece(
  { pieceBytes }: Pick<Link, "pieceBytes">,
  from: number,
  to: number,
  visit: (offset: number, length: number, lane: number) => Promise<void>,
): Promise<void> {
  let next = from;
  const work = async (lane: number): Promise<void> => {
    while (next < to) {
      const offset = next;
      next = Math.min(to, next + pieceBytes);
      await visit(offset, next - offset, lane);
    }
  };
  const lanes = Array.from({ length: piecesInFlight }, (_, lane) => work(lane).finally(() => (next = to)));
  await Promise.allSettled(lanes);
  await Promise.all(lanes);
}

/** Walks through a list of files, a slice at a time. */
export class FileCursor {
  bytes = 0;
  readonly totalBytes: number;
  private file = 0;
  private offset = 0;

  constructor(private readonly files: readonly { readonly file: string; readonly bytes: number }[]) {
    this.totalBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Returns whether all files are done. */
  async advance(maxBytes: number, copy: (file: string, from: number, to: number) => Promise<void>): Promise<boolean> {
    const endBytes = this.bytes + maxBytes;
    for (let next = this.files[this.file]; next !== undefined; next = this.files[this.file]) {
      const end = Math.min(next.bytes, this.offset + endBytes - this.bytes);
      await copy(next.file, this.offset, end);
      this.bytes += end - this.offset;
      this.offset = end;
      if (end < next.bytes) return false;
      [this.file, this.offset] = [this.file + 1, 0];
    }
    return true;
  }
}
