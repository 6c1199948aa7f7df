// Carries trace contexts in NATS headers: `traceparent` for a single request, and one `Foreshard-Trace` value,
// `<traceparent> <part> <index>`, for each traced operation of a batch.
// - Receivers can safely ignore these headers.
// - A message carries at most `limits.tracesPerMessage` contexts; further operations are not traced.

import type { SpanContext } from "@opentelemetry/api";
import { Match, type MsgHdrs } from "nats";
import { limits } from "../../../src/base/config/limits.js";
import type { OnBehalf } from "../../../src/base/kernel/effect.js";
import { type HeaderLines, headerLine } from "../header-lines.js";
import { readTraceparent } from "./traceparent.js";

const whole = "traceparent";
const ofOperation = "Foreshard-Trace";
const printable = /^[\x20-\x7e]*$/;
/** Upper bound on the size of one header line. */
const lineBytes = 96;
/** Maximum size of the trace headers of one message. */
export const traceHeaderBytes = lineBytes * limits.tracesPerMessage;

export interface OperationContext {
  readonly context: SpanContext;
  readonly place: readonly [part: number, index: number];
}

export function headersOnBehalf(behalf: readonly OnBehalf[]): HeaderLines {
  const traced = behalf.slice(0, limits.tracesPerMessage).filter(({ trace }) => printable.test(trace));
  const own = traced.findLast(({ place }) => place === undefined);
  const lines = traced.map(({ trace, place }) =>
    place ? headerLine(ofOperation, `${trace} ${place[0]} ${place[1]}`) : "",
  );
  return (own === undefined ? "" : headerLine(whole, own.trace)) + lines.join("");
}

/** Returns the request's context; undefined if the header is missing, repeated or malformed. */
export function contextIn(given: MsgHdrs | undefined): SpanContext | undefined {
  const [text, ...more] = given?.values(whole, Match.IgnoreCase) ?? [];
  return text === undefined || more.length > 0 ? undefined : readTraceparent(text);
}

export function operationContextsIn(given: MsgHdrs | undefined): readonly OperationContext[] {
  if (given === undefined) return none;
  return given.values(ofOperation).slice(0, limits.tracesPerMessage).flatMap(readLine);
}

const none: readonly OperationContext[] = [];

function readLine(line: string): readonly OperationContext[] {
  const [text = "", part, index, ...more] = line.split(" ");
  const context = readTraceparent(text);
  const place = [placeIn(part), placeIn(index)] as const;
  if (context === undefined || place[0] === undefined || place[1] === undefined || more.length > 0) return none;
  return [{ context, place: [place[0], place[1]] }];
}

function placeIn(text: string | undefined): number | undefined {
  return text !== undefined && /^\d{1,5}$/.test(text) ? Number(text) : undefined;
}
