// The actors and endpoints of each role: node, router, control host and forecaster. A role loads only its own code.
// Actors get the whole configuration of their host, so a new setting needs no change here.

import { limits } from "../../src/base/config/limits.js";
import type { Actor, ActorId, ReplyTo } from "../../src/base/kernel/effect.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { queues, subjects } from "../../src/base/names/subjects.js";
import { violatedSizeRelations } from "../../src/data/fragment/message-sizes.js";
import type { Store } from "../../src/data/fragment/store.js";
import type { Gauges } from "../../src/prediction/load/gauges.js";
import type { ResourceGauge } from "../../src/prediction/load/resources.js";
import { spaceAtSync } from "../platform/file-system-space.js";
import type { Log } from "../platform/log.js";
import type { Connection } from "../runtime/connection.js";
import type { Inbox } from "../runtime/inbox.js";
import type { Endpoint, Requests } from "../runtime/requests.js";
import type { HostSpec, Role } from "./spec.js";

export interface RolePorts {
  readonly hash: Hash;
  /** Only nodes have a store. */
  readonly store: Store | undefined;
  readonly storeId: string;
  readonly bootCount: number;
  readonly gauges: Gauges;
  readonly resources: ResourceGauge | undefined;
}

/** The host's facilities that a NATS micro service uses. */
export interface ServicePorts {
  readonly connection: Connection;
  readonly inbox: Inbox;
  readonly requests: Requests;
  readonly log: Log;
}

/** A running micro service. `replied` is called before each reply is sent. */
export interface Service {
  replied(to: ReplyTo, body: unknown): void;
  close(): void;
}

export interface Composition {
  readonly actors: readonly { readonly id: ActorId; readonly actor: Actor }[];
  readonly doors: readonly Endpoint[];
  /** Starts the NATS service that accepts client requests. */
  readonly serve?: (ports: ServicePorts) => Service;
}

export type Compose = (spec: HostSpec, ports: RolePorts) => Promise<Composition>;
export type Roles = { readonly [R in Role]: Compose };

/** Maximum size of an internal message, such as a copy chunk or a batch of operations. */
const innerBytes = limits.messageBytes;

export const roles: Roles = {
  node: composeNode,
  router: composeRouter,
  control: composeControl,
  forecaster: composeForecaster,
};

async function composeNode(
  spec: HostSpec,
  { hash, store, storeId, bootCount, gauges, resources }: RolePorts,
): Promise<Composition> {
  if (store === undefined) throw new Error("a node needs a store");
  const [violated] = violatedSizeRelations();
  if (violated !== undefined) throw new Error(`the limits leave no room for ${violated}`);
  const { createNode } = await import("../../actors/node.js");
  const { id } = spec;
  const config = { ...spec, storeId, bootCount };
  return {
    actors: [{ id: "node", actor: createNode(config, { store, hash, gauges, resources }) }],
    doors: [
      { subject: subjects.exec(id), actor: "node", maxBytes: innerBytes },
      { subject: subjects.peer(id), actor: "node", maxBytes: innerBytes },
      { subject: subjects.directs("read", id), actor: "node", maxBytes: innerBytes, isPublic: true },
      { subject: subjects.directs("check", id), actor: "node", maxBytes: innerBytes, isPublic: true },
      { subject: subjects.directs("write", id), actor: "node", maxBytes: innerBytes, isPublic: true },
    ],
  };
}

async function composeRouter(spec: HostSpec, { hash }: RolePorts): Promise<Composition> {
  const { createRouter } = await import("../../actors/router.js");
  const { openService } = await import("./api/service.js");
  const { id, version } = spec;
  const router = createRouter({ ...spec, reach: "core", confirmsLedger: true }, { hash });
  return {
    actors: [{ id: "router", actor: router }],
    doors: [],
    serve: (ports) => openService({ ...ports, actor: "router", id, version, shedding: router.shedding }),
  };
}

async function composeControl(spec: HostSpec, { hash }: RolePorts): Promise<Composition> {
  const { createLeader, leaderActorId } = await import("../../actors/leader.js");
  const { id, partitions } = spec;
  const every = Array.from({ length: partitions }, (_, partition) => partition);
  return {
    actors: every.map((partition) => {
      const config = { ...spec, member: id, partition };
      return { id: leaderActorId(partition), actor: createLeader(config, { hash, logSpace: () => freeBytesOf(spec) }) };
    }),
    doors: every.flatMap((partition): Endpoint[] => [
      { subject: subjects.heartbeat(partition), actor: leaderActorId(partition), maxBytes: innerBytes },
      { subject: subjects.heartbeatTo(partition, id), actor: leaderActorId(partition), maxBytes: innerBytes },
      { subject: subjects.admin(partition), actor: leaderActorId(partition) },
      { subject: subjects.hostDied, actor: leaderActorId(partition), oneWay: true },
      { subject: subjects.forecasts, actor: leaderActorId(partition), oneWay: true, maxBytes: innerBytes },
    ]),
  };
}

/** The free space for each NATS server, assuming that they share a disk. */
function freeBytesOf({ natsFolders = [] }: HostSpec): number | undefined {
  try {
    const free = natsFolders.map((folder) => spaceAtSync(folder).freeBytes);
    return free.length === 0 ? undefined : Math.min(...free) / free.length;
  } catch {
    return undefined;
  }
}

async function composeForecaster(spec: HostSpec, { hash }: RolePorts): Promise<Composition> {
  const { createForecaster, forecasterActorId: actor } = await import("../../actors/forecaster.js");
  return {
    actors: [{ id: actor, actor: createForecaster({ sampleIntervalMs: defaultSampleMs, ...spec }, { hash }) }],
    doors: [
      { subject: subjects.forecasterAlive, actor, oneWay: true },
      { subject: subjects.forecasts, actor, oneWay: true, maxBytes: innerBytes },
      { subject: subjects.forecasterAsk, actor, queue: queues.forecasters },
    ],
  };
}

const defaultSampleMs = 10_000;
