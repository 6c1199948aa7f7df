// Least-privilege NATS permissions of the internal users, one user per kind of actor.
// - No user has `>`, and no actor has a wildcard over another kind's subjects.
// - Only a stream's writers may publish on its subjects: nodes to logs and load samples, control hosts to ledgers,
//   snapshots and leases.
// - No actor may delete a stream; only control hosts may trim one.
// - Replies may go to the inboxes of permitted callers, and to the subjects that lead to client accounts.

import type { InnerUser } from "../../src/base/names/users.js";
import { clientSubjects } from "../runtime/client-subjects.js";
import { leaderElected } from "../runtime/leader-changes.js";
import { copySubject } from "../runtime/stored-copies.js";

export interface Permissions {
  readonly publish: readonly string[];
  readonly subscribe: readonly string[];
}

export const queryService = "foreshard.query.>";
export const discovery = "$SRV.>";
/** Events published by leaders. Clients can only subscribe to them. */
export const events = "foreshard.event.>";

/** The server asks a supervisor about each login that is not in its configuration. */
export const authCallout = { requests: "$SYS.REQ.USER.AUTH", replies: "$SYS._INBOX.>" } as const;

/** What supervisors may call in the system account. Every server answers the first two. */
export const systemApi = {
  connections: "$SYS.REQ.SERVER.PING.CONNZ",
  jetStream: "$SYS.REQ.SERVER.PING.JSZ",
  kick: (server: string) => `$SYS.REQ.SERVER.${server}.KICK`,
  stepDown: "$JS.API.META.LEADER.STEPDOWN",
} as const;

/** Subject prefix of the JetStream API calls that a supervisor checks and forwards (see `changes/gateway.ts`). */
export const gatewayPrefix = "foreshard.gateway.";

/** What readers of published changes may call in the account CHANGES. */
export const changesService: readonly string[] = [
  "$JS.API.INFO",
  "$JS.API.STREAM.INFO.*",
  "$JS.API.STREAM.MSG.GET.*",
  "$JS.API.DIRECT.GET.>",
  "$JS.API.CONSUMER.INFO.>",
  "$JS.API.CONSUMER.NAMES.*",
  "$JS.API.CONSUMER.LIST.*",
  "$JS.API.CONSUMER.MSG.NEXT.>",
  "$JS.ACK.>",
  `${gatewayPrefix}STREAM.NAMES`,
  `${gatewayPrefix}STREAM.LIST`,
  `${gatewayPrefix}CONSUMER.CREATE.>`,
  `${gatewayPrefix}CONSUMER.DURABLE.CREATE.>`,
  `${gatewayPrefix}CONSUMER.DELETE.>`,
  `${gatewayPrefix}CONSUMER.PAUSE.>`,
];

/** The subject as clients use it; `$JS.API` is reserved by the server in every account. */
export function changesApi(subject: string): string {
  return subject.replace(gatewayPrefix, "$JS.API.").replace(/^\$JS\.API\./, "$JS.changes.API.");
}

/** Permissions to read one table's stream, or all with `*`. Covers both formats of ack subjects. */
export function followingOf(stream: string): readonly string[] {
  return [
    "INFO",
    "STREAM.NAMES",
    "STREAM.LIST",
    `STREAM.INFO.${stream}`,
    `STREAM.MSG.GET.${stream}`,
    `DIRECT.GET.${stream}`,
    `DIRECT.GET.${stream}.>`,
    `CONSUMER.*.${stream}`,
    `CONSUMER.*.${stream}.>`,
    `CONSUMER.DURABLE.CREATE.${stream}.*`,
    `CONSUMER.MSG.NEXT.${stream}.*`,
  ]
    .map((call) => `$JS.changes.API.${call}`)
    .concat(`$JS.ACK.${stream}.>`, `$JS.ACK._.*.${stream}.>`);
}

/** Permissions to identify clients and reply to them, through either kind of import. */
const clientAnswers = ["_R_.>", clientSubjects.replies, clientSubjects.seats];
const clientRequests = (...subjects: readonly string[]): string[] => [
  ...subjects,
  ...subjects.map(clientSubjects.requests),
  clientSubjects.seats,
];
const inboxesOf = (...names: readonly InnerUser[]): string[] => names.map((name) => `_INBOX_${name}.>`);
/** Permissions to tail and read streams. */
const reading = [
  "$JS.API.STREAM.INFO.*",
  "$JS.API.STREAM.MSG.GET.*",
  "$JS.API.CONSUMER.CREATE.*.>",
  "$JS.API.CONSUMER.DELETE.*.*",
  "$JS.FC.>",
];
/** Permissions to create a missing stream. */
const making = ["$JS.API.STREAM.INFO.*", "$JS.API.STREAM.CREATE.*", "$JS.API.STREAM.UPDATE.*"];

/** In addition, every user has access to its own inbox. */
export const permissionsOf: { readonly [U in InnerUser]: Permissions } = {
  node: {
    publish: [
      ...reading,
      // Any node that finds a log stream missing recreates it.
      ...making,
      "$JS.API.CONSUMER.MSG.NEXT.*.*",
      "foreshard.log.*.*",
      "foreshard.load.*",
      "foreshard.control.*.heartbeat",
      "foreshard.control.*.heartbeat.*",
      "foreshard.node.*.peer",
      "foreshard.node.*.files",
      "foreshard.query._transactions.settle",
      ...clientAnswers,
      ...inboxesOf("router", "node", "control", "core"),
    ],
    subscribe: [
      "foreshard.node.*.exec",
      "foreshard.node.*.peer",
      "foreshard.node.*.files",
      ...clientRequests("foreshard.query.*.read.*", "foreshard.query.*.write.*", "foreshard.query.*.check.*"),
      leaderElected,
      copySubject("foreshard.log.*.*"),
    ],
  },
  router: {
    publish: [
      ...reading,
      "foreshard.node.*.exec",
      "foreshard.node.*.peer",
      "foreshard.control.*.admin",
      "foreshard.forecaster.ask",
      "foreshard.keeper.ask",
      "foreshard.audit",
      ...clientAnswers,
      ...inboxesOf("keeper", "node", "core"),
    ],
    subscribe: [...clientRequests("foreshard.query.*.*"), discovery],
  },
  control: {
    publish: [
      ...reading,
      ...making,
      "$JS.API.STREAM.PURGE.*",
      "$JS.API.CONSUMER.LIST.*",
      "foreshard.ledger.*",
      "foreshard.snapshot.*",
      "foreshard.lease.*",
      "foreshard.node.*.peer",
      "foreshard.event.move",
      "foreshard.audit",
      ...inboxesOf("node", "router", "keeper", "core"),
    ],
    subscribe: [
      "foreshard.control.*.heartbeat",
      "foreshard.control.*.heartbeat.*",
      "foreshard.control.*.admin",
      "foreshard.control.hostDied",
      "foreshard.forecaster.said",
      ...["foreshard.ledger.*", "foreshard.snapshot.*", "foreshard.lease.*"].map(copySubject),
    ],
  },
  forecaster: {
    publish: [
      ...reading,
      ...making,
      "foreshard.history",
      "foreshard.forecaster.alive",
      "foreshard.forecaster.said",
      ...inboxesOf("router", "core"),
    ],
    subscribe: [
      "foreshard.forecaster.alive",
      "foreshard.forecaster.said",
      "foreshard.forecaster.ask",
      copySubject("foreshard.history"),
    ],
  },
  // The supervisor creates and balances streams, announces crashes and monitors the cluster.
  keeper: {
    publish: [
      ...making,
      "$JS.API.INFO",
      "$JS.API.STREAM.LIST",
      "$JS.API.STREAM.MSG.GET.*",
      "$JS.API.STREAM.LEADER.STEPDOWN.*",
      "$JS.API.STREAM.PEER.EVACUATE.*",
      "$JS.API.STREAM.CANCEL_MOVE.*",
      "foreshard.control.0.admin",
      "foreshard.control.hostDied",
      "foreshard.query._cluster.*",
      "foreshard.audit",
      "foreshard.logins",
      "foreshard.history",
      clientSubjects.seats,
      "$SRV.STATS.foreshard",
      authCallout.replies,
      ...inboxesOf("router", "core"),
    ],
    subscribe: [
      "foreshard.load.*",
      "foreshard.lease.*",
      "foreshard.control.*.heartbeat",
      "foreshard.control.*.heartbeat.*",
      "foreshard.forecaster.said",
      "foreshard.event.move",
      "foreshard.keeper.ask",
      clientSubjects.seats,
      authCallout.requests,
    ],
  },
  // For direct maintenance by the data folder's owner (step-downs, repair), not for long-lived connections.
  core: {
    publish: ["foreshard.>", "$JS.API.>", "$JS.ACK.>", "$JS.FC.>", "$JS.SNAPSHOT.>", ...clientAnswers, discovery],
    subscribe: ["foreshard.>", "$JS.EVENT.ADVISORY.>", discovery],
  },
};
