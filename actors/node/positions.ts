// Positions. Owns how the leader learns how far replicas are while nothing else about them changes: now and then the disk is asked for all of them together.
// A commit asked for each record, and a status told for each, would cost as much as to apply it; and only the trimming of logs and the sizes in plans rest on
// them.

import type { Context } from "../../src/kernel/context.js";
import type { Effects, Ticket } from "../../src/kernel/effect.js";
import { none } from "../../src/kernel/effect.js";
import type { NodeState, Positions } from "./state.js";

const leastMs = 2000;
/** Each status costs node and leader as much as a write: many replicas tell theirs less often. */
const msPerReplica = 10;
const mostMs = 10_000;

export function noPositions(): Positions {
  return { ticket: 0, askedAtMs: Number.NEGATIVE_INFINITY, asked: new Map() };
}

export function askDisk({ positions, shared, tickets }: NodeState, { nowMs }: Context): Effects {
  const everyMs = Math.min(mostMs, Math.max(leastMs, shared.advanced.size * msPerReplica));
  if (positions.ticket !== 0 || shared.advanced.size === 0 || nowMs - positions.askedAtMs < everyMs) return none;
  positions.ticket = tickets.next();
  positions.askedAtMs = nowMs;
  positions.asked = new Map(shared.advanced);
  shared.advanced.clear();
  // Everything that was committed before is on disk when this is.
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
