// Computes a replica's digests as of the latest `verify` record and serves them to peers.
// Only complete replicas have digests. They are kept until the next `verify` record or a timeout.
// - At a quick `verify` record, only the source and destination of the move do, from their maintained digests.
// - A scan also checks the maintained digests, and has the store rebuild the wrong ones.

import * as z from "zod";
import type { DigestAnswer, PeerAnswer, PeerRequest } from "../../../src/api/protocol/peer.js";
import type { Effects, ReplyTo, Ticket, WorldMessage } from "../../../src/base/kernel/effect.js";
import { type DigestRequest, type DigestTree, digestJob, partsOf } from "../../../src/data/fragment/digest.js";
import { rowRange } from "../../../src/data/fragment/layout.js";
import type { FragmentRecord } from "../../../src/data/fragment/record.js";
import { isCompleteReplica } from "../../../src/data/fragment/replica.js";
import { wake } from "../core/messages.js";
import { shardTuning } from "../tuning.js";
import { $checks, type WithChecks } from "./state.js";

const { minBytesPerMs, ttlMs, maxLagLsns } = shardTuning.comparisons;

const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array).transform((value) => new Uint8Array(value));
const treeSchema = z.object({
  lsn: z.number(),
  root: z.string(),
  leaves: z.array(z.object({ from: bytes, digest: z.string() })),
  window: z.string(),
  counts: z.string(),
  wrongBuckets: z.array(z.object({ from: bytes, to: bytes })),
  rowsRead: z.number(),
}) satisfies z.ZodType<DigestTree>;

/** The time that the digests of a fragment of this size may take. */
export function digestTimeoutMs(sizeBytes: number): number {
  return Math.max(0, sizeBytes) / minBytesPerMs;
}

/** Has the store maintain the digest of this replica's range. */
export function alignDigests({ replica, wiring }: WithChecks): void {
  wiring.store.digests?.align(rowRange(replica.prefix, replica.range));
}

/** Whether the primary's next `verify` record is a quick one. */
export function isQuickComparison({ assignment, [$checks]: checks }: WithChecks): boolean {
  const { pair } = assignment;
  return pair !== undefined && pair.move !== checks.mismatchedMove;
}

/** Starts computing digests. Call right after applying the `verify` record, with the LSN that a catch-up aims at. */
export function startDigest(state: WithChecks, { lsn, isQuick }: FragmentRecord, targetLsn = lsn): Effects {
  state[$checks].digest = undefined;
  const { assignment, [$checks]: checks } = state;
  const { pair } = assignment;
  if (pair !== undefined && isQuick) {
    checks.paired = { move: pair.move, lsn };
    if (!pair.nodes.includes(state.config.node)) return [];
  }
  if (targetLsn - lsn > maxLagLsns || !isCompleteReplica(state.replica)) return [];
  const ticket = state.tickets.next();
  state[$checks].digest = { lsn, ticket, tree: undefined };
  const input: DigestRequest = { fragment: state.config.fragment, lsn, ...(isQuick && { sumOf: sumSource(state) }) };
  return [
    { kind: "compute", job: digestJob, input, ticket, onStore: true },
    wake("digest", ttlMs + digestTimeoutMs(state.replica.bytes)),
  ];
}

/** Maintained digests do not show damage on the disk, so a destination that will be the only replica reads its rows. */
function sumSource({ assignment: { peers, pair }, config }: WithChecks): DigestRequest["sumOf"] {
  return peers.length <= 1 && pair?.nodes[0] !== config.node ? "rows" : "buckets";
}

/** Returns false for a stale result. */
export function onDigest(
  state: WithChecks,
  ticket: Ticket,
  outcome: Extract<WorldMessage, { kind: "computed" }>["outcome"],
): boolean {
  const run = state[$checks].digest;
  if (run?.ticket !== ticket) return false;
  const tree = outcome.ok ? treeSchema.safeParse(outcome.output) : undefined;
  if (tree?.success === true && tree.data.lsn === run.lsn) run.tree = tree.data;
  else state[$checks].digest = undefined;
  state.wiring.load.rowsRead += run.tree?.rowsRead ?? 0;
  rebuildWrongBuckets(state, run.tree?.wrongBuckets ?? []);
  return true;
}

function rebuildWrongBuckets({ wiring, config, deferred }: WithChecks, wrong: DigestTree["wrongBuckets"]): void {
  if (wrong.length === 0) return;
  for (const rows of wrong) wiring.store.digests?.rebuild(rows);
  const fields = { fragment: config.fragment, ranges: wrong.length };
  deferred.push({ kind: "log", level: "warn", event: "digestsWrong", fields });
}

export function forgetDigest(state: WithChecks): Effects {
  if (state[$checks].comparison === undefined) state[$checks].digest = undefined;
  return [];
}

export function onDigestRequest(
  state: WithChecks,
  request: Extract<PeerRequest, { kind: "digest" }>,
  from: ReplyTo,
): Effects {
  return [{ kind: "reply", to: from, body: { digest: answerTo(state, request) } satisfies PeerAnswer }];
}

function answerTo(state: WithChecks, { lsn, from, to }: Extract<PeerRequest, { kind: "digest" }>): DigestAnswer {
  const { replica, config, wiring } = state;
  const { digest } = state[$checks];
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
