// Requests that a router sends to itself, so that one operation can be composed of others. They are tracked and limited
// like the caller's own requests, but their replies go to a callback.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects, ReplyTo } from "../../src/base/kernel/effect.js";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import type { PendingRequest } from "./request-tracker.js";

export interface Subrequest {
  readonly parent: PendingRequest;
  readonly table: string;
  readonly op: string;
  readonly body: Fields;
  /** The parent has no other subrequest, so this one may use reserved slots. Parents could occupy all the others. */
  readonly isOnly: boolean;
  /** How many of its scans of a fragment count towards rates. Default: all. */
  readonly chargedScans?: number | undefined;
  /** Called once, with the reply or `{fault}`, and never before the caller has returned. */
  done(reply: Fields, context: Context): Effects;
}

export type StartSubrequest = (subrequest: Subrequest, context: Context) => Effects;

class Callback implements ReplyTo {
  readonly reply = "subrequest";
  constructor(readonly done: Subrequest["done"]) {}
}

export class Subrequests {
  private open = 0;

  /** The return address of a new subrequest. */
  addressOf({ done }: Subrequest): ReplyTo {
    this.open++;
    return new Callback(done);
  }

  /** Replaces the replies to subrequests with the effects of their callbacks. */
  deliver(effects: Effects, context: Context): Effects {
    if (this.open === 0) return effects;
    const outward: Effect[] = [];
    const queue = [...effects];
    for (const effect of queue) {
      if (effect.kind === "reply" && effect.to instanceof Callback) {
        this.open--;
        queue.push(...effect.to.done(fieldsOf(effect.body), context));
      } else outward.push(effect);
    }
    return outward;
  }
}
