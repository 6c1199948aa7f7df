// Runs a seeded workload with closed-loop clients and records every operation in the history.
// - Each client has at most one operation in flight.
// - The clients stop when the history reaches `maxOperations` entries.

import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../../src/base/kernel/random.js";
import { createAttempt } from "../consistency/attempt.js";
import type { Entry } from "../consistency/history.js";
import type { Plan, Workload } from "../consistency/workload.js";
import { executeAttempt } from "./execute-attempt.js";
import { closedLoop } from "./loops.js";
import type { QueryClient } from "./query-client.js";

export interface LoadOptions {
  readonly clients: number;
  /** Mean pause of a client between two operations. */
  readonly thinkMs: number;
}

const maxOperations = 400_000;
const retryForMs = 20_000;

export class Load {
  readonly history: Entry[] = [];
  private ids = 0;
  private stopped = false;
  private running: Promise<void> | undefined;

  constructor(
    private readonly queryClients: readonly Pick<QueryClient, "query">[],
    private readonly workload: Workload,
    private readonly random: Random,
    private readonly options: LoadOptions,
  ) {}

  start(): void {
    this.stopped = false;
    this.running = closedLoop(
      this.options.clients,
      () => !this.stopped && this.history.length < maxOperations,
      async (at) => {
        await this.run(at + 1, this.workload.next(at + 1));
        await sleep(this.random.next() * 2 * this.options.thinkMs);
      },
    );
  }

  /** Lets each client finish its current operation. */
  async stop(): Promise<void> {
    this.stopped = true;
    await this.running;
  }

  /** Strong reads of every row, one after the other; part of the history like all others. */
  async finalReads(): Promise<readonly Entry[]> {
    const entries: Entry[] = [];
    for (const plan of this.workload.finalReads()) entries.push(await this.run(0, plan));
    return entries;
  }

  private async run(client: number, plan: Plan): Promise<Entry> {
    const queryClient = this.queryClients[client % this.queryClients.length];
    if (queryClient === undefined) throw new Error("a workload needs at least one client connection");
    const attempt = createAttempt(plan, { client, id: ++this.ids, retryForMs });
    const entry = await executeAttempt(queryClient, attempt);
    this.history.push(entry);
    this.learn(entry);
    return entry;
  }

  private learn({ input, output }: Entry): void {
    if (output.op === "scan") for (const row of output.rows) this.workload.learn(row.key, row.version);
    else if (output.op === "versions" && input.op === "write")
      input.steps.forEach((step, at) => {
        this.workload.learn(step.key, step.act === "delete" ? 0 : (output.versions[at] ?? 0));
      });
    else if (output.op === "rows" && input.op === "get")
      for (const row of output.rows) if (row !== undefined) this.workload.learn(input.key, row.version);
  }
}
