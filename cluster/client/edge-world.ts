// Runs the router inside a client: an actor kernel, timers, and requests over one NATS connection.
// - Requests made in one turn of the event loop reach the router together and are sent together.
// - Every request settles, even if the router crashes (it is recreated) or the connection closes. On close, requests in
//   flight fail with UNKNOWN_OUTCOME and those certainly unsent with UNAVAILABLE.
// - A request on a forbidden subject fails as soon as the server reports the violation. Without permission to read the
//   view, all row operations fail.

import { randomInt, randomUUID } from "node:crypto";
import { faultIn } from "../../actors/router/faults.js";
import type { EarlyShedding } from "../../actors/router/overload/admission.js";
import { createRouter, type RouterStop, routerActorId } from "../../actors/router.js";
import { defaultTiming } from "../../src/base/config/limits.js";
import type { AskOutcome, ReplyTo, Request } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { IdMap } from "../../src/base/kernel/id-map.js";
import { Kernel, type Outward, type World } from "../../src/base/kernel/kernel.js";
import { seededRandom } from "../../src/base/kernel/random.js";
import { rejectedEvent } from "../../src/base/kernel/rejected.js";
import { subjects } from "../../src/base/names/subjects.js";
import { loadHash } from "../platform/hash.js";
import type { Connection } from "../runtime/connection.js";
import { openInbox } from "../runtime/inbox.js";
import { createRequests } from "../runtime/requests.js";
import { createTimers } from "../runtime/timers.js";
import type { Denied } from "../runtime/transport.js";

export interface EdgeWorld {
  /** `done` is called once, within the request's deadline, with the reply body or `{fault}`. */
  ask(subject: string, body: unknown, done: (answer: unknown) => void, trace?: string): void;
  /** Returns a fault if the request should be rejected without calling `ask`. */
  shed(subject: string, body?: unknown): Fault | undefined;
  /** Settles all requests synchronously. Resolves shortly afterwards, once transactions have released their locks. */
  close(): Promise<void>;
}

/** A call of the application, and its own return address. See `PendingRequest` for why this is a class. */
class LocalRequest implements Request, ReplyTo {
  readonly kind = "request";
  readonly user = "";
  readonly from: ReplyTo = this;
  declare readonly trace?: string;

  constructor(
    readonly reply: number,
    readonly subject: string,
    readonly body: unknown,
    trace: string | undefined,
    private done: ((answer: unknown) => void) | undefined,
  ) {
    if (trace !== undefined) this.trace = trace;
  }

  /** Drops the callback, through which a finished request would keep the caller's result alive. */
  settle(answer: unknown): void {
    const { done } = this;
    this.done = undefined;
    done?.(answer);
  }
}

export async function openEdgeWorld(connection: Connection, isBackup = false): Promise<EdgeWorld> {
  const hash = await loadHash();
  const id = randomUUID().replaceAll("-", "");
  const waiting = new IdMap<LocalRequest>();
  const asked = new IdMap<string>();
  /** Subjects that have been answered, so publishing on them was permitted at some time. */
  const permitted = new Set<string>();
  let shedding: EarlyShedding;
  let replies = 0;
  let due = false;
  let closed = false;
  /** The client is closing, and any further outgoing messages release locks. */
  let isReleasingLocks = false;
  let isOver = false;
  const { promise: end, resolve: ended } = Promise.withResolvers<void>();

  const inbox = openInbox(connection);
  const timers = createTimers((actor, name) => kernel.deliver(actor, { kind: "woke", name }));
  const requests = createRequests({ connection, inbox, request: () => undefined });

  function settle({ reply }: ReplyTo, body: unknown): void {
    if (typeof reply !== "number") return;
    const request = waiting.get(reply);
    waiting.delete(reply);
    request?.settle(closed || !connection.isUp() ? withLocalCause(body) : body);
  }
  /** The router blames the cluster for whatever it could not send. */
  function withLocalCause(body: unknown): unknown {
    const why = faultIn(body);
    if (closed) return why?.code === "UNAVAILABLE" ? { fault: closedFault } : body;
    const cause = connection.rejection();
    if (cause === undefined || (why?.code !== "UNAVAILABLE" && why?.code !== "DEADLINE_EXCEEDED")) return body;
    return { fault: { ...why, message: cause.message } };
  }
  function settleAll(why: ReturnType<typeof fault>, concerns = (_subject: string): boolean => true): void {
    for (const [reply, { subject }] of waiting.entries()) if (concerns(subject)) settle({ reply }, { fault: why });
  }
  function turn(): void {
    due = false;
    if (!isOver && kernel.run(turnMessages) > 0) scheduled();
  }
  function scheduled(): void {
    if (due) return;
    due = true;
    setImmediate(turn);
  }
  function begin(): void {
    const router = createRouter(
      { id: `client-${id}`, partitions: 0, timing: defaultTiming, reach: "edge", isBackup },
      { hash },
    );
    shedding = router.shedding;
    kernel.spawn(routerActorId, router);
    kernel.deliver(routerActorId, { kind: "start" });
  }
  function perform(actor: string, effect: Outward): void {
    if (isOver) return;
    if (closed && !isReleasingLocks && effect.kind === "ask") return askNobody(actor, effect);
    switch (effect.kind) {
      case "ask": {
        const { subject, body, timeoutMs, ticket, behalf } = effect;
        asked.set(ticket, subject);
        const done = (outcome: AskOutcome): void => {
          if (outcome.kind === "answer") permitted.add(subject);
          if (asked.delete(ticket)) kernel.deliver(actor, { kind: "answered", ticket, outcome });
        };
        return requests.ask(subject, body, timeoutMs, done, behalf);
      }
      case "publish":
        return requests.publish(effect.subject, effect.body);
      case "wake":
        return timers.wake(actor, effect.name, effect.afterMs);
      case "unwake":
        return timers.unwake(actor, effect.name);
      case "log":
        return effect.event === rejectedEvent ? warnRejected(effect) : undefined;
      default:
        throw new Error(`the effect ${effect.kind} is not supported in a client`);
    }
  }
  /** Answers "no responders" during close, so that the router knows the request had no effect. */
  function askNobody(actor: string, { ticket }: Extract<Outward, { kind: "ask" }>): void {
    kernel.deliver(actor, { kind: "answered", ticket, outcome: { kind: "nobody" } });
  }
  function finish(): void {
    if (isOver) return;
    isOver = true;
    timers.close();
    requests.close();
    inbox.close();
    ended();
  }
  function onDenied({ operation, subject }: Denied): void {
    if (operation !== "publish") return;
    // Once a view has been loaded, writes may be in flight, and only the router knows their state.
    if (subject === subjects.cluster("view"))
      return permitted.has(subject) ? undefined : settleAll(viewDenied, needsView);
    const why = fault("FORBIDDEN", `this user may not publish on ${subject}`);
    // The server does not say which message it denied. If the permission was just revoked, earlier ones were delivered.
    const outcome: AskOutcome = permitted.delete(subject)
      ? { kind: "timeout" }
      : { kind: "answer", body: { fault: why } };
    for (const [ticket, asking] of asked.entries()) {
      if (asking !== subject) continue;
      asked.delete(ticket);
      kernel.deliver(routerActorId, { kind: "answered", ticket, outcome });
    }
  }

  const world: World = {
    nowMs: () => performance.now(),
    wallMs: () => Date.now(),
    perform,
    reply: settle,
    forget(actor) {
      timers.forget(actor);
      if (closed) finish();
    },
    crashed(_actor, error) {
      for (const [ticket] of asked.entries()) asked.delete(ticket);
      const what = error instanceof Error ? error.message : String(error);
      settleAll(fault("INTERNAL", `the router in this client failed and was restarted: ${what}`));
      if (!closed) begin();
    },
    scheduled,
  };
  const kernel = new Kernel(world, seededRandom(randomInt(2 ** 32)));
  const stopListening = connection.onError((_what, denied) => {
    if (denied !== undefined) onDenied(denied);
  });
  begin();

  function ask(subject: string, body: unknown, done: (answer: unknown) => void, trace?: string): void {
    if (closed) return queueMicrotask(() => done({ fault: closedFault }));
    const request = new LocalRequest(replies++, subject, body, trace, done);
    waiting.set(request.reply, request);
    kernel.request(routerActorId, request);
  }

  return {
    ask,
    shed(subject, body) {
      const nowMs = performance.now();
      return !closed && shedding.mayShed(subject, nowMs)
        ? shedding.shedEarly("", nowMs, subject, body)?.fault
        : undefined;
    },
    close() {
      if (closed) return end;
      closed = true;
      stopListening();
      // Process queued requests and replies before the router decides the outcome of each request.
      kernel.run(Number.POSITIVE_INFINITY);
      isReleasingLocks = true;
      kernel.deliver(routerActorId, stopNow);
      kernel.run(Number.POSITIVE_INFINITY);
      settleAll(closedFault);
      return end;
    },
  };
}

/** The kernel has already limited the rate of these events. */
function warnRejected({ fields = {} }: Extract<Outward, { kind: "log" }>): void {
  const { what, why, suppressed } = fields;
  const more = suppressed ? ` and ${suppressed} more since the last warning` : "";
  const remedy = "check that the versions of the library and the cluster are compatible";
  process.emitWarning(`the client rejected a message from the cluster (${what}: ${why})${more}; ${remedy}`, {
    type: "ForeshardWarning",
    code: "FORESHARD_MESSAGE_REJECTED",
  });
}

const stopNow: RouterStop = { kind: "stop", leave: false, withinMs: 0 };
/**
 * Messages processed before yielding to the event loop. The router starts few requests per event loop iteration and
 * queues the rest.
 */
const turnMessages = 65_536;
/** Cluster operations go to a router in the cluster; row operations need the view to locate rows. */
function needsView(subject: string): boolean {
  return subject === subjects.cluster("transact") || !subject.startsWith(subjects.everyCluster.slice(0, -1));
}
const viewDenied = fault(
  "FORBIDDEN",
  `this user may not publish on ${subjects.cluster("view")}, which the client library needs to locate rows; grant it, with the table's read.* and write.* (docs/reference/protocol.md)`,
);
export const closedFault = fault(
  "UNAVAILABLE",
  "this client is closed, and the request was not carried out; connect again",
  { closed: true },
);
