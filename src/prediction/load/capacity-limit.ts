// A capacity that the operator has configured, and the price of each operation against it.

import { costOf, createCostModel, type WorkDone } from "./cost-model.js";
import { loadKinds } from "./kinds.js";

/** `queries`: operations per second of any kind. `cpu`: a fraction of one core (0 to 1), charged at learned costs. */
export type CapacityLimit =
  { readonly kind: "queries"; readonly perSecond: number } | { readonly kind: "cpu"; readonly share: number };

/** Costs are refitted once in this many intervals, because they change slowly and a fit takes a millisecond. */
const fitEvery = 6;
const fewIntervals = 4;
/** Weight of the newest interval in the moving average of the operation mix. */
const mixGain = 0.2;
const minCostMs = 1e-3;

export class ConfiguredCapacity {
  private readonly model = createCostModel();
  private costs = this.model.costs();
  private mix = loadKinds.map(() => 0);
  private intervals = 0;

  constructor(private readonly limit: CapacityLimit) {}

  get budgetPerSecond(): number {
    return this.limit.kind === "queries" ? this.limit.perSecond : this.limit.share * 1000;
  }

  /** Capacity in queries per second for the recent operation mix, or for gets if there were no queries. */
  get qps(): number {
    const weight = sum(this.mix);
    const meanPrice = weight > 0 ? Math.max(minCostMs, costOf(this.costs, this.mix) / weight) : this.price(0);
    return this.budgetPerSecond / meanPrice;
  }

  /** The cost of one operation, in the unit of `budgetPerSecond`. `kind` is an index into `loadKinds`. */
  price(kind: number): number {
    return this.limit.kind === "queries" ? 1 : Math.max(minCostMs, this.costs.perOpMs[kind] ?? 0);
  }

  note(interval: WorkDone): void {
    if (this.limit.kind === "queries") return;
    this.model.note(interval);
    if (this.intervals++ % fitEvery === 0 || this.intervals <= fewIntervals) this.costs = this.model.costs();
    const counts = Array.from(interval.counts);
    const total = sum(counts);
    if (total > 0) this.mix = this.mix.map((old, kind) => old + mixGain * ((counts[kind] ?? 0) / total - old));
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
