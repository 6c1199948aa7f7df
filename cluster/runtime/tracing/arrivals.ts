// Creates spans for incoming requests, from delivery to the actor until the reply is sent.
// - Spans are weakly keyed by reply handle, so an unanswered request emits no span and needs no clean-up.
// - A router starts a trace if the request has none; a node only continues existing traces.

import type { Attributes } from "@opentelemetry/api";
import type { Msg } from "nats";
import { faultIn } from "../../../actors/router/faults.js";
import { faultCodeAt, operationAt } from "../../../src/api/protocol/exec-inspection.js";
import type { ReplyTo } from "../../../src/base/kernel/effect.js";
import type { Incoming } from "../incoming.js";
import { contextIn, operationContextsIn } from "./headers.js";
import type { Tracing, Visit } from "./tracing.js";

export interface Arrivals {
  /** Called before delivery. Returns the trace context, if any, that the actor passes on to downstream requests. */
  arrived(incoming: Incoming, from: ReplyTo, body: unknown): string | undefined;
  /** Called when a reply is sent. */
  answered(to: ReplyTo, body: unknown): void;
}

/** For a router: one span per request. */
export function routeArrivals(tracing: Tracing, router: string): Arrivals {
  const open = new WeakMap<ReplyTo, Visit>();
  return {
    arrived({ msg, subject }, from) {
      const visit = tracing.routed(subject, router, contextIn(msg.headers));
      open.set(from, visit);
      return visit.trace;
    },
    answered(to, body) {
      const visit = open.get(to);
      if (visit === undefined) return;
      open.delete(to);
      visit.end(faultIn(body)?.code);
    },
  };
}

interface Operation {
  readonly visit: Visit;
  readonly place: readonly [part: number, index: number];
}

/** For a node: one span per traced operation in a batch. */
export function executeArrivals(tracing: Tracing, node: string): Arrivals {
  const open = new WeakMap<ReplyTo, readonly Operation[]>();

  function begin(msg: Msg, body: unknown): readonly Operation[] {
    return operationContextsIn(msg.headers).flatMap(({ context, place }) => {
      const what = operationAt(body, place);
      if (what === undefined) return [];
      const attributes: Attributes = { "db.operation.name": what.op, "foreshard.fragment": what.fragment };
      return [{ place, visit: tracing.executed(attributes, node, context) }];
    });
  }

  return {
    arrived({ msg }, from, body) {
      const operations = begin(msg, body);
      if (operations.length > 0) open.set(from, operations);
      return undefined;
    },
    answered(to, body) {
      const operations = open.get(to);
      if (operations === undefined) return;
      open.delete(to);
      const whole = faultIn(body)?.code;
      for (const { visit, place } of operations) visit.end(whole ?? faultCodeAt(body, place));
    },
  };
}
