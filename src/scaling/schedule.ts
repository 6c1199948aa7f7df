// Computes the cheapest node-count schedule for a known demand by dynamic programming, as P-Store's controller does
// (Taft et al., "P-Store: an elastic database system with predictive provisioning", SIGMOD 2018).
// - No step has fewer nodes than it needs.
// - Ties go to the schedule that changes later.

export interface Span {
  readonly ms: number;
  readonly need: number;
  /** The further cost of a resize that takes effect when this span begins. */
  readonly extraCost?: (from: number, to: number) => number;
}

export interface Schedule {
  /** Node count per span. */
  readonly nodes: readonly number[];
  /** Total cost in node-milliseconds, including the cost of resizing. */
  readonly cost: number;
}

/** `change` gives the cost of a resize in node-milliseconds; `first` gives the cost of an immediate resize. */
export function cheapestSchedule(
  spans: readonly Span[],
  present: number,
  maxNodes: number,
  change: (from: number, to: number) => number,
  first: (from: number, to: number) => number = change,
): Schedule {
  const width = maxNodes + 1;
  const changes = Float64Array.from({ length: width * width }, (_, at) => {
    const [from, to] = [Math.floor(at / width), at % width];
    return from === to ? 0 : change(from, to);
  });
  let later = new Float64Array(width);
  const choices: Uint16Array[] = [];
  for (let at = spans.length - 1; at >= 0; at--) {
    const { ms, need, extraCost } = spans[at] ?? { ms: 0, need: 0 };
    const costs = new Float64Array(maxNodes + 1);
    const chosen = new Uint16Array(maxNodes + 1);
    for (let from = at === 0 ? present : 0; from <= (at === 0 ? present : maxNodes); from++) {
      let minCost = Number.POSITIVE_INFINITY;
      for (let to = Math.min(need, maxNodes); to <= maxNodes; to++) {
        const paid = at === 0 && to !== from ? first(from, to) : (changes[from * width + to] ?? 0);
        const cost = to * ms + (later[to] ?? 0) + paid + (to === from ? 0 : (extraCost?.(from, to) ?? 0));
        if (cost < minCost || (cost === minCost && to === from)) {
          minCost = cost;
          chosen[from] = to;
        }
      }
      costs[from] = minCost;
    }
    choices[at] = chosen;
    later = costs;
  }
  const nodes: number[] = [];
  let here = present;
  for (const chosen of choices) {
    here = chosen[here] ?? here;
    nodes.push(here);
  }
  return { nodes, cost: later[present] ?? 0 };
}
