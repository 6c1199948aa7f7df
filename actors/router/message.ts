// The messages that a router receives.

import type { Request, WorldMessage } from "../../src/base/kernel/effect.js";

/**
 * `leave` requests a graceful shutdown within `withinMs`. If it is false and `withinMs` is 0, requests fail at once.
 */
export type RouterStop = { readonly kind: "stop"; readonly leave: boolean; readonly withinMs: number };
export type RouterMessage = { readonly kind: "start" } | RouterStop | Request | WorldMessage;
