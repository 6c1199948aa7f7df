// Computes a replica's digests as of the latest `verify` record and serves them to peers.
// Only complete replicas have digests. They are kept until the next `verify` record or a timeout.
// At the first `verify` record of a move, only its source and destination compute them.

import * as z from "zod";
import { type DigestRequest, type DigestTree, digestJob, partsOf } from "../../src/fragment/digest.js";
import { isCompleteReplica } from "../../src/fragment/replica.js";
import type { Effects, ReplyTo, Ticket, WorldMessage } from "../../src/kernel/effect.js";
import type { DigestAnswer, PeerAnswer, PeerRequest } from "../../src/protocol/peer.js";
import type { ShardState } from "./state.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { minBytesPerMs, ttlMs, maxLagLsns } = shardTuning.comparisons;

const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array).transform((value) => new Uint8Array(value));
const treeSchema = z.object({
  lsn: z.number(),
  root: z.string(),
  leaves: z.array(z.object({ from: bytes, digest: z.string() })),
  window: z.string(),
  counts: z.string(),
}) satisfies z.ZodType<DigestTree>;

/** The time that the digests of a fragment of this size may take. */
export function digestTimeoutMs(sizeBytes: number): number {
  return Math.max(0, sizeBytes) / minBytesPerMs;
}

/** Starts computing digests. Call right after applying the `verify` record at `lsn`. */
export function startDigest(state: ShardState, record: { readonly lsn: number } | number): Effects {
  const lsn = typeof record === "number" ? record : record.lsn;
  state.checks.digest = undefined;
  const { mode, assignment, checks } = state;
  const { pair } = assignment;
  if (pair !== undefined && pair.move !== checks.paired?.move) {
    checks.paired = { move: pair.move, lsn };
    if (!pair.nodes.includes(state.config.node)) return [];
  }
  const readsUp = mode.kind === "behind" && (mode.catchUp?.targetLsn ?? lsn) - lsn > maxLagLsns;
  if (readsUp || !isCompleteReplica(state.replica)) return [];
  const ticket = state.tickets.next();
  state.checks.digest = { lsn, ticket, tree: undefined };
  const input: DigestRequest = { fragment: state.config.fragment, lsn };
  return [
    { kind: "compute", job: digestJob, input, ticket, onStore: true },
    wake("digest", ttlMs + digestTimeoutMs(state.replica.bytes)),
  ];
}

/** Returns false for a stale result. */
export function onDigest(
  state: ShardState,
  ticket: Ticket,
  outcome: Extract<WorldMessage, { kind: "computed" }>["outcome"],
): boolean {
  const run = state.checks.digest;
  if (run?.ticket !== ticket) return false;
  const tree = outcome.ok ? treeSchema.safeParse(outcome.output) : undefined;
  if (tree?.success === true && tree.data.lsn === run.lsn) run.tree = tree.data;
  else state.checks.digest = undefined;
  return true;
}

export function forgetDigest(state: ShardState): Effects {
  if (state.checks.comparison === undefined) state.checks.digest = undefined;
  return [];
}

export function onDigestRequest(
  state: ShardState,
  request: Extract<PeerRequest, { kind: "digest" }>,
  from: ReplyTo,
): Effects {
  return [{ kind: "reply", to: from, body: { digest: answerTo(state, request) } satisfies PeerAnswer }];
}

function answerTo(state: ShardState, { lsn, from, to }: Extract<PeerRequest, { kind: "digest" }>): DigestAnswer {
  const { replica, config, wiring } = state;
  const { digest } = state.checks;
  const nothing = { fragment: config.fragment, lsn, root: "", window: "", counts: "", parts: [] };
  const tree = digest?.lsn === lsn ? digest.tree : undefined;
  if (tree !== undefined) {
    const { root, window, counts } = tree;
    const parts = partsOf(tree, { from, to: to ?? undefined }, wiring.hash);
    return { ...nothing, state: "ready", root, window, counts, parts };
  }
  const comes = digest?.lsn === lsn || replica.lsn < lsn || replica.copying;
  return { ...nothing, state: comes ? "pending" : "missed" };
}
