// NATS messaging for actors: requests, publications, endpoints and replies.
// - Requests with an internal reply subject are dropped, so that a caller cannot make a host write to protected
//   subjects.
// - An endpoint decodes the body but does not interpret it. A damaged or undecodable one reaches no actor.

import { Match, type Msg, type Subscription } from "nats";
import { limits } from "../../src/base/config/limits.js";
import type { ActorId, AskOutcome, OnBehalf, ReplyTo, Request } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { withTextDates } from "../../src/data/query/text-dates.js";
import {
  type BodyEncoding,
  bodyEncodingOf,
  contentType,
  decodeBody,
  encodeBody,
  exactJsonType,
  formLike,
  headersIn,
  jsonType,
} from "./body.js";
import { checksumHeader, checksumLine, isDamaged, replyContextOf } from "./checksum.js";
import type { Answer, Inbox } from "./inbox.js";
import { type ClientImports, type Incoming, incomingOf, openClientImports } from "./incoming.js";
import { Replies } from "./replies.js";
import { ReturnAddress, returnAddress } from "./return-address.js";
import { createSenderReader, type Sender } from "./sender.js";
import type { Arrivals } from "./tracing/arrivals.js";
import { headersOnBehalf, traceHeaderBytes } from "./tracing/headers.js";
import type { Transport } from "./transport.js";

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
  readonly connection: Transport;
  /** Carries incoming requests and their replies, if `connection` does not. */
  readonly clients?: Transport | undefined;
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

type Receive = (incoming: Incoming) => void;
type ReplyObserver = (to: ReplyTo, body: unknown) => void;

export const damagedRequest = fault(
  "UNAVAILABLE",
  `the request was damaged in transit and was not executed; send it again, and check that any ${checksumHeader} header is crc32= followed by the body's CRC-32 as eight hexadecimal digits`,
);

export function createRequests(ports: RequestsPorts): Requests {
  return new Requests(ports);
}

export class Requests {
  private readonly served: Transport;
  private readonly replies: Replies;
  private readonly senderOf = createSenderReader();
  private readonly tally = { taken: 0, refused: 0, noReply: 0, innerReply: 0, undelivered: 0 };
  /** How to close each open endpoint. */
  private readonly endpoints = new Set<() => void>();
  private readonly observers: ReplyObserver[] = [];
  private imports: ClientImports | undefined;
  private lastRequest = 0;

  constructor(private readonly ports: RequestsPorts) {
    this.served = ports.clients ?? ports.connection;
    this.replies = new Replies(this.served);
    if (ports.arrivals !== undefined) this.onReply(ports.arrivals.answered);
  }

  ask(
    subject: string,
    body: unknown,
    timeoutMs: number,
    done: (outcome: AskOutcome) => void,
    behalf?: readonly OnBehalf[],
  ): void {
    const { connection, inbox } = this.ports;
    const bytes = encodeBody(body, "msgpack");
    if (bytes.length > connection.maxBodyBytes()) {
      const why = fault("TOO_LARGE", `a request of ${bytes.length} bytes does not fit into one message`);
      return void setImmediate(done, { kind: "answer", body: { fault: why } } satisfies AskOutcome);
    }
    const carries = behalf !== undefined && bytes.length + traceHeaderBytes <= connection.maxBodyBytes();
    const options = carries ? { timeoutMs, headers: headersOnBehalf(behalf) } : { timeoutMs };
    inbox.ask(subject, bytes, options, (answer) => done(askOutcome(answer)));
  }

  publish(subject: string, body: unknown): void {
    const { connection } = this.ports;
    if (!connection.isUp()) return;
    const bytes = encodeBody(body, "msgpack");
    connection.publish(subject, bytes, "", checksumLine(bytes));
  }

  reply(to: ReplyTo, body: unknown): void {
    for (const observe of this.observers) observe(to, body);
    const address = returnAddress(to);
    if (address !== undefined && address.subject !== "" && this.served.isUp()) this.replies.send(address, body);
    else this.tally.undelivered++;
  }

  /** Registers a read-only observer that is called before each reply is sent. */
  onReply(observer: ReplyObserver): void {
    this.observers.push(this.served.boundary.around("a reply observer", observer));
  }

  /** Subscribes to the endpoint and returns an unsubscribe function. */
  openEndpoint(endpoint: Endpoint): () => void {
    const { subject, queue, isPublic = false } = endpoint;
    const receive: Receive = (incoming) => this.take(endpoint, incoming);
    const subscriptions = isPublic
      ? this.subscribePublic(subject, receive, queue)
      : [this.subscribe(subject, receive, queue)];
    const close = (): void => {
      this.endpoints.delete(close);
      for (const subscription of subscriptions) subscription.unsubscribe();
    };
    this.endpoints.add(close);
    return close;
  }

  /** Subscribes to a subject that clients use, for a caller that inspects each request before it calls `take`. */
  subscribePublic(subject: string, receive: Receive, queue?: string): readonly Subscription[] {
    this.imports ??= openClientImports(this.served);
    return [this.subscribe(subject, receive, queue), this.imports.subscribe(subject, receive, queue)];
  }

  /** Passes a request to the actor, or rejects it. `onTaken` first receives the handle that the reply will use. */
  take(endpoint: Endpoint, incoming: Incoming, onTaken?: (from: ReturnAddress) => void): void {
    const { msg, reply: subject } = incoming;
    if (subject === undefined) return void this.tally.innerReply++;
    if (subject === "" && endpoint.oneWay !== true) return void this.tally.noReply++;
    const sender = this.senderOf(msg);
    if (sender.ok && !isDamaged(msg)) {
      const from = this.addressOf(msg, subject, sender.value);
      onTaken?.(from);
      return this.deliver(endpoint, incoming, sender.value, from);
    }
    // Without the tag, our own callers see an unknown outcome. Another subscriber may have got the request intact.
    const form = sender.ok && sender.value.form !== "msgpack" ? "json" : formLike(msg.data);
    const from = new ReturnAddress(++this.lastRequest, subject, form, "", "");
    onTaken?.(from);
    this.refuse(endpoint.actor, from, sender.ok ? damagedRequest : sender.fault);
  }

  /**
   * Sends the reply that `decide` returns, if any, without decoding the body or calling observers. A frozen reply is
   * encoded only once.
   */
  rejectEarly<T extends object>(incoming: Incoming, decide: (user: string) => T | undefined): T | undefined {
    const { msg, reply: subject = "", origin } = incoming;
    const sender = this.senderOf(msg);
    if (subject === "" || !sender.ok || !this.served.isUp()) return undefined;
    const body = decide(origin?.user ?? sender.value.user);
    if (body === undefined) return undefined;
    this.tally.taken++;
    this.replies.send(this.addressOf(msg, subject, sender.value), body);
    return body;
  }

  counts(): RequestCounts {
    return { ...this.tally, tooLargeReplies: this.replies.tooLarge };
  }

  close(): void {
    for (const close of this.endpoints) close();
    this.imports?.close();
  }

  private subscribe(subject: string, receive: Receive, queue: string | undefined): Subscription {
    return this.served.subscribe(subject, (msg) => receive(incomingOf(msg)), queue);
  }

  private addressOf(msg: Msg, subject: string, { form = "json", tag }: Sender): ReturnAddress {
    return new ReturnAddress(++this.lastRequest, subject, form, tag, replyContextOf(msg, tag));
  }

  private deliver(
    { actor, maxBytes }: Endpoint,
    incoming: Incoming,
    { form, user }: Sender,
    from: ReturnAddress,
  ): void {
    const { msg, subject, origin } = incoming;
    const body = bodyOf(msg, form, Math.min(maxBytes ?? maxRequestBytes(subject), origin?.maxBytes ?? Infinity));
    if (!body.ok) return this.refuse(actor, from, body.fault);
    this.tally.taken++;
    const request = {
      kind: "request",
      subject,
      body: form === "json" ? withTextDates(subject, body.value) : body.value,
      sizeBytes: msg.data.length,
      from,
      user: origin?.user ?? user,
      arrivedAtMs: performance.now(),
    } as const;
    const trace = this.ports.arrivals?.arrived(incoming, from, body.value);
    this.ports.request(actor, trace === undefined ? request : { ...request, trace });
  }

  private refuse(actor: ActorId, from: ReturnAddress, why: Fault): void {
    this.tally.refused++;
    this.ports.onUndecodable?.(actor, why);
    this.reply(from, { fault: why });
  }
}

/** The cursor of an aggregate carries its groups. */
function maxRequestBytes(subject: string): number {
  return subject.endsWith(".aggregate") ? limits.messageBytes : limits.requestBytes;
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
