// The reply that lets a backtest replay a running cluster's own load.

/** The total load of the last weeks, and what the cluster has measured about its nodes. */
export interface LoadHistory {
  /** When the first slot begins, and the length of a slot. */
  readonly startMs: number;
  readonly slotMs: number;
  /** Mean queries per second in each slot; null if no node reported. */
  readonly loads: readonly (number | null)[];
  /** Nodes that are up and not draining. */
  readonly nodes: number;
  /** The queries per second that each node adds to the cluster's capacity; 0 if none has reported. */
  readonly capacityQps: number;
  /** The highest replica count of a table, and the size of all replicas. */
  readonly replicas: number;
  readonly bytes: number;
  /** The expected time to fill or drain a node. */
  readonly moveMs: number;
}
