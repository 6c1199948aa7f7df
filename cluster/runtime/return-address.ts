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

const letters: { readonly [F in BodyEncoding]: string } = { msgpack: "m", json: "j", exactJson: "x" };

function formOf(letter: string | undefined): BodyEncoding | undefined {
  if (letter === letters.msgpack) return "msgpack";
  if (letter === letters.json) return "json";
  return letter === letters.exactJson ? "exactJson" : undefined;
}

export function replyTo({ subject, form, tag }: ReturnAddress): ReplyTo {
  const reply = letters[form] + subject;
  return { reply: tag === "" ? reply : `${reply} ${tag}` };
}

export function returnAddress({ reply }: ReplyTo): ReturnAddress | undefined {
  if (typeof reply !== "string") return undefined;
  const form = formOf(reply[0]);
  if (form === undefined) return undefined;
  const end = reply.indexOf(" ");
  return end < 0
    ? { subject: reply.slice(1), form, tag: "" }
    : { subject: reply.slice(1, end), form, tag: reply.slice(end + 1) };
}
