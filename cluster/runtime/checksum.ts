// End-to-end checksums of NATS messages: the CRC-32 of a context, which may be empty, followed by the body.
// - The context ties a body to its message, so that another message's body and headers do not verify in its place. It is
//   the request's tag for a reply, and the subject and fence for a log record.
// - Our own requests carry their tag and checksum in the reply subject, which is outside the payload and which older
//   hosts ignore. A service import replaces that subject, so clients also send both as headers.
// - Damaged headers must not pass for those of a sender that knows no checksums. Such headers are therefore recognized
//   by their whole form, and not by the absence of one name.

import { crc32 } from "node:zlib";
import type { Msg } from "nats";
import { subjects } from "../../src/base/names/subjects.js";
import { type HeaderLines, headerLine, statusLine } from "./header-lines.js";
import { headerTextOf } from "./received-message.js";

export const checksumHeader = "Foreshard-Checksum";
const fenceHeader = "Nats-Expected-Last-Subject-Sequence";

/** `unchecked`: the sender added no checksum. */
export type Integrity = "intact" | "unchecked" | "damaged";

const subjectMark = "~crc32=";
const suffixLength = subjectMark.length + 8;
const hexBytes = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
/** Either half of the line is enough to show that it was sent. */
const anyChecksum = /foreshard-checksum|: ?crc32=[0-9a-f]{8}\r/i;
const declaredChecksum = /\r\nforeshard-checksum: *(\S+) *\r\n/i;
/** A service import appends this header to whatever it finds, which hides a missing empty line. */
const stampInsideLine = /[^\n]Nats-Request-Info: \{/;
const uncheckedReply = /^(?:NATS\/1\.0\r\n(?:(?:Foreshard-Tag|Content-Type|Nats-[\w-]+): [ -~]*\r\n)*\r\n)?$/;
const uncheckedRecord = /^(?:NATS\/1\.0\r\n(?:Nats-[\w-]+: [ -~]*\r\n)*\r\n)?$/;
const leadingFence = new RegExp(`^${statusLine}${fenceHeader}: (\\d+)\r\n`);
const loadPrefix = subjects.loads.slice(0, -1);

/** For example `crc32=cbf43926`. */
export function checksumOf(body: Uint8Array, context = ""): string {
  const start = context === "" ? 0 : crc32(context);
  // zlib forgets the initial value if an empty array has no memory.
  const sum = body.length === 0 ? start : crc32(body, start);
  return `crc32=${hexBytes[sum >>> 24]}${hexBytes[(sum >>> 16) & 255]}${hexBytes[(sum >>> 8) & 255]}${hexBytes[sum & 255]}`;
}

export function checksumLine(body: Uint8Array, context = ""): HeaderLines {
  return headerLine(checksumHeader, checksumOf(body, context));
}

/** The last token of a request's reply subject. */
export function replyToken(tag: string, checksum: string): string {
  return `${tag}~${checksum}`;
}

function hasReplyToken(subject: string): boolean {
  return subject.startsWith(subjectMark, subject.length - suffixLength);
}

/** Verifies a request or a publication. */
export function isDamaged(msg: Msg): boolean {
  const { reply = "", data } = msg;
  if (hasReplyToken(reply)) return !reply.endsWith(checksumOf(data));
  const headers = headerTextOf(msg);
  if (headers === "") return false;
  // Damage that covers both the checksum and the body also covers the empty line between them.
  if (!anyChecksum.test(headers)) return !headers.endsWith("\r\n\r\n") || stampInsideLine.test(headers);
  const declared = declaredChecksum.exec(headers)?.[1]?.toLowerCase();
  return declared !== "reply" && declared !== checksumOf(data);
}

/** The context of the reply's checksum, or undefined if the caller wants none. `tag` is that of the headers. */
export function replyContextOf(request: Msg, tag: string): string | undefined {
  const { reply = "" } = request;
  if (hasReplyToken(reply)) return reply.slice(reply.lastIndexOf(".") + 1, -suffixLength);
  return anyChecksum.test(headerTextOf(request)) ? tag : undefined;
}

export function replyIntegrity(headers: string, body: Uint8Array, tag: string): Integrity {
  if (headers === "") return "unchecked";
  if (headers.includes(checksumOf(body, tag))) return "intact";
  return uncheckedReply.test(headers) ? "unchecked" : "damaged";
}

/** The first headers of an append. The server ignores a fence whose name is damaged, so the checksum covers it. */
export function recordHeaders(subject: string, fence: number, body: Uint8Array): HeaderLines {
  return headerLine(fenceHeader, fence) + checksumLine(body, `${subject} ${fence}`);
}

export function fenceIn(headers: string): number | undefined {
  const digits = leadingFence.exec(headers)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Verifies a message of one of the cluster's streams. Only load samples are published without a fence. */
export function recordIntegrity(subject: string, headers: string, body: Uint8Array): Integrity {
  const expected = subject.startsWith(loadPrefix)
    ? checksumLine(body)
    : recordHeaders(subject, fenceIn(headers) ?? 0, body);
  if (headers.startsWith(statusLine + expected)) return "intact";
  return uncheckedRecord.test(headers) && !anyChecksum.test(headers) ? "unchecked" : "damaged";
}
