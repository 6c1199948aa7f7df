// Calls at a steady rate, whatever their latency. Each write inserts a new row, and a strong read of the latest
// acknowledged row must find it. Plain reads go through the routers, and the others through the library.

import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../../cluster/client/index.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import type { QueryClient } from "../live/query-client.js";

export const callKinds = ["any read", "strong read", "write", "plain read"] as const;
export type CallKind = (typeof callKinds)[number];

export interface SteadyCall extends TimedCall {
  readonly kind: CallKind;
  readonly client: number;
  readonly key: string;
}

/** An application's connections to one server. */
export interface Application {
  readonly client: Client;
  readonly plain: QueryClient;
}

export const table = "steady";
const deadlineMs = 15_000;
const everyMs = 200;
/** A plain client must repeat a request that went to a lost router. */
const attemptMs = 1500;
/** Reads also cycle through these rows, so that they reach every fragment while no write succeeds. */
const firstRows = 64;

export class SteadyCalls {
  readonly calls: SteadyCall[] = [];
  /** Failed calls and wrong results. */
  readonly errors: string[] = [];
  private readonly acknowledged: string[] = [];
  private readonly pending = new Set<Promise<void>>();
  private count = 0;
  /** The newest row that a strong read has been sent for. */
  private checked = 0;

  async prepare(client: Client): Promise<void> {
    await client.admin.createTable({ name: table, fragments: 12 });
    for (let row = 0; row < firstRows; row++) await this.insert(client, this.keyFor("write"));
  }

  /** Returns a function that stops sending and waits for the replies. */
  start(applications: readonly Application[]): () => Promise<void> {
    const timer = setInterval(() => {
      for (const [at, one] of applications.entries()) for (const kind of callKinds) this.send(kind, one, at);
    }, everyMs);
    return async () => {
      clearInterval(timer);
      await Promise.all(this.pending);
    };
  }

  /** Counts the acknowledged rows, and those of them that a scan does not return. */
  async readBack(client: Client): Promise<{ readonly acknowledged: number; readonly lost: number }> {
    const missing = new Set<unknown>(this.acknowledged);
    for await (const { key } of client.table(table).scan({ deadlineMs })) missing.delete(key);
    return { acknowledged: this.acknowledged.length, lost: missing.size };
  }

  private send(kind: CallKind, application: Application, at: number): void {
    const sentMs = performance.now();
    const key = this.keyFor(kind);
    const call = this.call(kind, key, application)
      .then(
        () => false,
        (error: unknown) => this.errors.push(`${kind} of client ${at}: ${String(error)}`) > 0,
      )
      .then((hasFailed) => {
        this.calls.push({ kind, client: at, key, sentMs, tookMs: performance.now() - sentMs, hasFailed });
        this.pending.delete(call);
      });
    this.pending.add(call);
  }

  private keyFor(kind: CallKind): string {
    if (kind === "write") return `row/${this.count++}`;
    const newest = this.acknowledged.length - 1;
    const isNew = kind === "strong read" && newest > this.checked;
    if (isNew) this.checked = newest;
    return this.acknowledged[isNew ? newest : Math.floor(Math.random() * firstRows)] ?? "";
  }

  private call(kind: CallKind, key: string, { client, plain }: Application): Promise<void> {
    if (kind === "plain read") return this.readPlainly(key, plain);
    return kind === "write" ? this.insert(client, key) : this.read(kind, key, client);
  }

  private async readPlainly(key: string, plain: QueryClient): Promise<void> {
    const body = { key, deadlineMs: attemptMs };
    for (const endMs = performance.now() + deadlineMs; performance.now() < endMs; await sleep(everyMs)) {
      const outcome = await plain.query(table, "get", body, attemptMs);
      if (outcome.kind === "answer" && fieldsOf(outcome.body).row) return;
    }
    throw new Error(`no router returned ${body.key}`);
  }

  private async insert(client: Client, key: string): Promise<void> {
    await client.table(table).put(key, { key }, { deadlineMs });
    this.acknowledged.push(key);
  }

  private async read(kind: CallKind, key: string, client: Client): Promise<void> {
    const row = await client.table(table).get(key, { level: kind === "any read" ? "any" : "strong", deadlineMs });
    if (kind === "strong read" && !row) throw new Error(`the acknowledged row ${key} was not found`);
  }
}

/** Calls that take longer count as unavailability. */
export const slowMs = 1000;

export const legend =
  `Each character is a second. ".": all calls took under ${slowMs / 1000} s; a digit: tenths of them that took longer; ` +
  '"#": all did; "X": a call failed. "=" is the fault, and "E" a new leader of a JetStream stream.';

export interface TimedCall {
  readonly sentMs: number;
  readonly tookMs: number;
  readonly hasFailed: boolean;
}

/** Availability for each second, as lines of characters. A call belongs to the second in which it was sent. */
export function availabilityLine(calls: readonly TimedCall[], fromMs: number, seconds: number): string {
  return Array.from({ length: seconds }, (_, second) => {
    const sent = calls.filter(({ sentMs }) => secondOf(sentMs, fromMs) === second);
    const slow = sent.filter(({ tookMs }) => tookMs > slowMs).length;
    if (sent.some(({ hasFailed }) => hasFailed)) return "X";
    if (slow === 0) return sent.length === 0 ? " " : ".";
    return slow === sent.length ? "#" : String(Math.min(9, Math.ceil((10 * slow) / sent.length)));
  }).join("");
}

/** Puts `mark` at each second that contains one of the times. */
export function eventLine(timesMs: readonly number[], mark: string, fromMs: number, seconds: number): string {
  const marked = new Set(timesMs.map((atMs) => secondOf(atMs, fromMs)));
  return Array.from({ length: seconds }, (_, second) => (marked.has(second) ? mark : " ")).join("");
}

/** How long after `fromMs` the last slow call that was sent before `toMs` returned; 0 if there was none. */
export function disturbedMs(calls: readonly TimedCall[], fromMs: number, toMs: number): number {
  const slow = calls.filter(({ sentMs, tookMs }) => tookMs > slowMs && sentMs >= fromMs && sentMs < toMs);
  return Math.max(0, ...slow.map(({ sentMs, tookMs }) => sentMs + tookMs - fromMs));
}

function secondOf(atMs: number, fromMs: number): number {
  return Math.floor((atMs - fromMs) / 1000);
}
