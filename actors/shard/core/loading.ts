// Keeps disk reads off the event loop. Work names its reads in a `ReadPlan`. If they are cached, it runs at once;
// otherwise the node loads them (`node/disk-reads.ts`), and the work runs in a later step.
// - Work checks the lease, role, range, deadline and locks when it runs, and reads the store only then.
// - A read that was not planned, or was evicted again, blocks the host but returns the same result.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { isCached, type ReadPlan } from "../../../src/data/fragment/store.js";
import type { Load, Loaded, LoadPurpose, LoadRequest } from "./messages.js";
import type { Shard } from "./shard.js";

export const inBackground: LoadPurpose = { lane: "background" };
export const forRelief: LoadPurpose = { lane: "background", isRelief: true };
export const forReplication: LoadPurpose = { lane: "replication" };

/** Returns false if the whole plan is cached. Otherwise `resume` is called once, in a later step. */
export function startLoad(state: Shard, plan: ReadPlan, purpose: LoadPurpose, resume: Load["resume"]): boolean {
  return requestNextStage(state, { stages: plan[Symbol.iterator](), purpose, resume });
}

/** Runs `work` as soon as the plan is cached, which may be in this step. */
export function afterLoad(
  state: Shard,
  plan: ReadPlan,
  purpose: LoadPurpose,
  context: Context,
  work: Load["resume"],
): Effects {
  return startLoad(state, plan, purpose, work) ? none : work(context, undefined);
}

export function onLoaded(state: Shard, { ticket, fault }: Loaded, context: Context): Effects {
  const load = state.loads.get(ticket);
  if (load === undefined) return none;
  state.loads.delete(ticket);
  return fault === undefined && requestNextStage(state, load) ? none : load.resume(context, fault);
}

function requestNextStage({ wiring, config, tickets, loads, deferred }: Shard, load: Load): boolean {
  for (let stage = load.stages.next(); stage.done !== true; stage = load.stages.next()) {
    const reads = stage.value.filter((read) => !isCached(wiring.store, read));
    if (reads.length === 0) continue;
    const ticket = tickets.next();
    loads.set(ticket, load);
    const { lane, slot, isRelief } = load.purpose;
    const message: LoadRequest = { kind: "load", fragment: config.fragment, ticket, reads, lane, slot, isRelief };
    deferred.push({ kind: "tell", to: config.parent, message });
    return true;
  }
  return false;
}
