// Library calls at a steady rate, whatever their latency. Each write inserts a new row, and a strong read of the latest
// acknowledged row must find it.

import type { Client } from "../../../cluster/client/index.js";
import type { TimedCall } from "./timeline.js";

export const callKinds = ["any read", "strong read", "write"] as const;
export type CallKind = (typeof callKinds)[number];

export interface SteadyCall extends TimedCall {
  readonly kind: CallKind;
  readonly client: number;
}

const table = "steady";
const deadlineMs = 15_000;
const everyMs = 200;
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
    for (let row = 0; row < firstRows; row++) await this.insert(client);
  }

  /** Returns a function that stops sending and waits for the replies. */
  start(clients: readonly Client[]): () => Promise<void> {
    const timer = setInterval(() => {
      for (const [at, client] of clients.entries()) for (const kind of callKinds) this.send(kind, client, at);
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

  private send(kind: CallKind, client: Client, at: number): void {
    const sentMs = performance.now();
    const call = (kind === "write" ? this.insert(client) : this.read(kind, client))
      .then(
        () => false,
        (error: unknown) => this.errors.push(`${kind} of client ${at}: ${String(error)}`) > 0,
      )
      .then((hasFailed) => {
        this.calls.push({ kind, client: at, sentMs, tookMs: performance.now() - sentMs, hasFailed });
        this.pending.delete(call);
      });
    this.pending.add(call);
  }

  private async insert(client: Client): Promise<void> {
    const key = `row/${this.count++}`;
    await client.table(table).put(key, { key }, { deadlineMs });
    this.acknowledged.push(key);
  }

  private async read(kind: CallKind, client: Client): Promise<void> {
    const newest = this.acknowledged.length - 1;
    const isNew = kind === "strong read" && newest > this.checked;
    if (isNew) this.checked = newest;
    const key = this.acknowledged[isNew ? newest : Math.floor(Math.random() * firstRows)] ?? "";
    const row = await client.table(table).get(key, { level: kind === "any read" ? "any" : "strong", deadlineMs });
    if (kind === "strong read" && !row) throw new Error(`the acknowledged row ${key} was not found`);
  }
}
