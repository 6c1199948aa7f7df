// Types of the operations that add NATS servers, machines and nodes.

/** Give either `natsServers` or `machines`. */
export interface GrowOptions {
  /** Replicates the log over three servers on the same machine. */
  readonly natsServers?: 3;
  /** `name=address` of each machine, separated by commas, beginning with the one that runs the cluster. */
  readonly machines?: string;
  /** The port for traffic between the machines' NATS servers. Default: 6222. */
  readonly routePort?: number;
  /**
   * Required with `machines`, which receive the cluster's internal passwords: the SHA-256 digest, in hexadecimal, of
   * `credentials.json` in the data folder.
   */
  readonly folderKey?: string;
  /** Only checks the preconditions and estimates the pause. */
  readonly dryRun?: boolean;
}

export interface GrowthPlan {
  /** False if the cluster already has these servers. */
  readonly isNeeded: boolean;
  /** The size of the streams, which are copied during the pause. */
  readonly bytes: number;
  /** An estimate of the pause. */
  readonly pauseMs: number;
  /** The path of the join file on the first machine. */
  readonly joinFile?: string;
  readonly warnings: readonly string[];
}

export interface GrowthState {
  /** `preparing` precedes the pause. While `spreading`, the cluster may not yet survive the loss of a server. */
  readonly phase: "none" | "preparing" | "spreading" | "done" | "failed";
  /** What the phase is waiting for, or why the growth failed. */
  readonly detail: string;
  /** How long requests were paused. Only the first machine reports it, until it restarts. */
  readonly pausedMs?: number;
}

export interface ResizeOptions {
  /** The new number of nodes on the machine. */
  readonly nodes: number;
  /** Required if the cluster runs on several machines. */
  readonly machine?: string;
}

/** The nodes that are being started, and those that are being drained and stopped. */
export interface Resized {
  readonly added: readonly string[];
  readonly removed: readonly string[];
}
