// NATS messaging for actors: requests, publications, endpoints and replies.
// - Requests with an internal reply subject are dropped, so that a caller cannot make a host write to protected
//   subjects.
// - An endpoint decodes the body but does not interpret it. A damaged or undecodable one reaches no actor.
// - A message that is too large or cannot be encoded becomes a fault; it must not crash the replying actor.

import { Match, type Msg, type Subscription } from "nats";
import { limits } from "../../src/config/limits.js";
import type { ActorId, AskOutcome, OnBehalf, ReplyTo, Request } from "../../src/kernel/effect.js";
import { type Fault, fault, isFaultCode, retryOf } from "../../src/kernel/fault.js";
import { isFields } from "../../src/kernel/fields.js";
import { withTextDates } from "../../src/query/text-dates.js";
import {
  type BodyEncoding,
  bodyEncodingOf,
  contentType,
  decodeBody,
  encodeAnswer,
  encodeBody,
  exactJsonType,
  formLike,
  headersIn,
  jsonType,
} from "./body.js";
import { checksumHeader, checksumLine, isDamaged, replyContextOf } from "./checksum.js";
import type { Connection } from "./connection.js";
import { type HeaderLines, headerBlockOf, headerLine } from "./header-lines.js";
import type { Answer, Inbox } from "./inbox.js";
import { type ClientImports, type Incoming, incomingOf, openClientImports, replyPrefixOf } from "./incoming.js";
import type { RejectedKind } from "./repeated-rejections.js";
import { tagReply } from "./reply-tag.js";
import { ReturnAddress, returnAddress } from "./return-address.js";
import { createSenderReader, headerBytesOf, type Sender } from "./sender.js";
import type { Arrivals } from "./tracing/arrivals.js";
import { headersOnBehalf, traceHeaderBytes } from "./tracing/headers.js";

export interface Endpoint {
  readonly subject: string;
  /** Members of one queue share the requests. */
  readonly queue?: string;
  readonly actor: ActorId;
  /** Maximum body size; defaults to the limit for client requests. */
  readonly maxBytes?: number;
  /** Messages on this endpoint expect no reply; any reply is dropped. */
  readonly oneWay?: boolean;
  /** Clients in other accounts use this endpoint too. */
  readonly isPublic?: boolean;
}

export interface RequestsPorts {
  readonly connection: Connection;
  readonly inbox: Inbox;
  request(actor: ActorId, request: Request): void;
  /** A message was rejected before it reached its actor. */
  onUndecodable?(actor: ActorId, why: Fault): void;
  /** Creates spans for requests; absent if tracing is off. */
  readonly arrivals?: Arrivals | undefined;
}

export interface RequestCounts {
  readonly taken: number;
  readonly refused: number;
  readonly noReply: number;
  readonly innerReply: number;
  readonly tooLargeReplies: number;
  readonly undelivered: number;
}

export interface Requests {
  ask(
    subject: string,
    body: unknown,
    timeoutMs: number,
    done: (outcome: AskOutcome) => void,
    behalf?: readonly OnBehalf[],
  ): void;
  publish(subject: string, body: unknown): void;
  reply(to: ReplyTo, body: unknown): void;
  /** Subscribes to the endpoint and returns an unsubscribe function. */
  openEndpoint(endpoint: Endpoint): () => void;
  /** Subscribes to a subject that clients use, for a caller that inspects each request before it calls `take`. */
  subscribePublic(subject: string, take: (incoming: Incoming) => void, queue?: string): readonly Subscription[];
  /** Passes a request to the actor, or rejects it. `onTaken` first receives the handle that the reply will use. */
  take(endpoint: Endpoint, incoming: Incoming, onTaken?: (from: ReturnAddress) => void): void;
  /** Sends the reply that `decide` returns, if any, without decoding the body or calling observers. */
  rejectEarly<T extends object>(incoming: Incoming, decide: (user: string) => T | undefined): T | undefined;
  /**
   * Like `rejectEarly`, for frozen faults. After a rejection, `decide` is also called for similar requests that arrived
   * together with this one, and those that it rejects are not delivered.
   */
  shed(incoming: Incoming, decide: (user: string) => { readonly fault: Fault } | undefined): boolean;
  /** Registers a read-only observer that is called before each reply is sent. */
  onReply(listener: (to: ReplyTo, body: unknown) => void): void;
  counts(): RequestCounts;
  close(): void;
}

interface EncodedReply {
  readonly bytes: Uint8Array;
  readonly headers: HeaderLines;
}

/** Room for headers within the server's limit of one message. */
const headerRoomBytes = 1024;
const successHeaders = {
  msgpack: "",
  json: headerLine(contentType, jsonType),
  exactJson: headerLine(contentType, exactJsonType),
};

export const damagedRequest = fault(
  "UNAVAILABLE",
  `the request was damaged in transit and was not executed; send it again, and check that any ${checksumHeader} header is crc32= followed by the body's CRC-32 as eight hexadecimal digits`,
);

export function createRequests({ connection, inbox, request, onUndecodable, arrivals }: RequestsPorts): Requests {
  const { nats } = connection;
  const counts = { taken: 0, refused: 0, noReply: 0, innerReply: 0, tooLargeReplies: 0, undelivered: 0 };
  const senderOf = createSenderReader();
  /** Caches the encoding of frozen replies, which are constants such as the rejections of an overloaded router. */
  const constantReplies = {
    msgpack: new WeakMap<object, EncodedReply>(),
    json: new WeakMap<object, EncodedReply>(),
    exactJson: new WeakMap<object, EncodedReply>(),
  };
  let lastRequest = 0;
  let imports: ClientImports | undefined;
  const endpoints = new Set<() => void>();
  const listeners: ((to: ReplyTo, body: unknown) => void)[] = [];
  const addReplyListener = (listener: (to: ReplyTo, body: unknown) => void): void =>
    void listeners.push(connection.boundary.around("a reply observer", listener));
  if (arrivals !== undefined) addReplyListener(arrivals.answered);
  const reportEncodingError = connection.boundary.around("encoding a reply", (error: unknown) => {
    throw error;
  });
  const maxPayloadBytes = (): number => (nats.info?.max_payload ?? 1024 * 1024) - headerRoomBytes;

  function ask(
    subject: string,
    body: unknown,
    timeoutMs: number,
    done: (outcome: AskOutcome) => void,
    behalf?: readonly OnBehalf[],
  ): void {
    const bytes = encodeBody(body, "msgpack");
    if (bytes.length > maxPayloadBytes()) {
      const why = fault("TOO_LARGE", `a request of ${bytes.length} bytes does not fit into one message`);
      return void setImmediate(done, { kind: "answer", body: { fault: why } } satisfies AskOutcome);
    }
    const carries = behalf !== undefined && bytes.length + traceHeaderBytes <= maxPayloadBytes();
    const options = carries ? { timeoutMs, headers: headersOnBehalf(behalf) } : { timeoutMs };
    inbox.ask(subject, bytes, options, (answer) => done(askOutcome(answer)));
  }

  function reply(to: ReplyTo, body: unknown): void {
    for (const listener of listeners) listener(to, body);
    const way = returnAddress(to);
    if (way === undefined || way.subject === "" || !connection.isUp()) {
      counts.undelivered++;
      return;
    }
    send(way, body);
  }

  function addressOf(msg: Msg, subject: string, { form = "json", tag }: Sender): ReturnAddress {
    return new ReturnAddress(++lastRequest, subject, form, tag, replyContextOf(msg, tag));
  }

  function send({ subject, form, tag, checksumContext }: ReturnAddress, body: unknown): void {
    const encoded = encodeReply(body, form);
    const checksum = checksumContext === undefined ? "" : checksumLine(encoded.bytes, checksumContext);
    connection.publish(subject, encoded.bytes, "", tagReply(subject, tag, checksum + encoded.headers));
  }

  function encodeReply(body: unknown, form: BodyEncoding): EncodedReply {
    const isConstant = typeof body === "object" && body !== null && Object.isFrozen(body);
    const cached = isConstant ? constantReplies[form].get(body) : undefined;
    if (cached !== undefined) return cached;
    const bytes = fitting(body, form);
    const named = headersOf(body, form);
    if (isConstant) constantReplies[form].set(body, { bytes: Uint8Array.from(bytes), headers: named });
    return { bytes, headers: named };
  }

  function rejectEarly<T extends object>(incoming: Incoming, decide: (user: string) => T | undefined): T | undefined {
    const { msg, reply: subject = "", origin } = incoming;
    const sender = senderOf(msg);
    if (subject === "" || !sender.ok || !connection.isUp()) return undefined;
    const body = decide(origin?.user ?? sender.value.user);
    if (body === undefined) return undefined;
    counts.taken++;
    send(addressOf(msg, subject, sender.value), body);
    return body;
  }

  function shed(incoming: Incoming, decide: (user: string) => object | undefined): boolean {
    const repeated = connection.rejections?.();
    if (repeated?.isAdmitted === true || rejectEarly(incoming, decide) === undefined) return false;
    if (repeated?.hasRoom !== true) return true;
    const kind = kindOf(incoming, decide);
    if (kind !== undefined) repeated.add(kind);
    return true;
  }

  function kindOf(incoming: Incoming, decide: (user: string) => object | undefined): RejectedKind | undefined {
    const { msg, origin } = incoming;
    const sender = senderOf(msg);
    if (origin === undefined || !sender.ok || sender.value.tag !== "") return undefined;
    if (replyContextOf(msg, "") !== undefined) return undefined;
    const [replyPrefix, headers] = [replyPrefixOf(incoming), headerBytesOf(msg)];
    if (replyPrefix === undefined || headers === undefined) return undefined;
    return {
      sid: msg.sid,
      subject: Buffer.from(msg.subject),
      headers,
      replyPrefix,
      decide() {
        const body = decide(origin.user);
        if (body !== undefined) counts.taken++;
        return body;
      },
      encode(body) {
        const encoded = encodeReply(body, sender.value.form ?? "json");
        return { bytes: encoded.bytes, headers: Buffer.from(headerBlockOf(encoded.headers)) };
      },
    };
  }

  function fitting(body: unknown, form: BodyEncoding): Uint8Array {
    const bytes = written(body, form);
    if (bytes.length <= maxPayloadBytes()) return bytes;
    counts.tooLargeReplies++;
    // A write that was applied must not look rejected.
    if (isFields(body) && (("version" in body && "doc" in body) || "versions" in body)) {
      const note =
        "the write was applied, but its documents do not fit into one message; repeat it with the same requestId in msgpack, or without returnDoc";
      return encodeBody({ fault: fault("UNKNOWN_OUTCOME", note) }, form);
    }
    const why = `the reply of ${bytes.length} bytes does not fit into one message; reduce limit, select fewer fields, or use msgpack instead of JSON`;
    return encodeBody({ fault: fault("TOO_LARGE", why) }, form);
  }

  /** An unencodable value is a bug. It becomes an INTERNAL fault instead of crashing the replying actor. */
  function written(body: unknown, form: BodyEncoding): Uint8Array {
    try {
      return encodeAnswer(body, form);
    } catch (error) {
      reportEncodingError(error);
      return encodeBody({ fault: fault("INTERNAL", `the reply cannot be encoded as ${form}`) }, form);
    }
  }

  function subscribePublic(subject: string, receive: (incoming: Incoming) => void, queue?: string): Subscription[] {
    imports ??= openClientImports(connection);
    return [...subscribeInternal(subject, receive, queue), imports.subscribe(subject, receive, queue)];
  }

  function subscribeInternal(subject: string, receive: (incoming: Incoming) => void, queue?: string): Subscription[] {
    return [connection.subscribe(subject, (msg) => receive(incomingOf(msg)), queue)];
  }

  function take(endpoint: Endpoint, incoming: Incoming, onTaken?: (from: ReturnAddress) => void): void {
    const { actor, maxBytes = limits.requestBytes, oneWay = false } = endpoint;
    const { msg, reply: subject, origin } = incoming;
    if (subject === "" && !oneWay) {
      counts.noReply++;
      return;
    }
    if (subject === undefined) {
      counts.innerReply++;
      return;
    }
    const sender = senderOf(msg);
    if (!sender.ok || isDamaged(msg)) {
      const why = sender.ok ? damagedRequest : sender.fault;
      counts.refused++;
      onUndecodable?.(actor, why);
      // Without the tag, our own callers see an unknown outcome. Another subscriber may have got the request intact.
      const form = sender.ok && sender.value.form !== "msgpack" ? "json" : formLike(msg.data);
      const from = new ReturnAddress(++lastRequest, subject, form, "", "");
      onTaken?.(from);
      return reply(from, { fault: why });
    }
    const { form, user } = sender.value;
    const from = addressOf(msg, subject, sender.value);
    onTaken?.(from);
    const body = bodyOf(msg, form, maxBytes);
    if (!body.ok) {
      counts.refused++;
      onUndecodable?.(actor, body.fault);
      return reply(from, { fault: body.fault });
    }
    counts.taken++;
    const asked = {
      kind: "request",
      subject: incoming.subject,
      body: form === "json" ? withTextDates(incoming.subject, body.value) : body.value,
      sizeBytes: msg.data.length,
      from,
      user: origin?.user ?? user,
      arrivedAtMs: performance.now(),
    } as const;
    const trace = arrivals?.arrived(incoming, from, body.value);
    request(actor, trace === undefined ? asked : { ...asked, trace });
  }

  return {
    ask,
    publish(subject, body) {
      if (!connection.isUp()) return;
      const bytes = encodeBody(body, "msgpack");
      connection.publish(subject, bytes, "", checksumLine(bytes));
    },
    reply,
    openEndpoint(endpoint) {
      const subscribe = endpoint.isPublic === true ? subscribePublic : subscribeInternal;
      const subscriptions = subscribe(endpoint.subject, (incoming) => take(endpoint, incoming), endpoint.queue);
      const close = (): void => {
        endpoints.delete(close);
        if (!nats.isClosed()) for (const subscription of subscriptions) subscription.unsubscribe();
      };
      endpoints.add(close);
      return close;
    },
    subscribePublic,
    take,
    rejectEarly,
    shed,
    onReply: addReplyListener,
    counts: () => ({ ...counts }),
    close() {
      for (const close of [...endpoints]) close();
      imports?.close();
    },
  };
}

/** NATS micro services use numeric status codes; the fault code is in the body. */
const statusOf = { no: 400, yes: 503, ask: 504 } as const;

/** Sets Content-Type for JSON, and the NATS micro service error headers for a fault. */
function headersOf(body: unknown, form: BodyEncoding): HeaderLines {
  const refused = typeof body === "object" && body !== null && "fault" in body ? faultIn(body.fault) : undefined;
  if (refused === undefined) return successHeaders[form];
  const status = isFaultCode(refused.code) ? statusOf[retryOf(refused.code)] : 500;
  const text = `${refused.code}: ${refused.message}`.replace(/[^\x20-\x7e]/g, "?").trim();
  return successHeaders[form] + headerLine("Nats-Service-Error-Code", status) + headerLine("Nats-Service-Error", text);
}

function faultIn(value: unknown): { readonly code: string; readonly message: string } | undefined {
  if (typeof value !== "object" || value === null || !("code" in value) || !("message" in value)) return undefined;
  return { code: String(value.code), message: String(value.message) };
}

function askOutcome(answer: Answer): AskOutcome {
  switch (answer.kind) {
    case "message": {
      const { data } = answer.msg;
      const body = decodeBody(data, answer.isVerified ? "msgpack" : replyEncodingOf(answer.msg));
      return { kind: "answer", body: body.ok ? body.value : undefined };
    }
    case "nobody":
    case "unsent":
      return { kind: "nobody" };
    case "timeout":
    case "cut":
      return { kind: "timeout" };
  }
}

function replyEncodingOf(msg: Msg): BodyEncoding {
  const named = headersIn(msg);
  // JetStream replies in JSON without a Content-Type header.
  return named.ok && named.value !== undefined ? (bodyEncodingOf(named.value) ?? "msgpack") : formLike(msg.data);
}

function bodyOf(msg: Msg, form: BodyEncoding | undefined, maxBytes: number) {
  if (form === undefined) {
    const named = JSON.stringify(msg.headers?.get(contentType, Match.IgnoreCase).slice(0, 64));
    const why = `the content type ${named} is not supported; send ${jsonType}, ${exactJsonType}, or msgpack with no content type`;
    return { ok: false, fault: fault("UNSUPPORTED_CONTENT_TYPE", why) } as const;
  }
  const sizeBytes = msg.data.length;
  if (sizeBytes > maxBytes) {
    const why = `the request has ${sizeBytes} bytes, but the limit is ${maxBytes}; split it into smaller requests`;
    return { ok: false, fault: fault("TOO_LARGE", why, { maxBytes }) } as const;
  }
  return decodeBody(msg.data, form);
}
