// A simulated worker pool whose results may be late, reordered or lost.

import type { WorldMessage } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import type { Random } from "../../src/base/kernel/random.js";
import type { Store } from "../../src/data/fragment/store.js";
import type { Clock } from "./clock.js";

export type Jobs = Readonly<Record<string, (input: unknown) => unknown>>;
export type StoreJobs = Readonly<Record<string, (input: unknown, store: Store) => Computed>>;
export type Computed = Extract<WorldMessage, { kind: "computed" }>["outcome"];

export interface ComputeConditions {
  slowestMs: number;
  /** Share of jobs whose result is lost. */
  never: number;
}

export const calmCompute: ComputeConditions = { slowestMs: 5, never: 0 };

export class ComputePool {
  conditions: ComputeConditions = calmCompute;
  /** For a mutant: jobs read the store when they finish instead of when they are submitted. */
  readsLate: ((work: (input: unknown, store: Store) => Computed, input: unknown, store: Store) => Computed) | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly random: Random,
    private readonly jobs: Jobs,
    private readonly storeJobs: StoreJobs = {},
  ) {}

  /** Runs a job on the store's current contents, and delivers the result after the usual delay. */
  runOn(job: string, input: unknown, store: Store, answer: (outcome: Computed) => void): void {
    const { never, slowestMs } = this.conditions;
    if (never > 0 && this.random.next() < never) return;
    const missing = (): Computed => ({ ok: false, fault: fault("INTERNAL", `no such job on a store: ${job}`) });
    const work = this.storeJobs[job] ?? missing;
    const { readsLate } = this;
    const outcome = readsLate === undefined ? work(input, store) : undefined;
    this.clock.after(this.random.next() * slowestMs, () =>
      answer(outcome ?? readsLate?.(work, input, store) ?? missing()),
    );
  }

  run(job: string, input: unknown, answer: (outcome: Computed) => void): void {
    const { never, slowestMs } = this.conditions;
    if (never > 0 && this.random.next() < never) return;
    this.clock.after(this.random.next() * slowestMs, () => answer(this.compute(job, input)));
  }

  private compute(job: string, input: unknown): Computed {
    const work = this.jobs[job];
    if (work === undefined) return { ok: false, fault: fault("INTERNAL", `no such job: ${job}`) };
    return { ok: true, output: work(input) };
  }
}
