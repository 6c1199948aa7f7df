// Settings of the autoscaler that the leader and the backtest share. Times are relative to a slot of the forecast of
// the total load, which is half an hour by default.

/** Default target utilization of the reactive policy, a common setting of the Kubernetes autoscaler. */
export const reactiveTarget = 0.7;
/** Evaluations per slot. The current load is averaged over the time between two of them. */
export const evaluationsPerSlot = 6;
/** Until it is measured, start-up time is a slot divided by this: two minutes by default. */
export const startsPerSlot = 15;

/** The share of time that may be overloaded under the default policy. */
export const defaultOverloadBudget = 0.001;
