// Settings of the autoscaler that the leader and the backtest share. Times are relative to a slot of the forecast of
// the total load, which is half an hour by default.

/** Default target utilization of the reactive policy, a common setting of the Kubernetes autoscaler. */
export const reactiveTarget = 0.7;
/** Evaluations per slot. The current load is averaged over the time between two of them. */
export const evaluationsPerSlot = 6;
/** Until it is measured, start-up time is a slot divided by this: two minutes by default. */
export const startsPerSlot = 15;
/** How long past peaks are remembered, in horizons: a week by default, to outlast quiet weekends. */
export const rememberedHorizons = 28;

/** The share of time that may be overloaded, unless the policy sets another. */
export const defaultOverloadBudget = 0.001;
/** The controller counts time in slots of the load history, five minutes by default. */
export const daySlots = 288;
export const T = {
  ridge: 0.001,
  mem: 14,
  huber: 3,
  wr: 0.35,
  ws: 0.35,
  ew: 0.1,
  xi: 0.2,
  tail: 0.97,
  wear: 1,
  fee: 0.1,
  price: 0.05,
  fb: 1,
  fbmax: 8,
  on: 0.06,
  off: 0.02,
  win: 14,
  hold: 6,
  force: 0,
  slack: 2,
  grow: 1,
  extra: 0,
  sm: 0,
  near: 0,
  ph: 0.1,
  dis: 0,
  fw: 28,
};
