// Identifies a set of replicas in the names of shared subjects, so that a node can subscribe to only its own sets.

import type { Hash } from "../../base/kernel/hash.js";
import type { NodeId } from "../../base/names/subjects.js";

/** The single shared subject per node and stream that is used before cluster version 3. */
export const allSets = 0;

const utf8 = new TextEncoder();

/** Two sets with the same id only receive each other's messages. */
export function replicaSetId(nodes: readonly NodeId[], hash: Hash): number {
  return hash.h32(utf8.encode(nodes.toSorted().join(" "))) >>> 0 || 1;
}
