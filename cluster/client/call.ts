// Executes a library call: retries OVERLOADED unless the request was shed, and throws faults as errors.
// - Errors are thrown in the promise chain, not in the reply callback, so that the stack trace includes the caller.
// - A write keeps its request id across retries (I5), so it is never applied twice.

import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { faultIn } from "../../actors/router/faults.js";
import { isRejection, isShed } from "../../actors/router/overload/rejections.js";
import { limits } from "../../src/base/config/limits.js";
import { type Fault, fault, retryOf } from "../../src/base/kernel/fault.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { errorWithoutStack, FaultError } from "../platform/fault-error.js";
import { snapshot } from "./snapshot.js";
import { callTuning } from "./tuning.js";

export type Fields = Readonly<Record<string, unknown>>;
/** Returns the reply body or throws a `FaultError`. */
export type Call = ((subject: string, body: Fields) => Promise<Fields>) & { readonly defaultDeadlineMs?: number };

/** One attempt. `done` is called once, within the request's deadline, with the reply body or `{fault}`. */
export type Ask = (subject: string, body: Fields, done: (answer: unknown) => void, trace?: string) => void;

/** `shed` may reject a request before its body is copied. Requests shed at the same moment share one error. */
export function createCall(ask: Ask, shed?: (subject: string, body: Fields) => Fault | undefined): Call {
  const rejections = new Map<Fault, Promise<never>>();

  function rejectSoon(why: Fault): Promise<never> {
    let rejection = rejections.get(why);
    if (rejection === undefined) {
      rejection = pause(callTuning.rejectionDelayMs).then(() => {
        rejections.delete(why);
        throw errorWithoutStack(why);
      });
      rejections.set(why, rejection);
    }
    return rejection;
  }

  function recover(asked: Asked, answer: unknown): Fields | Promise<Fields> {
    const refused = faultIn(answer);
    if (refused === undefined) return fieldsOf(answer);
    if (!isRetried(refused)) throw errorOf(refused, asked.body);
    return tryAgain(ask, asked, refused);
  }

  /** Recovery waits two microtasks, by which time its promise is linked to the caller's for the stack trace. */
  function failed(asked: Asked, answer: unknown): Promise<Fields> {
    if (isRejection(answer)) return rejectSoon(answer.fault);
    return Promise.resolve()
      .then()
      .then(() => recover(asked, answer));
  }

  return (subject, fields) => {
    const early = shed?.(subject, fields);
    if (early !== undefined) return rejectSoon(early);
    return new Promise((resolve) => {
      const askedMs = performance.now();
      const body = snapshot(fields);
      ask(subject, body, (answer) =>
        resolve(isFields(answer) && !("fault" in answer) ? answer : failed({ subject, body, askedMs }, answer)),
      );
    });
  };
}

function isRetried(why: Fault): boolean {
  return why.code === "OVERLOADED" && !isShed(why);
}

/** If the outcome of a write is unknown, the caller needs its request id to send it again. */
function errorOf(why: Fault, { requestId }: Fields): FaultError {
  if (isShed(why)) return errorWithoutStack(why);
  if (retryOf(why.code) !== "ask" || typeof requestId !== "string") return new FaultError(why);
  return new FaultError({ ...why, detail: { ...why.detail, requestId } });
}

interface Asked {
  readonly subject: string;
  readonly body: Fields;
  readonly askedMs: number;
}

/** Retries after OVERLOADED until there is another reply or no time is left for a backoff. */
async function tryAgain(ask: Ask, { subject, body, askedMs }: Asked, first: Fault): Promise<Fields> {
  const grantedMs = typeof body.deadlineMs === "number" ? body.deadlineMs : limits.defaultDeadlineMs;
  const endMs = askedMs + grantedMs;
  for (let tries = 0, refused = first; ; tries++) {
    const asked = refused.detail?.retryAfterMs;
    const baseDelayMs = typeof asked === "number" ? asked : callTuning.defaultRetryMs;
    const waitMs = Math.min(callTuning.maxRetryMs, baseDelayMs * 2 ** Math.min(tries, 5)) * (0.5 + Math.random());
    if (performance.now() + waitMs >= endMs) throw new FaultError(refused);
    await pause(waitMs);
    const leftMs = Math.max(1, Math.round(endMs - performance.now()));
    // The first attempt validated the caller's deadline; a retry gets the remainder.
    const answer = await new Promise((resolve) => ask(subject, { ...body, deadlineMs: leftMs }, resolve));
    const again = faultIn(answer);
    if (again === undefined) return fieldsOf(answer);
    if (!isRetried(again)) throw errorOf(again, body);
    refused = again;
  }
}

/**
 * Request ids are this per-thread prefix plus a counter. A UUID would be 50 % longer, which matters because three
 * replicas keep each id for two minutes.
 */
const requestIdPrefix = `r${randomBytes(12).toString("base64url")}`;
let requestIdsDrawn = 0;

/** Generates a request id for a write that has none. */
export function newRequestId(): string {
  return requestIdPrefix + (requestIdsDrawn++).toString(36);
}

function fieldsOf(answer: unknown): Fields {
  if (isFields(answer)) return answer;
  throw new FaultError(
    fault("UNDECODABLE", "the reply is not an object; check that the library and cluster versions are compatible"),
  );
}

/** Omits undefined values, because the cluster rejects unknown fields even if they are undefined. */
export function withoutUndefined(fields: object): Record<string, unknown> {
  const kept: Record<string, unknown> = {};
  for (const name of Object.keys(fields)) {
    const value = (fields as Fields)[name];
    if (value !== undefined) kept[name] = value;
  }
  return kept;
}
