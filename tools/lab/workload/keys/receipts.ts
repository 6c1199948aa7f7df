// Checks durability. Writers insert distinct rows, singly or in batches, and record each outcome. A final scan must
// find every acknowledged row.
// - A row's content is derived from its key, so only the outcome of each request is stored.
// - An unacknowledged row may exist only if the outcome of its write is unknown.

import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import type { QueryClient } from "../../live/query-client.js";
import { perform } from "./clients.js";
import { liveConnection } from "./connection.js";
import type { Ending, Step } from "./history.js";
import type { Plan } from "./plans.js";

export interface ReceiptOptions {
  readonly table: string;
  readonly writers: number;
  /** Rows in one request: 1 is an insert, more are a batch. */
  readonly rowsPerRequest: number;
  readonly thinkMs: number;
}

export interface ReceiptCount {
  readonly acknowledged: number;
  readonly failed: number;
  readonly unknown: number;
  /** Rows that were acknowledged but are missing, or that have the wrong content. */
  readonly lost: number;
  /** Rows that exist although they were never written or their write failed. */
  readonly strange: number;
  readonly examples: readonly string[];
}

export const receiptTable = "receipts";
/** Key schema for `createTable`. */
export const receiptKey = { partition: "string", sort: "number" } as const;

const retryForMs = 20_000;
const rowsPerPartition = 50;
const pageRows = 2_000;
const shownExamples = 5;

const page = z.object({
  rows: z.array(z.object({ key: z.tuple([z.string(), z.number()]), doc: z.record(z.string(), z.unknown()) })),
  cursor: z.string().nullish(),
});

export class Receipts {
  /** Outcomes by writer and request number, which together determine the rows. */
  private readonly endings: Ending[][];
  private stopped = false;
  private loops: Promise<void>[] = [];

  constructor(
    private readonly queryClient: QueryClient,
    private readonly options: ReceiptOptions,
  ) {
    this.endings = Array.from({ length: options.writers }, () => []);
  }

  /** Starts the first `writers` writers. */
  start(writers = this.endings.length): void {
    this.stopped = false;
    this.loops = this.endings.slice(0, writers).map((endings, writer) => this.loop(writer, endings));
  }

  async stop(): Promise<void> {
    this.stopped = true;
    await Promise.all(this.loops);
    this.loops = [];
  }

  /** Returns an acknowledged row, if the selected writer has any. */
  someAcknowledged(which: number): { readonly key: readonly [string, number]; readonly text: string } | undefined {
    const writer = which % this.endings.length;
    const requests = (this.endings[writer] ?? []).flatMap((ending, request) => (ending === "ok" ? [request] : []));
    const request = requests[Math.floor(which / this.endings.length) % Math.max(1, requests.length)];
    return request === undefined ? undefined : this.rowsOf(writer, request)[0];
  }

  /** Rows acknowledged so far. */
  acknowledged(): number {
    return this.count("ok");
  }

  /** Reads the whole table and compares; throws when it cannot be read within `limitMs`. */
  async compare(limitMs = 60_000): Promise<ReceiptCount> {
    const found = await this.readAll(performance.now() + limitMs);
    const examples: string[] = [];
    let lost = 0;
    for (const [writer, endings] of this.endings.entries()) {
      for (const [request, ending] of endings.entries()) {
        for (const { name, text } of this.rowsOf(writer, request)) {
          const there = found.get(name);
          if (ending !== "fail") found.delete(name);
          if (ending === "fail" || there === text || (ending === "unknown" && there === undefined)) continue;
          lost++;
          if (examples.length < shownExamples)
            examples.push(`${name}: ${ending}, ${there === undefined ? "missing" : `contains ${there}`}`);
        }
      }
    }
    for (const name of [...found.keys()].slice(0, shownExamples))
      examples.push(`${name}: stored although its write failed or was never sent`);
    return {
      acknowledged: this.count("ok"),
      failed: this.count("fail"),
      unknown: this.count("unknown"),
      lost,
      strange: found.size,
      examples,
    };
  }

  private count(ending: Ending): number {
    const requests = this.endings.reduce((sum, list) => sum + list.filter((each) => each === ending).length, 0);
    return requests * this.options.rowsPerRequest;
  }

  private async loop(writer: number, endings: Ending[]): Promise<void> {
    const connection = liveConnection(this.queryClient);
    while (!this.stopped) {
      const plan = this.planOf(writer, endings.length);
      endings.push(
        await new Promise((resolve) => perform(connection, plan, retryForMs, ({ ending }) => resolve(ending))),
      );
      if (this.options.thinkMs > 0) await sleep(this.options.thinkMs);
    }
  }

  private planOf(writer: number, request: number): Plan {
    const { table } = this.options;
    const rows = this.rowsOf(writer, request);
    const requestId = `receipt-${writer}-${request}`;
    const steps = rows.map(({ name, text }): Step => ({ key: name, act: "insert", fields: { text } }));
    const ops = rows.map(({ key, text }) => ({ op: "insert", key, doc: { text } }));
    const [first] = rows;
    const single = rows.length === 1 && first !== undefined;
    return {
      table,
      op: single ? "insert" : "batch",
      body: single ? { key: first.key, doc: { text: first.text }, requestId } : { ops, requestId },
      input: { op: "write", steps, requestId },
    };
  }

  /** Rows of one request share a partition key: a batch lies within one fragment. */
  private rowsOf(writer: number, request: number): { key: [string, number]; name: string; text: string }[] {
    const { rowsPerRequest } = this.options;
    const partition = `w${writer}-${Math.floor((request * rowsPerRequest) / rowsPerPartition)}`;
    return Array.from({ length: rowsPerRequest }, (_, at) => {
      const sort = request * rowsPerRequest + at;
      return { key: [partition, sort], name: `${partition}/${sort}`, text: `row ${sort} of ${partition}` };
    });
  }

  private async readAll(endMs: number): Promise<Map<string, unknown>> {
    const found = new Map<string, unknown>();
    let cursor: string | null | undefined;
    for (;;) {
      const body = { limit: pageRows, deadlineMs: 10_000, ...(typeof cursor === "string" ? { cursor } : {}) };
      const outcome = await this.queryClient.query(this.options.table, "scan", body, 11_000);
      const read = outcome.kind === "answer" ? page.safeParse(outcome.body) : undefined;
      if (read?.success !== true) {
        if (performance.now() > endMs) throw new Error(`the receipts cannot be read: ${JSON.stringify(outcome)}`);
        await sleep(250);
        continue;
      }
      for (const { key, doc } of read.data.rows) found.set(`${key[0]}/${key[1]}`, doc.text);
      cursor = read.data.cursor;
      if (typeof cursor !== "string") return found;
    }
  }
}
