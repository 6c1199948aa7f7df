// The duration and harm of a resize in a backtest. All defaults are in `resizeDefaults`.

export interface ResizeCost {
  /** Time from requesting a node until it accepts data. */
  readonly startMs: number;
  /** Time to drain a node, or to fill one that has parked data. */
  readonly moveMs: number;
  /** Time to fill a node that has no parked data. */
  readonly firstMoveMs: number;
  /** The share of a node's data that is sent if there is parked data. */
  readonly deltaShare: number;
  /** The share of the cluster's capacity that is lost while data is copied. */
  readonly copyShare: number;
}

export const resizeDefaults = {
  startMs: 120_000,
  /** The part of a fill or drain that does not depend on the size of the data. */
  overheadMs: 60_000,
  copyBytesPerSecond: 60e6,
  copyShare: 0.05,
  /** The share of the rows that is rewritten in a day. */
  changedShare: 0.05,
} as const;

/** With a daily cycle, data stays parked for about half a day. */
const parkedDays = 0.5;

export function resizeCostOf(
  nodeBytes: number,
  changedShare: number = resizeDefaults.changedShare,
  bytesPerSecond: number = resizeDefaults.copyBytesPerSecond,
): ResizeCost {
  const { startMs, overheadMs, copyShare } = resizeDefaults;
  const deltaShare = 1 - (1 - changedShare) ** parkedDays;
  const copyMs = (1000 * nodeBytes) / bytesPerSecond;
  return { startMs, moveMs: overheadMs + deltaShare * copyMs, firstMoveMs: overheadMs + copyMs, deltaShare, copyShare };
}

/** Resizes that take `ms` in either direction, including the start of a node. */
export function resizeLasting(ms: number, base: ResizeCost = resizeCostOf(0)): ResizeCost {
  return { ...base, startMs: 0, moveMs: ms, firstMoveMs: ms };
}
