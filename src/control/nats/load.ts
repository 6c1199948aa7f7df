// The load of NATS streams and servers, derived from successive stream lists. It needs no system account.

import * as z from "zod";
import type { Immutable } from "../../base/kernel/immutable.js";

export interface StreamCopy {
  readonly server: string;
  /** The stream's leader has heard from the server within the last seconds. */
  readonly isUp: boolean;
  readonly isCurrent: boolean;
}

export interface StreamPlacement {
  readonly name: string;
  /** Empty during an election. */
  readonly leader: string;
  /** Includes the leader. */
  readonly copies: readonly StreamCopy[];
  /** While JetStream moves the stream, the servers that will hold it. */
  readonly movingTo?: readonly string[] | undefined;
  readonly lastSeq: number;
  readonly messages: number;
  readonly bytes: number;
}

export interface Rate {
  readonly messagesPerS: number;
  readonly bytesPerS: number;
}

export type LoadedStream = StreamPlacement & Rate;

export const serverLoadSchema = z.object({
  name: z.string(),
  isUp: z.boolean(),
  leaders: z.number(),
  copies: z.number(),
  storedBytes: z.number(),
  messagesPerS: z.number(),
  bytesPerS: z.number(),
});
export type ServerLoad = Immutable<z.output<typeof serverLoadSchema>>;

/** An append costs a stream leader about as much as this many bytes of payload. */
const bytesPerMessage = 8192;

/** In appends of a small message per second. */
export function workOf({ messagesPerS, bytesPerS }: Rate): number {
  return messagesPerS + bytesPerS / bytesPerMessage;
}

/** Exponentially weighted append rates. Bytes are estimated from the mean size of the stored messages. */
export class RateMeter {
  private readonly seen = new Map<string, Rate & { readonly lastSeq: number; atMs: number; sinceMs: number }>();

  constructor(private readonly windowMs: number) {}

  measure(stream: StreamPlacement, nowMs: number): LoadedStream {
    const before = this.seen.get(stream.name);
    // Without a leader, the reported sequence may be that of a lagging copy.
    if (before !== undefined && (stream.leader === "" || nowMs <= before.atMs))
      return { ...stream, messagesPerS: before.messagesPerS, bytesPerS: before.bytesPerS };
    const rate = { messagesPerS: 0, bytesPerS: 0 };
    if (before !== undefined) {
      const spanMs = nowMs - before.atMs;
      const messagesPerS = (1000 * Math.max(0, stream.lastSeq - before.lastSeq)) / spanMs;
      const bytesPerS = (messagesPerS * stream.bytes) / Math.max(1, stream.messages);
      // The plain mean, until a whole window has been observed.
      const weight = Math.min(1, spanMs / Math.min(this.windowMs, nowMs - before.sinceMs));
      rate.messagesPerS = before.messagesPerS + weight * (messagesPerS - before.messagesPerS);
      rate.bytesPerS = before.bytesPerS + weight * (bytesPerS - before.bytesPerS);
    }
    if (stream.leader !== "")
      this.seen.set(stream.name, { ...rate, lastSeq: stream.lastSeq, atMs: nowMs, sinceMs: before?.sinceMs ?? nowMs });
    return { ...stream, ...rate };
  }
}

/** One entry for each server that holds a copy or is in `others`, by name. Rates are those of the streams it leads. */
export function serverLoads(streams: readonly LoadedStream[], others: readonly string[] = []): ServerLoad[] {
  const names = new Set([...others, ...streams.flatMap(({ copies }) => copies.map(({ server }) => server))]);
  return [...names].sort().map((name) => {
    const held = streams.filter((stream) => holds(stream, name));
    const led = held.filter(({ leader }) => leader === name);
    return {
      name,
      isUp: held.length === 0 || held.some(({ copies }) => copies.some(({ server, isUp }) => server === name && isUp)),
      leaders: led.length,
      copies: held.length,
      storedBytes: sumOf(held, ({ bytes }) => bytes),
      messagesPerS: sumOf(led, ({ messagesPerS }) => messagesPerS),
      bytesPerS: sumOf(led, ({ bytesPerS }) => bytesPerS),
    };
  });
}

export function holds({ copies }: StreamPlacement, server: string): boolean {
  return copies.some((copy) => copy.server === server);
}

export function sumOf<T>(items: readonly T[], amountOf: (item: T) => number): number {
  return items.reduce((sum, item) => sum + amountOf(item), 0);
}
