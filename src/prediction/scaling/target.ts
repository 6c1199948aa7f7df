// Computes a node count from current utilisation with the Kubernetes HorizontalPodAutoscaler algorithm (kubernetes.io,
// "Horizontal Pod Autoscaling", algorithm details and default behaviour). The result brings mean utilisation to the
// target. Deviations within the tolerance are ignored, and scale-in follows the highest recent recommendation.
// No forecast is used: this is the baseline for predictive scaling.

export interface TargetOptions {
  /** Target utilisation, as a fraction of node capacity. */
  readonly target: number;
  readonly tolerance: number;
  /** How long a lower node count must have sufficed before scale-in. */
  readonly stabilisationMs: number;
  readonly least: number;
  readonly most: number;
}

/** The Kubernetes defaults. */
export const defaultTargetOptions = { tolerance: 0.1, stabilisationMs: 300_000 } as const;

export interface Recommendation {
  readonly atMs: number;
  readonly nodes: number;
}

/**
 * `use` is the load divided by one node's capacity. `ready` counts serving nodes; starting nodes count as idle, like
 * unready pods. `asked` holds earlier recommendations.
 */
export function targetNodes(
  shape: TargetOptions,
  use: number,
  ready: number,
  present: number,
  nowMs: number,
  asked: readonly Recommendation[],
): { readonly wanted: number; readonly asked: readonly Recommendation[] } {
  const ratio = use / ready / shape.target;
  const idle = use / present / shape.target;
  const isWithin = (value: number): boolean => Math.abs(value - 1) <= shape.tolerance;
  // Starting nodes may already cover the load, but never turn a scale-out into a scale-in.
  const stays = isWithin(ratio) || (ratio > 1 && (idle <= 1 || isWithin(idle)));
  const proposed = stays ? present : Math.ceil((ratio > 1 ? idle * present : ratio * ready) - 1e-9);
  const kept = [...asked.filter(({ atMs }) => nowMs - atMs < shape.stabilisationMs), { atMs: nowMs, nodes: proposed }];
  const recentMax = kept.reduce((most, { nodes }) => Math.max(most, nodes), 0);
  const wanted = proposed < present ? Math.min(present, recentMax) : proposed;
  return { wanted: Math.min(shape.most, Math.max(shape.least, wanted)), asked: kept };
}
