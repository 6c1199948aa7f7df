// The messages with which nodes and clients fetch files from a node, and clients send it files. A request is a msgpack
// map. A reply is its payload and a CRC-32 of that, or empty if the node does not know the transfer.

import { crc32 } from "node:zlib";
import * as z from "zod";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import { pack, unpack } from "../../../src/base/kernel/msgpack.js";

export const checksumBytes = 4;
export const maxPieceBytes = 512 * 1024;

/** Only a name inside the checkpoint's folder. */
const fileName = z.string().regex(/^[A-Za-z0-9][\w.-]{0,63}$/);
const whole = z.number().int().nonnegative();

/** `tag` identifies the contents of a file that never changes, without reading it. */
const files = z.array(z.object({ file: fileName, bytes: whole, tag: z.string().optional() }));

export const fileRequest = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("list"), name: z.string() }),
  z.object({
    kind: z.literal("read"),
    name: z.string(),
    file: fileName,
    offset: whole,
    length: whole.max(maxPieceBytes),
  }),
  z.object({ kind: z.literal("done"), name: z.string() }),
  /** The reply is true once the piece is written. */
  z.object({
    kind: z.literal("write"),
    name: z.string(),
    file: fileName,
    offset: whole,
    bytes: z.custom<Bytes>((value) => value instanceof Uint8Array),
    crc: whole,
  }),
  /** Without `files`, this asks whether the node listens. With them, it is true once they are synced and verified. */
  z.object({ kind: z.literal("finish"), name: z.string(), files: files.optional() }),
]);
export type FileRequest = z.output<typeof fileRequest>;

/** The reply to `list`. It is null until the checkpoint is complete. */
export const fileList = files.nullable();
export type FileList = NonNullable<z.output<typeof fileList>>;

/** Fills the last bytes of a reply. */
export function sealReply(reply: Buffer): Buffer {
  reply.writeUInt32BE(crc32(reply.subarray(0, -checksumBytes)), reply.length - checksumBytes);
  return reply;
}

export function replyWith(value: unknown): Buffer {
  return sealReply(Buffer.concat([pack(value), Buffer.alloc(checksumBytes)]));
}

/** The inverse of `replyWith`, for a payload. */
export function valueIn(payload: Bytes | undefined): unknown {
  const unpacked = payload && unpack(payload);
  return unpacked?.ok ? unpacked.value : undefined;
}

/** Undefined if the reply is damaged. */
export function payloadOf(reply: Bytes): Bytes | undefined {
  if (reply.length <= checksumBytes) return undefined;
  const payload = reply.subarray(0, -checksumBytes);
  const sum = new DataView(reply.buffer, reply.byteOffset).getUint32(payload.length);
  return crc32(payload) === sum ? payload : undefined;
}

/** The subfolder of the source's checkpoint. The destination's has the transfer's own name. */
export function offeredName(name: string): string {
  return `offered-${name}`;
}
