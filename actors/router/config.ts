// The configuration of a router.

import type { HostSettings } from "../../src/api/options/derived.js";
import type { Timing } from "../../src/base/config/limits.js";
import type { ClientGroups } from "../../src/prediction/load/group.js";

export interface RouterConfig extends HostSettings {
  /** Unique among routers and clients: request ids begin with it. */
  readonly id: string;
  /** Number of control partitions. An `edge` router reads it from the view. */
  readonly partitions: number;
  readonly timing: Timing;
  /** `core`: inside the cluster. `edge`: inside a client. */
  readonly reach: "core" | "edge";
  /** After its start, the router holds requests until the leaders have compared their ledgers with the nodes. */
  readonly confirmsLedger?: boolean;
  /** The router is inside the client of a backup. */
  readonly isBackup?: boolean;
  /** Maximum requests in flight. Default: `limits.routerRequests`. */
  readonly maxRequests?: number;
  /** Maximum bytes of requests and replies in flight. Default: `limits.routerBytes`. */
  readonly bufferBytes?: number;
  /** Client group by user. By default, each user is a separate group. */
  readonly clientGroups?: ClientGroups;
}
