// Options of the public `startCluster`. The file has only types, so that an application's compiler loads nothing else.

/** A user of an embedded cluster, who may publish only to the listed subjects. */
export interface EmbeddedUser {
  /** A letter, then letters, digits, `_` or `-`. */
  readonly user: string;
  /** At least 8 characters. */
  readonly pass: string;
  /** Subjects below `foreshard.query`, such as `foreshard.query.orders.get` or `foreshard.query.>`. */
  readonly publish: readonly string[];
  /** Client group for load samples, forecasts and profiles. By default each user is a separate group. */
  readonly group?: string;
}

export interface EmbeddedOptions {
  /** Nodes that hold data, 1 (default) to 64. */
  readonly nodes?: number;
  /** Default number of replicas per fragment, at most `nodes`. Default: 3, or `nodes` if that is less. */
  readonly replicas?: number;
  /** Data folder. Default: a new temporary folder, which is removed when the cluster stops. */
  readonly dataDir?: string;
  /** NATS port on loopback. Default 0: any free port. */
  readonly port?: number;
  /**
   * `always`: acknowledged writes survive power loss; `interval`: the last second of writes may be lost.
   * Default: `always` if `dataDir` is set, otherwise `interval`.
   */
  readonly durability?: "always" | "interval";
  /** `threads` (default): all nodes in this process. `processes`: one process per node, so `kill` is a `kill -9`. */
  readonly isolation?: "threads" | "processes";
  /** Max threads that the nodes share. Default: one each if there are enough cores. */
  readonly nodeThreads?: number;
  /** Number of load forecasters, 0 (default) to 16. */
  readonly forecasters?: number;
  /** Milliseconds between load samples, 100 to 60,000; default 10,000. A forecast step is six times as long. */
  readonly sampleIntervalMs?: number;
  /** The p99 latency that defines the capacity and health of a node; default 100, or 1,000 for an older `dataDir`. */
  readonly latencyObjectiveMs?: number;
  /** Load limit per node: queries per second (`500`) or a share of a core (`"50%"`). Default: no limit. */
  readonly capacity?: number | string;
  /** Address of the dashboard and metrics: `HOST:PORT` (port 0: any free port), or `off` (default). */
  readonly page?: string;
  /** OTLP/HTTP endpoint for traces of routers and nodes, such as `http://127.0.0.1:4318`. Default: no tracing. */
  readonly traces?: string;
  /** Keeps an older `dataDir` usable by the previous release until `admin.releaseVersion` is called. */
  readonly holdVersion?: boolean;
  /** Client users in addition to the unrestricted user in `url`. */
  readonly users?: readonly EmbeddedUser[];
  /** Called with a one-sentence message for events such as a crash or a restart. */
  readonly onNotice?: (notice: string) => void;
}
