// Enforces a configured capacity limit: admits, delays or rejects each operation.
// - An operation that was answered while waiting (because its shard stopped) is not started.
// - A rejection carries a retry delay and does not affect other operations in the message.
// - One timer, set only while operations wait, admits them as the budget allows.

import { limits } from "../../src/config/limits.js";
import type { Context } from "../../src/kernel/context.js";
import type { Effect, Effects } from "../../src/kernel/effect.js";
import { type Fault, fault } from "../../src/kernel/fault.js";
import { type AdmissionDecision, createAdmission, defaultBurstMs, defaultWaitMs } from "../../src/load/admission.js";
import type { ConfiguredCapacity } from "../../src/load/capacity-limit.js";
import { kindOf } from "../../src/load/kinds.js";
import type { Done } from "../shard/jobs.js";
import { dispatchPart, onDone } from "./jobs.js";
import type { Gate, NodeState, Place } from "./state.js";

export const gateTimer = "gate";

export function createGate(capacity: ConfiguredCapacity): Gate {
  return {
    admission: createAdmission({
      perSecond: capacity.budgetPerSecond,
      burstMs: defaultBurstMs,
      waitMs: defaultWaitMs,
      maxWaiting: limits.nodeOpsWaiting,
    }),
    price: (op) => capacity.price(kindOf(op)),
    armed: false,
  };
}

export function offerToGate(
  state: NodeState,
  gate: Gate,
  group: string,
  places: readonly Place[],
  context: Context,
): Effects {
  const decisions = places.flatMap((place) => {
    const job = state.jobs.get(place.job);
    const op = job?.parts[place.part]?.ops[place.index];
    const tenant = job?.divided?.tenants[place.part];
    return op === undefined ? [] : gate.admission.offer(group, gate.price(op), place, context.nowMs, tenant);
  });
  return [...carryOut(state, decisions, context), ...arm(gate, context)];
}

/** Admits waiting operations when the timer fires. */
export function openGate(state: NodeState, gate: Gate, context: Context): Effects {
  gate.armed = false;
  return [...carryOut(state, gate.admission.pump(context.nowMs), context), ...arm(gate, context)];
}

function arm(gate: Gate, { nowMs }: Context): Effects {
  const nextMs = gate.armed ? undefined : gate.admission.nextMs(nowMs);
  if (nextMs === undefined) return [];
  gate.armed = true;
  return [{ kind: "wake", name: gateTimer, afterMs: Math.max(1, Math.ceil(nextMs)) }];
}

function carryOut(state: NodeState, decisions: readonly AdmissionDecision<Place>[], { nowMs }: Context): Effects {
  if (decisions.length === 0) return [];
  const refused: Done[] = [];
  /** Operation indexes by job and part, in admission order. */
  const admitted = new Map<string, { readonly job: number; readonly part: number; readonly places: number[] }>();
  for (const decision of decisions) {
    const { job, part, index } = decision.item;
    if (!isOpen(state, decision.item)) continue;
    const held = state.jobs.get(job);
    const op = held?.parts[part]?.ops[index];
    if (decision.kind === "refused") {
      const cell = held?.cells[part]?.cell;
      if (op !== undefined && cell !== undefined)
        state.sampling?.unserved.refused(op, cell, decision.retryAfterMs, nowMs);
      refused.push({ slot: decision.item, result: { op: "fault", fault: refusal(state, decision.retryAfterMs) } });
      continue;
    }
    if (op !== undefined) state.sampling?.unserved.served(op, nowMs);
    const key = `${job}/${part}`;
    const sharing = admitted.get(key);
    if (sharing === undefined) admitted.set(key, { job, part, places: [index] });
    else sharing.places.push(index);
  }
  const effects: Effect[] = [];
  for (const { job, part, places } of admitted.values()) {
    const held = state.jobs.get(job);
    if (held !== undefined) effects.push(...dispatchPart(state, job, held, part, places, nowMs));
  }
  state.sampling?.refused(refused.length);
  return refused.length === 0 ? effects : [...effects, ...onDone(state, refused)];
}

function isOpen({ jobs }: NodeState, { job, part, index }: Place): boolean {
  const results = jobs.get(job)?.results[part];
  return results !== undefined && results[index] === undefined;
}

function refusal({ config }: NodeState, retryAfterMs: number): Fault {
  return fault("OVERLOADED", `node ${config.id} has reached its configured capacity; retry in ${retryAfterMs} ms`, {
    retryAfterMs,
  });
}
