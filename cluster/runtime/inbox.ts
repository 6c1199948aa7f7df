// Matches replies to a host's pending requests, using one subscription and a token per request.
// - `done` is called exactly once, never synchronously from `ask`.
// - `unsent` guarantees that the request had no effect. After `timeout` or `cut` the outcome is unknown.
// - Queries are tagged, and a reply with another request's tag is never returned (`reply-tag.ts`).
// - The number of pending requests is bounded; excess requests are `unsent`.

import { createInbox, ErrorCode, type Msg, NatsError, nuid } from "nats";
import { IdMap } from "../../src/kernel/id-map.js";
import { subjects } from "../../src/names/subjects.js";
import { cancelTimer } from "../platform/cancel-timer.js";
import { headersIn } from "./body.js";
import type { Connection } from "./connection.js";
import type { HeaderLines } from "./header-lines.js";
import { hasOnlyTag, prependTag, tagIn } from "./reply-tag.js";

export type Answer =
  | { readonly kind: "message"; readonly msg: Msg }
  /** The subject has no responders. */
  | { readonly kind: "nobody" }
  | { readonly kind: "timeout" }
  /** The connection went down while the request was in flight, or the server delivered another request's reply. */
  | { readonly kind: "cut" }
  | { readonly kind: "unsent"; readonly why: string; readonly isTooLarge?: boolean };

export interface AskOptions {
  readonly timeoutMs: number;
  readonly headers?: HeaderLines;
}

export interface Inbox {
  ask(subject: string, payload: Uint8Array, options: AskOptions, done: (answer: Answer) => void): void;
  waiting(): number;
  close(): void;
}

interface Waiting {
  readonly done: (answer: Answer) => void;
  readonly timer: NodeJS.Timeout;
  readonly tag: string | undefined;
}

const maxPending = 65_536;
const radix = 36;
const queryPrefix = subjects.queries.slice(0, subjects.queries.indexOf("*"));

/** The requests of an internal host stay within one account, so they need no tags. */
export function openInbox(connection: Connection, { isInternal = false } = {}): Inbox {
  const { nats } = connection;
  const base = `${createInbox(connection.inboxPrefix)}.`;
  const tagPrefix = `${nuid.next()}.`;
  const waiting = new IdMap<Waiting>();
  let count = 0;

  function settle(token: number, answer: Answer): void {
    const request = waiting.get(token);
    if (request === undefined) return;
    waiting.delete(token);
    cancelTimer(request.timer);
    request.done(answer);
  }
  function refuse(done: (answer: Answer) => void, why: string, isTooLarge = false): void {
    setImmediate(done, { kind: "unsent", why, isTooLarge } satisfies Answer);
  }

  const subscription = connection.subscribe(`${base}*`, (msg) => {
    const token = Number.parseInt(msg.subject.slice(base.length), radix);
    if (isInternal) connection.noteReply();
    settle(token, answerOf(msg, waiting.get(token)?.tag));
  });
  const stopWatching = connection.onChange((up) => {
    if (!up) for (const [token] of waiting.entries()) settle(token, { kind: "cut" });
  });

  return {
    ask(subject, payload, { timeoutMs, headers = "" }, done) {
      if (!connection.isUp()) return refuse(done, "the connection to NATS is down");
      if (waiting.size >= maxPending) return refuse(done, "too many requests are in flight");
      const token = count++;
      const timer = setTimeout(settle, timeoutMs, token, { kind: "timeout" } satisfies Answer);
      const id = token.toString(radix);
      const tag = !isInternal && subject.startsWith(queryPrefix) ? tagPrefix + id : undefined;
      waiting.set(token, { done, timer, tag });
      try {
        connection.publish(subject, payload, base + id, tag === undefined ? headers : prependTag(tag, headers));
      } catch (error) {
        clearTimeout(timer);
        waiting.delete(token);
        const isTooLarge = error instanceof NatsError && error.code === ErrorCode.MaxPayloadExceeded;
        refuse(done, error instanceof Error ? error.message : String(error), isTooLarge);
      }
    },
    waiting: () => waiting.size,
    close() {
      stopWatching();
      for (const [token] of waiting.entries()) settle(token, { kind: "cut" });
      if (!nats.isClosed()) subscription.unsubscribe();
    },
  };
}

function answerOf(msg: Msg, tag: string | undefined): Answer {
  if (tag !== undefined && hasOnlyTag(msg, tag)) return { kind: "message", msg };
  const named = tag !== undefined || msg.data.length === 0 ? headersIn(msg) : undefined;
  const given = named?.ok === true ? named.value : undefined;
  if (msg.data.length === 0 && given?.code === 503) return { kind: "nobody" };
  const echoed = tag === undefined ? "" : tagIn(given);
  // The server drops the right reply after delivering a wrong one, so there is no point in waiting for it.
  return echoed === "" || echoed === tag ? { kind: "message", msg } : { kind: "cut" };
}
