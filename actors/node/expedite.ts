// Asks the runtime to deliver log records without batching while anything on this node may be waiting for them: an
// operation on a follower, a request from a peer, or a change of the ledger.

import { type Effects, none } from "../../src/base/kernel/effect.js";
import { expeditedForMs } from "../../src/replication/log/pull-pace.js";
import type { NodeState } from "./state.js";

const renewAfterMs = expeditedForMs / 2;

export function expedite(state: NodeState, nowMs: number): Effects {
  if (nowMs - state.expeditedAtMs < renewAfterMs) return none;
  state.expeditedAtMs = nowMs;
  return [{ kind: "expedite" }];
}
