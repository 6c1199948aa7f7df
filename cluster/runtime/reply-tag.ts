// Detects replies that NATS delivers to the wrong request.
// A service import gives each request a random reply subject of six characters and does not check that it is unused.
// When two pending requests get the same one, the later request receives whichever reply comes first. Stream imports
// avoid this (`client-subjects.ts`), but older and external NATS configurations do not use them.
// - A request may carry a tag, which its reply repeats.
// - The reply to an untagged request through a service import is marked, so only older hosts reply there without a tag.

import { Match, type MsgHdrs } from "nats";
import { type HeaderLines, headerLine, statusLine } from "./header-lines.js";
import { equalsRange, type ReceivedMessage } from "./received-message.js";

export const tagHeader = "Foreshard-Tag";
export const maxTagLength = 64;
const noTag = "none";
const tagPattern = new RegExp(`^[\\x21-\\x7e]{1,${maxTagLength}}$`);
const beforeTag = Buffer.from(`${statusLine}${tagHeader}: `);
export const leadingTagOffset = beforeTag.length;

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

/** The tag, which must be valid, is the first header, so that it can be read without parsing the others. */
export function prependTag(tag: string, others: HeaderLines): HeaderLines {
  return headerLine(tagHeader, tag) + others;
}

/** The headers of a reply to `subject`, where `tag` is the request's tag or empty. */
export function tagReply(subject: string, tag: string, others: HeaderLines): HeaderLines {
  if (tag !== "") return prependTag(tag, others);
  return isMappedSubject(subject) ? prependTag(noTag, others) : others;
}

/** The position of the line break after a valid tag in the first header; -1 if there is no such tag. */
export function leadingTagEnd({ chunk, headersStart, headersEnd }: ReceivedMessage): number {
  const start = headersStart + leadingTagOffset;
  if (start >= headersEnd || !equalsRange(beforeTag, chunk, headersStart, start)) return -1;
  let end = start;
  while (end < headersEnd && (chunk[end] as number) > 0x20 && (chunk[end] as number) < 0x7f) end++;
  const isLine = end + 1 < headersEnd && chunk[end] === 0x0d && chunk[end + 1] === 0x0a;
  return isLine && end > start && end - start <= maxTagLength ? end : -1;
}
