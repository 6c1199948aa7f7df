// Has the next primary of a fragment load its hot rows before a planned handover (`node/cache-warmer.ts`).
// Invariant: a handover waits for at most `warmingMs`, or twice that if the successor changes. A failover never waits.

import type { WarmingRequest } from "../../../src/api/protocol/warming.js";
import { type Effects, none, type WorldMessage } from "../../../src/base/kernel/effect.js";
import { type NodeId, subjects } from "../../../src/base/names/subjects.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import type { LeaderState } from "../state.js";

const warmingMs = 3000;
/** A smaller fragment is loaded by its first few requests. */
const defaultMinBytes = 1024 * 1024;
/** A node that was warmed longer ago is warmed again. */
const validMs = 30_000;

/** Starts warming `to` if necessary, and returns whether the handover may proceed. */
export function warmUp(state: LeaderState, fragment: FragmentView, to: NodeId): boolean {
  const { id, epoch, primary } = fragment;
  const { warming, requests } = state.moves;
  const known = warming.get(id);
  if (known?.epoch === epoch && (known.to === to || !known.isDone || known.isSecond)) return known.isDone;
  const { bytes = 0 } = state.sessions.status(primary, id) ?? {};
  if (bytes < (state.config.minWarmedBytes ?? defaultMinBytes)) return true;
  const ticket = state.tickets.next();
  warming.set(id, { to, epoch, ticket, isDone: false, isSecond: known?.epoch === epoch });
  const body: WarmingRequest = { kind: "warm", fragment: id, withinMs: warmingMs };
  requests.push({ kind: "ask", subject: subjects.peer(to), body, timeoutMs: warmingMs, ticket });
  return false;
}

/** The node that was asked to prepare for the fragment's next handover. */
export function warmedFor({ moves }: LeaderState, { id, epoch }: FragmentView): NodeId | undefined {
  const known = moves.warming.get(id);
  return known?.epoch === epoch ? known.to : undefined;
}

export function forgetWarmed({ moves: { warming } }: LeaderState, nowMs: number): void {
  for (const [id, one] of warming) {
    one.sinceMs ??= nowMs;
    // A reply that arrives during an election is dropped.
    one.isDone ||= nowMs - one.sinceMs > warmingMs;
    if (nowMs - one.sinceMs > validMs) warming.delete(id);
  }
}

export function takeWarmingRequests({ moves: { requests } }: LeaderState): Effects {
  return requests.length === 0 ? none : requests.splice(0);
}

/** Any outcome, including the timeout, ends the wait. */
export function onWarmed(state: LeaderState, { ticket }: Extract<WorldMessage, { kind: "answered" }>): Effects {
  for (const warming of state.moves.warming.values()) if (warming.ticket === ticket) warming.isDone = true;
  state.dirty = true;
  return none;
}
