// Decodes the answers of other replicas and logs those that are rejected.

import { decodePeerAnswer, type PeerAnswer } from "../../src/api/protocol/peer.js";
import type { Result } from "../../src/base/kernel/fault.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import type { ShardState } from "./state.js";

export function readPeerAnswer(state: ShardState, body: unknown): Result<PeerAnswer> {
  const answer = decodePeerAnswer(body);
  if (!answer.ok) state.deferred.push(rejected("peer answer", answer.fault.message));
  return answer;
}
