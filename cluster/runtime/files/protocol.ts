// The messages with which a node fetches files from another. A request is a msgpack map. A reply is its payload and a
// CRC-32 of that, or empty if the source does not have what was asked for.

import { crc32 } from "node:zlib";
import * as z from "zod";
import type { Bytes } from "../../../src/base/kernel/bytes.js";

export const checksumBytes = 4;
export const maxPieceBytes = 512 * 1024;

/** Only a name inside the checkpoint's folder. */
const fileName = z.string().regex(/^[A-Za-z0-9][\w.-]{0,63}$/);
const whole = z.number().int().nonnegative();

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
]);
export type FileRequest = z.output<typeof fileRequest>;

/** The reply to `list`. It is null until the checkpoint is complete. */
export const fileList = z.array(z.object({ file: fileName, bytes: whole })).nullable();
export type FileList = NonNullable<z.output<typeof fileList>>;

/** Fills the last bytes of a reply. */
export function sealReply(reply: Buffer): Buffer {
  reply.writeUInt32BE(crc32(reply.subarray(0, -checksumBytes)), reply.length - checksumBytes);
  return reply;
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
