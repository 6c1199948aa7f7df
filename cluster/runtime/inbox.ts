// Matches replies to a host's pending requests, using one subscription and a token per request.
// - `done` is called exactly once, never synchronously from `ask`.
// - `unsent` guarantees that the request had no effect. After `timeout` or `cut` the outcome is unknown.
// - A reply with a wrong checksum or another request's tag is never returned (`checksum.ts`, `reply-tag.ts`).
// - The number of pending requests is bounded; excess requests are `unsent`.

import { randomBytes } from "node:crypto";
import { createInbox, ErrorCode, type Msg, NatsError } from "nats";
import { IdMap } from "../../src/base/kernel/id-map.js";
import { subjects } from "../../src/base/names/subjects.js";
import { checksumHeader, checksumOf, replyIntegrity, replyToken } from "./checksum.js";
import { type HeaderLines, headerLine } from "./header-lines.js";
import { headerTextOf } from "./received-message.js";
import { prependTag, tagIn } from "./reply-tag.js";
import type { Transport } from "./transport.js";

export type Answer =
  | { readonly kind: "message"; readonly msg: Msg; readonly isVerified?: true }
  /** The subject has no responders. */
  | { readonly kind: "nobody" }
  | { readonly kind: "timeout" }
  /** The connection went down while the request was in flight, or a message was damaged or misdelivered. */
  | { readonly kind: "cut" }
  | { readonly kind: "unsent"; readonly why: string; readonly isTooLarge?: boolean };

export interface AskOptions {
  readonly timeoutMs: number;
  readonly headers?: HeaderLines;
  /** The NATS server itself answers, so a checksum of the request would not be verified. */
  readonly isForServer?: boolean;
}

export interface Inbox {
  ask(subject: string, payload: Uint8Array, options: AskOptions, done: (answer: Answer) => void): void;
  waiting(): number;
  close(): void;
}

interface Waiting {
  readonly done: (answer: Answer) => void;
  readonly timer: NodeJS.Timeout;
  readonly tag: string;
}

const maxPending = 65_536;
const radix = 36;
const queryPrefix = subjects.queries.slice(0, subjects.queries.indexOf("*"));

/** The requests of an internal host stay within one account, so they need no headers. */
export function openInbox(connection: Transport, { isInternal = false } = {}): Inbox {
  const base = `${createInbox(connection.inboxPrefix)}.`;
  const tagPrefix = randomBytes(6).toString("base64url");
  const waiting = new IdMap<Waiting>();
  let count = 0;

  function settle(token: number, answer: Answer): void {
    const request = waiting.get(token);
    if (request === undefined) return;
    waiting.delete(token);
    clearTimeout(request.timer);
    request.done(answer);
  }
  function refuse(done: (answer: Answer) => void, why: string, isTooLarge = false): void {
    setImmediate(done, { kind: "unsent", why, isTooLarge } satisfies Answer);
  }
  function publishChecked(subject: string, payload: Uint8Array, tag: string, others: HeaderLines): void {
    const checksum = checksumOf(payload);
    const mayCrossAccounts = !isInternal && subject.startsWith(queryPrefix);
    const headers = mayCrossAccounts ? prependTag(tag, headerLine(checksumHeader, checksum) + others) : others;
    connection.publish(subject, payload, base + replyToken(tag, checksum), headers);
  }

  const subscription = connection.subscribe(`${base}*`, (msg) => {
    const token = Number.parseInt(msg.subject.slice(base.length + tagPrefix.length), radix);
    const request = waiting.get(token);
    if (request !== undefined) settle(token, answerOf(msg, request.tag));
  });
  const stopWatching = connection.onChange((up) => {
    if (!up) for (const [token] of waiting.entries()) settle(token, { kind: "cut" });
  });

  return {
    ask(subject, payload, { timeoutMs, headers = "", isForServer = false }, done) {
      if (!connection.isUp()) return refuse(done, "the connection to NATS is down");
      if (waiting.size >= maxPending) return refuse(done, "too many requests are in flight");
      const token = count++;
      const timer = setTimeout(settle, timeoutMs, token, { kind: "timeout" } satisfies Answer);
      const tag = tagPrefix + token.toString(radix);
      waiting.set(token, { done, timer, tag });
      try {
        if (isForServer) connection.publish(subject, payload, base + tag, headers);
        else publishChecked(subject, payload, tag, headers);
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
      subscription.unsubscribe();
    },
  };
}

function answerOf(msg: Msg, tag: string): Answer {
  const headers = headerTextOf(msg);
  if (msg.data.length === 0 && headers.startsWith("NATS/1.0 503")) return { kind: "nobody" };
  const integrity = replyIntegrity(headers, msg.data, tag);
  if (integrity === "intact") return { kind: "message", msg, isVerified: true };
  // The server drops the right reply after delivering a wrong one, so there is no point in waiting for it.
  if (integrity === "damaged") return { kind: "cut" };
  const echoed = tagIn(msg.headers);
  return echoed === "" || echoed === tag ? { kind: "message", msg } : { kind: "cut" };
}
