// Packs everything that a reply needs into a `ReplyTo`, so that an unanswered request leaks nothing.

import type { ReplyTo } from "../../src/kernel/effect.js";
import type { BodyEncoding } from "./body.js";

export interface ReturnAddress {
  /** Contains no white space. */
  readonly subject: string;
  readonly form: BodyEncoding;
  /** The request's tag (`reply-tag.ts`), or an empty string. */
  readonly tag: string;
}

export function replyTo({ subject, form, tag }: ReturnAddress): ReplyTo {
  const reply = `${form === "json" ? "j" : "m"}${subject}`;
  return { reply: tag === "" ? reply : `${reply} ${tag}` };
}

export function returnAddress({ reply }: ReplyTo): ReturnAddress | undefined {
  if (typeof reply !== "string" || (reply[0] !== "m" && reply[0] !== "j")) return undefined;
  const form = reply[0] === "j" ? "json" : "msgpack";
  const end = reply.indexOf(" ");
  return end < 0
    ? { subject: reply.slice(1), form, tag: "" }
    : { subject: reply.slice(1, end), form, tag: reply.slice(end + 1) };
}
