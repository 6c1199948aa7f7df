// Calls the JetStream API (`$JS.API`), decodes its replies and names its error codes.

import { type Fields, isFields } from "../../src/base/kernel/fields.js";
import type { Answer, Inbox } from "./inbox.js";

/** Error numbers of nats-server 2.12 to 2.15 (server/errors.json). */
export const jsErrors = {
  accountResources: 10002,
  noSuitablePeers: 10005,
  insufficientResources: 10023,
  serverMemoryOrStorage: 10028,
  noMessage: 10037,
  storageResources: 10047,
  streamNameInUse: 10058,
  streamNotFound: 10059,
  messageTooLarge: 10054,
  wrongLastSequence: 10071,
  storeFailed: 10077,
  consumerNotFound: 10014,
  rollupFailed: 10111,
  streamBytesLimit: 10122,
  expectedSequenceInFlight: 10164,
  ingestQueueFull: 10167,
} as const;

export interface ApiError {
  readonly code: number;
  readonly errCode: number;
  readonly words: string;
}

export type ApiAnswer =
  | { readonly kind: "ok"; readonly body: Fields }
  | { readonly kind: "error"; readonly error: ApiError }
  /** JetStream is unavailable, or the request was never sent. */
  | { readonly kind: "nobody" }
  /** The call may or may not have taken effect. */
  | { readonly kind: "unknown" };

const text = new TextEncoder();
const decoder = new TextDecoder();

export function callApi(
  inbox: Inbox,
  call: string,
  body: object | undefined,
  timeoutMs: number,
  done: (answer: ApiAnswer) => void,
): void {
  const payload = text.encode(body === undefined ? "" : JSON.stringify(body));
  inbox.ask(`$JS.API.${call}`, payload, { timeoutMs, isForServer: true }, (answer) => done(apiAnswer(answer)));
}

/** Promise version of `callApi`, for code that runs before the actors start. */
export function callApiLater(
  inbox: Inbox,
  call: string,
  body: object | undefined,
  timeoutMs: number,
): Promise<ApiAnswer> {
  return new Promise((resolve) => callApi(inbox, call, body, timeoutMs, resolve));
}

export function apiAnswer(answer: Answer): ApiAnswer {
  switch (answer.kind) {
    case "message":
      return decodeApi(answer.msg.data);
    case "nobody":
    case "unsent":
      return { kind: "nobody" };
    case "timeout":
    case "cut":
      return { kind: "unknown" };
  }
}

function decodeApi(bytes: Uint8Array): ApiAnswer {
  const body = parse(bytes);
  if (body === undefined) return { kind: "unknown" };
  const { error } = body;
  if (error === undefined) return { kind: "ok", body };
  const fields = isFields(error) ? error : {};
  return {
    kind: "error",
    error: {
      code: numberOf(fields.code),
      errCode: numberOf(fields.err_code),
      words: String(fields.description ?? ""),
    },
  };
}

function parse(bytes: Uint8Array): Fields | undefined {
  try {
    const value: unknown = JSON.parse(decoder.decode(bytes));
    return isFields(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export function numberOf(value: unknown): number {
  return typeof value === "number" ? value : 0;
}

export function stringOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}

export const nsPerMs = 1_000_000;

/** Metadata of a delivered message, parsed from its reply subject. */
export interface Place {
  readonly streamSeq: number;
  readonly consumerSeq: number;
  readonly timeMs: number;
  readonly pending: number;
}

/**
 * Parses `$JS.ACK.[<domain>.<account>.]<stream>.<consumer>.<deliveries>`, followed by
 * `.<stream seq>.<consumer seq>.<time ns>.<pending>[.<token>]`.
 */
export function placeOf(reply: string): Place | undefined {
  const tokens = reply.split(".");
  if (tokens[0] !== "$JS" || tokens[1] !== "ACK") return undefined;
  const at = tokens.length === 9 ? 5 : tokens.length >= 11 ? 7 : -1;
  if (at < 0) return undefined;
  const place = {
    streamSeq: Number(tokens[at]),
    consumerSeq: Number(tokens[at + 1]),
    timeMs: Math.floor(Number(tokens[at + 2]) / nsPerMs),
    pending: Number(tokens[at + 3]),
  };
  return Number.isSafeInteger(place.streamSeq) && Number.isSafeInteger(place.consumerSeq) ? place : undefined;
}
