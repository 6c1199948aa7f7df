// Has the next primary of a fragment load its hot rows before a planned handover (`node/cache-warmer.ts`).
// - It is asked again, with the requests since, until its hit rate is the current primary's.
// - A primary that is stopping or saturated waits for one round only. A failover never waits.
// Invariant: a handover waits for at most `maxRebuildPeriods`, or twice that if the successor changes.

import { decodeWarmed, type WarmingRequest } from "../../../src/api/protocol/warming.js";
import { type Effects, none, type Ticket, type WorldMessage } from "../../../src/base/kernel/effect.js";
import { type FragmentId, type NodeId, subjects } from "../../../src/base/names/subjects.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import type { LeaderState } from "../state.js";
import type { Warming } from "./memory.js";

const roundMs = 3000;
/** Leaves time for the last reads and the reply. */
const loadingMs = 2000;
/** A shorter round would see too few requests to judge the hit rate. */
const minRoundMs = 1000;
/** In multiples of `rebuildAfterMs`, which is two minutes by default. A move's phase would time out after twenty. */
const maxRebuildPeriods = 12;
/** A smaller fragment is loaded by its first few requests. */
const defaultMinBytes = 1024 * 1024;
/** A node that was warmed longer ago is warmed again. */
const validMs = 30_000;

/** Starts warming `to` if necessary, and returns whether the handover may proceed. */
export function warmUp(state: LeaderState, fragment: FragmentView, to: NodeId): boolean {
  const { id, epoch, primary } = fragment;
  const { warming } = state.moves;
  const known = warming.get(id);
  if (known?.epoch === epoch && (known.to === to || !known.isDone || known.isSecond)) return known.isDone;
  const { bytes = 0 } = state.sessions.status(primary, id) ?? {};
  if (bytes < (state.config.minWarmedBytes ?? defaultMinBytes)) return true;
  warming.set(id, { to, epoch, ticket: ask(state, id, to), isDone: false, isSecond: known?.epoch === epoch });
  return false;
}

function ask({ tickets, moves }: LeaderState, fragment: FragmentId, to: NodeId, after?: number): Ticket {
  const ticket = tickets.next();
  const body: WarmingRequest = { kind: "warm", fragment, withinMs: loadingMs, ...(after !== undefined && { after }) };
  moves.requests.push({ kind: "ask", subject: subjects.peer(to), body, timeoutMs: roundMs, ticket });
  return ticket;
}

/** The node that was asked to prepare for the fragment's next handover. */
export function warmedFor({ moves }: LeaderState, { id, epoch }: FragmentView): NodeId | undefined {
  const known = moves.warming.get(id);
  return known?.epoch === epoch ? known.to : undefined;
}

/** Starts further rounds, and forgets old ones. */
export function continueWarming(state: LeaderState, view: ClusterView, nowMs: number): void {
  for (const [id, one] of state.moves.warming) {
    one.sinceMs ??= nowMs;
    one.askedMs ??= nowMs;
    const elapsedMs = nowMs - one.askedMs;
    // A reply that arrives during an election is dropped.
    one.isDone ||= one.ticket === undefined ? !mayWait(state, view.fragments.get(id), one, nowMs) : elapsedMs > roundMs;
    if (elapsedMs > validMs) state.moves.warming.delete(id);
    else if (!one.isDone && one.ticket === undefined && elapsedMs >= minRoundMs)
      [one.ticket, one.askedMs] = [ask(state, id, one.to, one.coldUntil), nowMs];
  }
}

function mayWait(state: LeaderState, fragment: FragmentView | undefined, warming: Warming, nowMs: number): boolean {
  const primary = fragment?.epoch === warming.epoch ? state.sessions.get(fragment.primary) : undefined;
  if (primary === undefined || primary.leaving || (primary.power?.pressure?.saturatedMs ?? 0) > 0) return false;
  return nowMs + roundMs - (warming.sinceMs ?? nowMs) < maxRebuildPeriods * state.config.timing.rebuildAfterMs;
}

export function takeWarmingRequests({ moves: { requests } }: LeaderState): Effects {
  return requests.length === 0 ? none : requests.splice(0);
}

/** Any outcome but a low hit rate ends the wait, including the timeout. */
export function onWarmed(
  state: LeaderState,
  { ticket, outcome }: Extract<WorldMessage, { kind: "answered" }>,
): Effects {
  const answer = outcome.kind === "answer" ? decodeWarmed(outcome.body) : undefined;
  const coldUntil = answer?.ok === true ? answer.value.coldUntil : undefined;
  for (const warming of state.moves.warming.values()) {
    if (warming.ticket !== ticket) continue;
    [warming.ticket, warming.coldUntil] = [undefined, coldUntil];
    warming.isDone ||= coldUntil === undefined;
  }
  state.dirty = true;
  return none;
}
