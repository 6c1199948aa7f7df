// Fixed-rate load for checks: raw requests on exclusive rows, of which 20 % are writes.

import type { Cleanup } from "../live/cleanup.js";
import type { Login } from "../live/query-client.js";
import type { ReadBack } from "./generator.js";
import type { Outcome } from "./messages.js";
import { Callers } from "./processes.js";
import { between, type Second } from "./second.js";
import { mixed } from "./workloads.js";

export interface FixedRateOptions {
  readonly table: string;
  readonly processes: number;
  readonly deadlineMs: number;
}

/** A period of load. Times are Unix milliseconds. */
export interface Phase {
  readonly fromMs: number;
  readonly toMs: number;
  /** Waits for all replies and returns statistics for each full second after the first `skipMs`. */
  seconds(skipMs?: number): Promise<readonly Second[]>;
}

const rowsEach = 1000;
const valueBytes = 200;

export class FixedRateLoad {
  private readonly runs: Promise<readonly Outcome[]>[] = [];

  private constructor(private readonly callers: Callers) {}

  /** Resolves once all rows are loaded. */
  static async start(cleanup: Cleanup, login: Login, options: FixedRateOptions): Promise<FixedRateLoad> {
    const { table, processes, deadlineMs } = options;
    const callers = Callers.start(cleanup, processes);
    const address = { kind: "foreshard", url: "", table, raw: { ...login, deadlineMs } } as const;
    await callers.broadcast(() => ({ kind: "connect", address, valueBytes, deadlineMs }));
    await callers.broadcast((at) => ({ kind: "load", from: at * rowsEach, to: (at + 1) * rowsEach, isOwn: true }));
    return new FixedRateLoad(callers);
  }

  /** Applies load while `work` runs. */
  async during(perSecond: number, work: () => Promise<unknown>): Promise<Phase> {
    const run = {
      kind: "run",
      workload: mixed,
      callers: 1,
      perSecond,
      rows: rowsEach,
      warmMs: 0,
      seed: this.runs.length,
    } as const;
    const fromMs = Date.now();
    const outcomes = this.callers.run(run);
    this.runs.push(outcomes);
    await work();
    const toMs = Date.now();
    await this.callers.broadcast(() => ({ kind: "stop" }));
    return { fromMs, toMs, seconds: async (skipMs = 0) => between(await outcomes, fromMs + skipMs, toMs) };
  }

  /** Waits for outstanding requests, then verifies the rows. */
  async readBack(): Promise<ReadBack> {
    await Promise.all(this.runs);
    return this.callers.readBack();
  }
}
