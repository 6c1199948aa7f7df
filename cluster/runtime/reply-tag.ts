// Detects replies that NATS delivers to the wrong request.
// A service import gives each request a random reply subject of six characters and does not check that it is unused.
// When two pending requests get the same one, the later request receives whichever reply comes first. Stream imports
// avoid this (`client-subjects.ts`), but older and external NATS configurations do not use them.
// - A request may carry a tag, which its reply repeats.
// - The reply to an untagged request through a service import is marked, so only older hosts reply there without a tag.

import { Match, type MsgHdrs } from "nats";

export const tagHeader = "Foreshard-Tag";
export const maxTagLength = 64;
const noTag = "none";
const tagPattern = new RegExp(`^[\\x21-\\x7e]{1,${maxTagLength}}$`);
const firstLine = "NATS/1.0\r\n";
const withNoTag = new WeakMap<MsgHdrs, MsgHdrs>();

export function isValidTag(tag: string): boolean {
  return tagPattern.test(tag);
}

/** Whether the server chose this reply subject for a request from another account. */
export function isMappedSubject(subject: string): boolean {
  return subject.startsWith("_R_.");
}

/** The tag, or an empty string. */
export function tagIn(given: MsgHdrs | undefined): string {
  return given?.get(tagHeader, Match.IgnoreCase) ?? "";
}

/** Headers that can only be published. Building the library's own costs as much as encoding a reply. */
class EncodedHeaders {
  constructor(private readonly bytes: Buffer) {}

  encode(): Buffer {
    return this.bytes;
  }

  toString(): string {
    return this.bytes.toString();
  }
}

/** The tag, which must be valid, is the first header, so that it can be read without parsing the others. */
export function prependTag(tag: string, others: MsgHdrs | undefined): MsgHdrs {
  const rest = others?.toString().slice(firstLine.length) || "\r\n";
  return new EncodedHeaders(Buffer.from(`${firstLine}${tagHeader}: ${tag}\r\n${rest}`)) as unknown as MsgHdrs;
}

const onlyNoTag = prependTag(noTag, undefined);

/** The headers of a reply to `subject`, where `tag` is the request's tag or empty. */
export function tagReply(subject: string, tag: string, others: MsgHdrs | undefined): MsgHdrs | undefined {
  if (tag !== "") return prependTag(tag, others);
  if (!isMappedSubject(subject)) return others;
  if (others === undefined) return onlyNoTag;
  let all = withNoTag.get(others);
  if (all === undefined) {
    all = prependTag(noTag, others);
    withNoTag.set(others, all);
  }
  return all;
}
