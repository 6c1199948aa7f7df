// Replay clients, which send queries through the routers over one connection per region.
// - The load is open-loop, so a slow cluster receives as many queries as a fast one.
// - Rejected queries are counted and not retried.

import * as z from "zod";
import { type Random, seededRandom } from "../../../src/kernel/random.js";
import { openQueryClient, type QueryClient } from "../live/query-client.js";
import { createArrivals } from "./arrivals.js";
import type { Demand, Stream } from "./demand.js";
import type { Meter } from "./meter.js";

/** A client group, with its own user. */
export interface Region {
  readonly user: string;
  readonly pass: string;
}

export interface CallersOptions {
  readonly natsUrl: string;
  readonly demand: Demand;
  /** Trace time at the start, and the speed-up factor. */
  readonly fromMs: number;
  readonly speed: number;
  readonly seed: number;
  readonly meter: Meter;
  readonly writeShare: number;
  /** Number of rows per fragment, and the size of each row. */
  readonly rows: number;
  readonly rowBytes: number;
}

/** The keys of the fragment at index i start at i × keysPerFragment. */
export const keysPerFragment = 1_000_000;
export const replayTable = "replay";
const tickMs = 2;
const timeoutMs = 2000;
const maxInFlight = 20_000;
const answerShape = z.object({ fault: z.object({ code: z.string() }).optional() });

export function userOf({ series, region }: Stream): string {
  return `s${series}r${region}`;
}

export function regionsOf({ streams }: Pick<Demand, "streams">): readonly Region[] {
  return [...new Set(streams.map(userOf))].map((user) => ({ user, pass: `password-of-${user}` }));
}

const fillers = new Map<number, string>();
/** Builds a row of about `bytes` bytes. */
export function rowOf(key: number, bytes: number): { readonly key: number; readonly text: string } {
  const text = fillers.get(bytes) ?? "x".repeat(bytes);
  fillers.set(bytes, text);
  return { key, text };
}

export class Callers {
  private beganMs = 0;
  private inFlight = 0;
  private running: Promise<void> | undefined;
  private stopping = false;

  private constructor(
    private readonly options: CallersOptions,
    /** One connection for each demand stream. */
    private readonly links: readonly QueryClient[],
  ) {}

  static async open(options: CallersOptions): Promise<Callers> {
    const { host } = new URL(options.natsUrl);
    const links = new Map<string, Promise<QueryClient>>();
    for (const { user, pass } of regionsOf(options.demand))
      links.set(
        user,
        openQueryClient({ servers: [host], user, pass }, { inboxPrefix: `_INBOX_${user}`, name: `replay-${user}` }),
      );
    const ofStreams = options.demand.streams.flatMap((stream) => links.get(userOf(stream)) ?? []);
    return new Callers(options, await Promise.all(ofStreams));
  }

  start(): void {
    this.beganMs = performance.now();
    this.running = this.run();
  }

  /** Milliseconds since the beginning. */
  elapsedMs(): number {
    return performance.now() - this.beganMs;
  }

  async close(): Promise<void> {
    this.stopping = true;
    await this.running;
    await Promise.all([...new Set(this.links)].map((link) => link.close()));
  }

  private async run(): Promise<void> {
    const { demand, speed, fromMs, seed } = this.options;
    const random = seededRandom(seed);
    const arrivals = demand.streams.map((stream, at) =>
      createArrivals((ms) => demand.rate(stream, fromMs + ms * speed), random.fork(`arrivals ${at}`)),
    );
    const draws = random.fork("keys");
    let lastMs = 0;
    while (!this.stopping) {
      await new Promise((resolve) => setTimeout(resolve, tickMs));
      const nowMs = this.elapsedMs();
      this.options.meter.late(nowMs, nowMs - lastMs - tickMs);
      lastMs = nowMs;
      demand.streams.forEach((stream, at) => {
        for (const dueMs of arrivals[at]?.until(nowMs) ?? []) {
          void this.ask(stream, this.links[at], dueMs, draws);
        }
      });
    }
  }

  /** Sends one get or put. Puts overwrite existing rows without changing their size. */
  private async ask(stream: Stream, link: QueryClient | undefined, dueMs: number, random: Random): Promise<void> {
    const { meter, writeShare, rows, rowBytes } = this.options;
    const key = stream.fragment * keysPerFragment + random.below(rows);
    const isWrite = random.next() < writeShare;
    if (link === undefined || this.inFlight >= maxInFlight) return meter.failed(dueMs);
    const body = isWrite ? { key, doc: rowOf(key, rowBytes), deadlineMs: timeoutMs } : { key, deadlineMs: timeoutMs };
    this.inFlight++;
    const outcome = await link.query(replayTable, isWrite ? "put" : "get", body, timeoutMs + 500);
    this.inFlight--;
    const reply = answerShape.safeParse(outcome.kind === "answer" ? outcome.body : undefined);
    if (reply.success && reply.data.fault === undefined) meter.served(dueMs, this.elapsedMs() - dueMs);
    else if (reply.data?.fault?.code === "OVERLOADED") meter.refused(dueMs);
    else meter.failed(dueMs);
  }
}
