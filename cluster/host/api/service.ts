// The query service: a NATS micro service (ADR-32) named `foreshard`, shared by all routers.
// - One endpoint per operation is announced, but a single subscription receives everything, so unknown operations also
//   get a reply. Separate subscriptions would compete with the catch-all in the same queue group.
// - Endpoint statistics cover answered requests: count, errors, and time from arrival to reply.
// - Administrative requests and range deletes are audited before the router sees them and again on reply (`audit.ts`).
// - If a service import gives two pending requests the same reply subject (`reply-tag.ts`), the later one is rejected.
//   That uses up the subject, so the reply to the earlier one cannot reach the wrong client.
// - The number of tracked requests is bounded; unanswered ones expire after `forgetMs`.

import type { Msg, Subscription } from "nats";
import type { EarlyShedding } from "../../../actors/router/overload/admission.js";
import type { Rejection } from "../../../actors/router/overload/rejections.js";
import { admissionPolicies } from "../../../actors/router/overload/tuning.js";
import { clusterTable, parseSubject } from "../../../actors/router/query-subject.js";
import { bodyText, operations } from "../../../src/api/protocol/operations.js";
import { transactOp } from "../../../src/api/protocol/transaction-scope.js";
import { limits } from "../../../src/base/config/limits.js";
import type { ActorId, ReplyTo } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { IdMap } from "../../../src/base/kernel/id-map.js";
import { queues, subjects } from "../../../src/base/names/subjects.js";
import type { Log } from "../../platform/log.js";
import type { Connection } from "../../runtime/connection.js";
import { headerOptionsOf } from "../../runtime/header-lines.js";
import type { Inbox } from "../../runtime/inbox.js";
import { type Incoming, incomingOf } from "../../runtime/incoming.js";
import { isMappedSubject, tagReply } from "../../runtime/reply-tag.js";
import type { Requests } from "../../runtime/requests.js";
import { createAudit } from "./audit.js";
import { type OperationInfo, tableOperations } from "./operations.js";

export interface ServicePorts {
  readonly connection: Connection;
  readonly inbox: Inbox;
  readonly requests: Requests;
  /** The router's actor id. */
  readonly actor: ActorId;
  /** Unique among routers. */
  readonly id: string;
  readonly version: string;
  readonly log: Log;
  readonly shedding?: EarlyShedding;
}

export interface Service {
  /** Call before sending each reply, to update the statistics. */
  replied(to: ReplyTo, body: unknown): void;
  /** Drains the subscriptions, since unsubscribing would drop requests in transit. Resolves when none remain. */
  close(): Promise<void>;
}

interface Endpoint {
  readonly name: string;
  readonly subject: string;
  readonly info: OperationInfo;
  requests: number;
  errors: number;
  lastError: Fault | undefined;
  busyNanos: number;
}

interface InFlight {
  readonly endpoint: Endpoint;
  /** Set for audited requests. */
  readonly decided: ((reply: unknown) => void) | undefined;
  readonly startedMs: number;
  /** The reply subject, if a service import chose it. */
  readonly mapped?: string | undefined;
}

const serviceName = "foreshard";
const description = "Queries and administration of a Foreshard cluster";
const forgetMs = limits.deadlineMs + limits.watchWaitMs;
/** More than a router can hold, running and queued. */
const maxTracked = 4 * admissionPolicies.core.maxQueued;
const subjectInUse = { fault: fault("UNAVAILABLE", "NATS assigned a reply subject that is still in use; retry") };

export function openService({ connection, inbox, requests, actor, id, version, log, shedding }: ServicePorts): Service {
  const started = new Date().toISOString();
  const endpoints = endpointTable();
  const unknown = endpointOf("unknown", subjects.queries, {
    description: "everything else: answered with UNKNOWN_OPERATION",
    body: "",
    answer: "{fault}",
  });
  const all = [...endpoints.values(), unknown];
  const receiver = { subject: subjects.queries, actor };
  // A client may use one reply subject for many requests, so only the handle identifies a request.
  const inFlight = new IdMap<InFlight>();
  const mappedSubjects = new Set<string>();
  const audit = createAudit({ inbox, router: id, log });
  const subscriptions: Subscription[] = [];

  function take(incoming: Incoming): void {
    const { subject, reply = "", origin } = incoming;
    const endpoint = endpointFor(subject);
    const startedMs = performance.now();
    if (shedding?.mayShed(subject, startedMs) === true) {
      const decide = (user: string) => countShed(endpoint, shedding.shedEarly(user, startedMs, subject));
      if (requests.rejectEarly(incoming, decide) !== undefined) return;
    }
    const mapped = origin === undefined && isMappedSubject(reply) ? reply : undefined;
    if (mapped !== undefined && mappedSubjects.has(mapped)) {
      const rejection = requests.rejectEarly(incoming, () => subjectInUse);
      if (rejection !== undefined) return count({ endpoint, startedMs, decided: undefined }, rejection);
    }
    requests.take(receiver, incoming, (from) => {
      const decided = audit.asked(incoming);
      if (decided === undefined && inFlight.size >= maxTracked) return;
      inFlight.set(from.reply, { endpoint, decided, startedMs, mapped });
      if (mapped !== undefined) mappedSubjects.add(mapped);
    });
  }

  function untrack(id: number, { mapped }: InFlight): void {
    inFlight.delete(id);
    if (mapped !== undefined) mappedSubjects.delete(mapped);
  }

  function endpointFor(subject: string): Endpoint {
    const { table, op } = parseSubject(subject);
    return endpoints.get(table === clusterTable && op !== transactOp ? `_cluster.${op}` : op) ?? unknown;
  }

  function forget(): void {
    const before = performance.now() - forgetMs;
    for (const [id, request] of inFlight.entries()) if (request.startedMs <= before) untrack(id, request);
  }

  const identity = { name: serviceName, id, version, metadata: { role: "router" } };
  const verbs: Readonly<Record<string, () => object>> = {
    PING: () => ({ type: "io.nats.micro.v1.ping_response", ...identity }),
    INFO: () => ({
      type: "io.nats.micro.v1.info_response",
      ...identity,
      description,
      endpoints: all.map(({ name, subject, info }) => ({
        name,
        subject,
        queue_group: queues.routers,
        metadata: { description: info.description, body: info.body, answer: info.answer },
      })),
    }),
    STATS: () => ({
      type: "io.nats.micro.v1.stats_response",
      ...identity,
      started,
      endpoints: all.map(statsOf),
    }),
  };

  subscriptions.push(...requests.subscribePublic(subjects.queries, take, queues.routers));
  for (const [verb, answer] of Object.entries(verbs)) {
    for (const subject of [`$SRV.${verb}`, `$SRV.${verb}.${serviceName}`, `$SRV.${verb}.${serviceName}.${id}`]) {
      subscriptions.push(connection.subscribe(subject, (msg) => respond(msg, answer())));
    }
  }
  const sweep = setInterval(forget, forgetMs / 4);
  sweep.unref();

  return {
    replied(to, body) {
      const one = inFlight.get(Number(to.reply));
      if (one === undefined) return;
      untrack(Number(to.reply), one);
      count(one, body);
    },
    async close() {
      clearInterval(sweep);
      if (connection.nats.isClosed()) return;
      await Promise.all(subscriptions.map((subscription) => subscription.drain().catch(() => undefined)));
      // The last requests may still be waiting for the name of their user.
      await connection.nats.flush().catch(() => undefined);
    },
  };
}

/** Discovery replies may go only to inboxes, never to internal subjects. */
function respond(msg: Msg, body: object): void {
  const { reply = "" } = incomingOf(msg);
  if (reply === "") return;
  msg.respond(JSON.stringify(body), headerOptionsOf(tagReply(reply, "", "")));
}

function endpointTable(): Map<string, Endpoint> {
  const table = new Map<string, Endpoint>();
  for (const [op, info] of Object.entries(tableOperations))
    table.set(op, endpointOf(op, `foreshard.query.*.${op}`, info));
  for (const [op, operation] of Object.entries(operations)) {
    const info = { description: operation.description, body: bodyText(operation), answer: operation.answer };
    table.set(`_cluster.${op}`, endpointOf(`cluster-${op}`, subjects.cluster(op), info));
  }
  return table;
}

function endpointOf(name: string, subject: string, info: OperationInfo): Endpoint {
  return { name, subject, info, requests: 0, errors: 0, lastError: undefined, busyNanos: 0 };
}

function count({ endpoint, startedMs, decided }: InFlight, body: unknown): void {
  decided?.(body);
  endpoint.requests++;
  endpoint.busyNanos += Math.round((performance.now() - startedMs) * 1e6);
  if (isFault(body)) countFault(endpoint, body.fault);
}

function countShed(endpoint: Endpoint, rejection: Rejection | undefined): Rejection | undefined {
  if (rejection === undefined) return undefined;
  endpoint.requests++;
  countFault(endpoint, rejection.fault);
  return rejection;
}

function countFault(endpoint: Endpoint, why: Fault): void {
  endpoint.errors++;
  endpoint.lastError = why;
}

function isFault(body: unknown): body is { readonly fault: Fault } {
  return typeof body === "object" && body !== null && "fault" in body;
}

function statsOf({ name, subject, requests, errors, lastError, busyNanos }: Endpoint): object {
  return {
    name,
    subject,
    queue_group: queues.routers,
    num_requests: requests,
    num_errors: errors,
    last_error: lastError === undefined ? "" : `${lastError.code}: ${lastError.message}`,
    processing_time: busyNanos,
    average_processing_time: requests === 0 ? 0 : Math.round(busyNanos / requests),
  };
}
