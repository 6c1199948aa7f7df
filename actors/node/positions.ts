// Periodically determines the durable log positions of all replicas with one commit, for reporting to the leader.
// Doing so per record would cost as much as applying it, and only log trimming and the planner's sizes depend on it.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effects, Ticket } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import type { NodeState, Positions } from "./state.js";
import { nodeTuning } from "./tuning.js";

const { minIntervalMs, msPerReplica, maxIntervalMs } = nodeTuning.durabilityChecks;

export function noPositions(): Positions {
  return { ticket: 0, askedAtMs: Number.NEGATIVE_INFINITY, asked: new Map() };
}

export function checkDurability({ positions, services: { reports }, tickets }: NodeState, { nowMs }: Context): Effects {
  const everyMs = Math.min(maxIntervalMs, Math.max(minIntervalMs, reports.advancedCount * msPerReplica));
  if (positions.ticket !== 0 || reports.advancedCount === 0 || nowMs - positions.askedAtMs < everyMs) return none;
  positions.ticket = tickets.next();
  positions.askedAtMs = nowMs;
  positions.asked = reports.takeAdvanced();
  // Once this commit is durable, so are all earlier ones.
  return [{ kind: "commit", writes: [], ticket: positions.ticket }];
}

export function onDisk({ positions, shards }: NodeState, ticket: Ticket): Effects {
  if (ticket !== positions.ticket) return none;
  positions.ticket = 0;
  return [...positions.asked].flatMap(([fragment, seq]): Effects => {
    const slot = shards.get(fragment);
    return slot === undefined ? none : [{ kind: "tell", to: slot.actor, message: { kind: "durable", seq } }];
  });
}
