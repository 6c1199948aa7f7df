// Selects the source of a copy among the complete replicas: the one that sends this node the fewest copies, so that
// concurrent copies read different disks, and then the one whose host reports the lowest CPU use.
// - The position request has epoch 0, so it fences no primary.
// - Peers that time out are used only if there is no other source.
// - CPU use is compared in tenths of a core. Ties go to followers, because the primary also handles writes.

import type { PeerRequest } from "../../../src/api/protocol/peer.js";
import type { AskOutcome, Effect, Effects, Ticket } from "../../../src/base/kernel/effect.js";
import { type NodeId, subjects } from "../../../src/base/names/subjects.js";
import { readPeerAnswer } from "../core/shard.js";
import { $copies, type SourceSearch, type WithCopies } from "./state.js";

const perCore = 10;

export function searchSource(state: WithCopies): Effects {
  const { assignment, config, tickets } = state;
  const search: SourceSearch = { asked: new Map(), offers: new Map() };
  const body: PeerRequest = { kind: "position", fragment: config.fragment, epoch: 0 };
  const timeoutMs = config.timing.askTimeoutMs / 2;
  state[$copies].search = search;
  return assignment.livePeers.map((peer): Effect => {
    const ticket = tickets.asks.issue("source");
    search.asked.set(ticket, peer);
    return { kind: "ask", subject: subjects.peer(peer), body, timeoutMs, ticket };
  });
}

/** Returns the sources, best first, once all peers have replied or timed out. */
export function onOffer(state: WithCopies, ticket: Ticket, outcome: AskOutcome): readonly NodeId[] | undefined {
  const { search } = state[$copies];
  const peer = search?.asked.get(ticket);
  if (search === undefined || peer === undefined) return undefined;
  search.asked.delete(ticket);
  const answer = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (answer?.ok === true && "position" in answer.value) {
    const { known, partial, busy } = answer.value.position;
    if (known && !partial) search.offers.set(peer, busy ?? 0);
  }
  if (search.asked.size > 0) return undefined;
  state[$copies].search = undefined;
  return ranked(state, search);
}

function ranked(
  { assignment: { primary, livePeers }, wiring }: WithCopies,
  { offers }: SourceSearch,
): readonly NodeId[] {
  const holders = livePeers.filter((peer) => offers.has(peer));
  const cpuUse = (peer: NodeId): number => Math.round((offers.get(peer) ?? 0) * perCore);
  const copies = (peer: NodeId): number => wiring.reports.copiesFrom(peer);
  return (holders.length > 0 ? holders : livePeers).toSorted(
    (a, b) => copies(a) - copies(b) || cpuUse(a) - cpuUse(b) || Number(a === primary) - Number(b === primary),
  );
}
