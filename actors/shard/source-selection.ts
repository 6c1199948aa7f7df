// Selects the source of a copy among the complete replicas: the one that sends this node the fewest copies, so that
// concurrent copies read different disks, and then the one whose host reports the lowest CPU use.
// - The position request has epoch 0, so it fences no primary.
// - Peers that time out are used only if there is no other source.
// - CPU use is compared in tenths of a core. Ties go to followers, because the primary also handles writes.

import type { PeerRequest } from "../../src/api/protocol/peer.js";
import type { AskOutcome, Effect, Effects, Ticket } from "../../src/base/kernel/effect.js";
import { type NodeId, subjects } from "../../src/base/names/subjects.js";
import type { SourceSearch } from "./copy-runs.js";
import { readPeerAnswer } from "./peer-answer.js";
import type { ShardState } from "./state.js";

const perCore = 10;

export function startSearch(state: ShardState): { readonly search: SourceSearch; readonly effects: Effects } {
  const { assignment, config, tickets } = state;
  const search: SourceSearch = { asked: new Map(), offers: new Map() };
  const body: PeerRequest = { kind: "position", fragment: config.fragment, epoch: 0 };
  const timeoutMs = config.timing.askTimeoutMs / 2;
  const effects = assignment.livePeers.map((peer): Effect => {
    const ticket = tickets.asks.issue("source");
    search.asked.set(ticket, peer);
    return { kind: "ask", subject: subjects.peer(peer), body, timeoutMs, ticket };
  });
  return { search, effects };
}

/** Returns true once all peers have replied or timed out. */
export function onOffer(state: ShardState, search: SourceSearch, ticket: Ticket, outcome: AskOutcome): boolean {
  const peer = search.asked.get(ticket);
  search.asked.delete(ticket);
  const answer = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (peer !== undefined && answer?.ok === true && "position" in answer.value) {
    const { known, partial, busy } = answer.value.position;
    if (known && !partial) search.offers.set(peer, busy ?? 0);
  }
  return search.asked.size === 0;
}

/** The best source, or the next one for each failed attempt. Undefined if there is no live peer. */
export function sourceAmong(
  { assignment: { primary, livePeers }, wiring: { shared } }: ShardState,
  { offers }: SourceSearch,
  tries: number,
): NodeId | undefined {
  const holders = livePeers.filter((peer) => offers.has(peer));
  const sources = holders.length > 0 ? holders : livePeers;
  const cpuUse = (peer: NodeId): number => Math.round((offers.get(peer) ?? 0) * perCore);
  const copies = (peer: NodeId): number => [...shared.copySources.values()].filter((source) => source === peer).length;
  const ranked = sources.toSorted(
    (a, b) => copies(a) - copies(b) || cpuUse(a) - cpuUse(b) || Number(a === primary) - Number(b === primary),
  );
  return ranked[tries % Math.max(1, ranked.length)];
}
