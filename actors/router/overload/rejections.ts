// Replies to shed requests. They are constants, so that a rejection allocates nothing and is encoded only once.

import { type Fault, fault } from "../../../src/base/kernel/fault.js";

/** The saturated component. It is reported in `detail.shed`. */
export type ShedCause = "node" | "router" | "client";

export interface Rejection {
  readonly fault: Fault;
}

export const rejections: Readonly<Record<ShedCause, Rejection>> = {
  node: rejection("node", "a node is overloaded; try again later, or add nodes"),
  router: rejection("router", "the router is overloaded; try again later, or add routers"),
  client: rejection("client", "this client process is overloaded; try again later, or use more processes"),
};

function rejection(shed: ShedCause, message: string): Rejection {
  return Object.freeze({ fault: fault("OVERLOADED", message, Object.freeze({ retryAfterMs: 100, shed })) });
}

/** `obstacle`: the fault that throttled the request's flow. It tells the caller more, such as the name of a quota. */
export function rejectionFor(shed: ShedCause, obstacle: Fault | undefined): Rejection {
  return obstacle === undefined ? rejections[shed] : { fault: { ...obstacle, detail: { ...obstacle.detail, shed } } };
}

export function isRejection(reply: unknown): reply is Rejection {
  return reply === rejections.node || reply === rejections.client || reply === rejections.router;
}

/** The client library does not retry a shed request. */
export function isShed({ code, detail }: Fault): boolean {
  return code === "OVERLOADED" && detail?.shed !== undefined;
}

/** Whether a rejection is due to a configured rate, which more capacity would not lift. */
export function isRateLimit({ detail }: Fault): boolean {
  return detail?.limit !== undefined;
}
