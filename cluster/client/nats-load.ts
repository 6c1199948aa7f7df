// The load of the NATS servers, as reported to clients.

/** The load that the cluster's streams put on one NATS server. */
export interface NatsServerLoad {
  readonly name: string;
  readonly isUp: boolean;
  /** Streams that the server leads. */
  readonly leaders: number;
  /** Streams that the server stores. */
  readonly copies: number;
  readonly storedBytes: number;
  /** Appends per second to the streams that it leads, over about a minute. */
  readonly messagesPerS: number;
  /** Estimated size of those appends. */
  readonly bytesPerS: number;
}

/** The result of `cluster.natsLoad`. */
export interface NatsLoad {
  readonly servers: readonly NatsServerLoad[];
  /** What balancing is doing, or why it cannot proceed. */
  readonly balancing: string;
  /** True if balancing needs an operator's attention. */
  readonly isBlocked: boolean;
}
