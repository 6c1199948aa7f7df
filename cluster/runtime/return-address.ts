// The `ReplyTo` of a NATS request. It holds everything that the reply needs, so an unanswered request leaks nothing.

import type { ReplyTo } from "../../src/base/kernel/effect.js";
import type { BodyEncoding } from "./body.js";

export class ReturnAddress implements ReplyTo {
  constructor(
    /** Counts the requests of one connection. */
    readonly reply: number,
    readonly subject: string,
    readonly form: BodyEncoding,
    /** The request's tag (`reply-tag.ts`), or an empty string. */
    readonly tag: string,
    /** The context of the reply's checksum (`checksum.ts`); undefined if the reply gets none. */
    readonly checksumContext: string | undefined,
  ) {}
}

export function returnAddress(to: ReplyTo): ReturnAddress | undefined {
  return to instanceof ReturnAddress ? to : undefined;
}
