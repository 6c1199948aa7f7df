// Subscribes a node to the log subjects of its own replicas only.
// - A replica's subjects are its own, and the shared subject of each member of its replica set, so that a handover
//   changes no subscription.
// - A subscription does not go back for a subject that is added. The replica reads the end of its log instead, and does
//   so again a little later, because a lagging NATS server may have answered.
// - Likewise, a subscription for new replicas starts at the end of the stream: their copies contain the earlier records.
// - Subjects are removed only at that later time, which spares a consumer while replicas come and go.

import type { Effect, Effects, StreamOutcome, Ticket } from "../../src/base/kernel/effect.js";
import { segmentOf, streamSeqOf } from "../../src/base/names/log-segments.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { readReplica } from "../../src/data/fragment/reshape.js";
import { allSets } from "../../src/replication/log/replica-set.js";
import type { NodeState, ShardSlot, Subscriptions } from "./state.js";
import { nodeTuning } from "./tuning.js";

export const subscriptionsTimer = "subscriptions";
const { reviewAfterMs, maxSubjects } = nodeTuning.subscriptions;

export function noSubscriptions(): Subscriptions {
  return { groups: new Map(), added: new Set(), starting: new Map(), isReviewDue: false };
}

/** Adds what the local replicas lack. Call after shards have started, stopped or been reassigned. */
export function subscribe(state: NodeState): Effects {
  const { subscriptions } = state;
  const effects: Effect[] = [];
  const slots = slotsByGroup(state);
  let hasSurplus = [...subscriptions.groups.keys()].some((group) => !slots.has(group));
  for (const [group, here] of slots) {
    if (subscriptions.starting.has(group)) continue;
    const wanted = wantedSubjects(state, group, here);
    if (!subscriptions.groups.has(group))
      effects.push(here.every(isNew(state)) ? findEnd(state, group) : follow(state, group, here, wanted));
    const current = subscriptions.groups.get(group);
    if (current !== undefined) effects.push(...widen(state, group, here, current, wanted));
    hasSurplus ||= subscriptions.groups.get(group)?.size !== wanted?.size;
  }
  if (subscriptions.isReviewDue || (!hasSurplus && subscriptions.added.size === 0)) return effects;
  subscriptions.isReviewDue = true;
  return [...effects, { kind: "wake", name: subscriptionsTimer, afterMs: reviewAfterMs }];
}

/** Whether the replica is empty and has others to copy from. */
export function isNew({ wiring, config }: NodeState): (slot: ShardSlot) => boolean {
  return ({ fragment, assignment: { primary, activatedLsn, livePeers } }) =>
    primary !== config.id && activatedLsn > 0 && livePeers.length > 0 && !readReplica(wiring.store, fragment)?.lsn;
}

function findEnd({ subscriptions, tickets }: NodeState, group: number): Effect {
  const ticket = tickets.next();
  subscriptions.starting.set(group, ticket);
  return { kind: "readStream", stream: streams.log(group), ticket };
}

/** Starts a subscription at the end of its stream. If the end is unknown, it starts from the replicas' positions. */
export function onStreamEnd(state: NodeState, ticket: Ticket, outcome: StreamOutcome): Effects {
  const { starting, added } = state.subscriptions;
  const [group] = [...starting].find(([, asked]) => asked === ticket) ?? [];
  if (group === undefined) return [];
  starting.delete(group);
  const here = slotsByGroup(state).get(group);
  if (here === undefined) return [];
  for (const { fragment } of here) added.add(fragment);
  const endSeq = outcome.kind === "state" ? outcome.state.lastSeq : undefined;
  const effect = follow(state, group, here, wantedSubjects(state, group, here), endSeq);
  return [effect, ...checkLogEnd(here), ...subscribe(state)];
}

/** Removes the subjects and streams that are no longer needed. */
export function reviewSubscriptions(state: NodeState): Effects {
  const { subscriptions, shards } = state;
  subscriptions.isReviewDue = false;
  const effects: Effect[] = [];
  const slots = slotsByGroup(state);
  for (const [group, current] of subscriptions.groups) {
    const here = slots.get(group);
    const wanted = here === undefined ? undefined : wantedSubjects(state, group, here);
    if (here === undefined) effects.push(unfollow(state, group));
    else if (wanted !== undefined && wanted.size !== current?.size) effects.push(refilter(state, group, wanted));
  }
  effects.push(...checkLogEnd([...subscriptions.added].flatMap((fragment) => shards.get(fragment) ?? [])));
  subscriptions.added.clear();
  return effects;
}

function slotsByGroup({ shards }: NodeState): Map<number, ShardSlot[]> {
  const slots = new Map<number, ShardSlot[]>();
  for (const slot of shards.values()) {
    const here = slots.get(slot.log.group);
    if (here === undefined) slots.set(slot.log.group, [slot]);
    else here.push(slot);
  }
  return slots;
}

/** Undefined for the whole stream. */
function wantedSubjects(state: NodeState, group: number, slots: readonly ShardSlot[]): Set<string> | undefined {
  if (slots.length > maxSubjects || slots.some(({ assignment }) => (assignment.replicaSet ?? allSets) === allSets))
    return undefined;
  const wanted = new Set(slots.flatMap((slot) => subjectsOf(state, group, slot)));
  return wanted.size > maxSubjects ? undefined : wanted;
}

function subjectsOf({ config }: NodeState, group: number, { fragment, log, assignment }: ShardSlot): string[] {
  const shared = [config.id, ...assignment.peers].map((node) => subjects.sharedLog(group, node, assignment.replicaSet));
  return [subjects.log(group, fragment, log.segment), ...shared];
}

function follow(
  state: NodeState,
  group: number,
  slots: readonly ShardSlot[],
  wanted: Set<string> | undefined,
  endSeq?: number,
): Effect {
  state.subscriptions.groups.set(group, wanted);
  state.sharedReader.watched.setFilter(group, wanted);
  // A replica's own record is delivered again. If a truncated log has reused its sequence, the next may be a delayed append.
  const lowest = () => slots.reduce((seq, slot) => Math.min(seq, appliedSeq(state, slot)), Infinity);
  const fromSeq = endSeq === undefined ? Math.max(1, lowest()) : endSeq + 1;
  return { kind: "follow", stream: streams.log(group), fromSeq, ...(wanted && { subjects: [...wanted] }) };
}

/** The stream sequence that the replica has reached in its current segment. */
function appliedSeq({ wiring }: NodeState, { fragment, log }: ShardSlot): number {
  const seq = readReplica(wiring.store, fragment)?.seq ?? 0;
  return segmentOf(seq) === log.segment ? streamSeqOf(seq) : 0;
}

function widen(
  state: NodeState,
  group: number,
  slots: readonly ShardSlot[],
  current: ReadonlySet<string>,
  wanted: ReadonlySet<string> | undefined,
): Effects {
  if (wanted !== undefined && [...wanted].every((subject) => current.has(subject))) return [];
  const lacking = slots.filter((slot) => subjectsOf(state, group, slot).some((subject) => !current.has(subject)));
  for (const { fragment } of lacking) state.subscriptions.added.add(fragment);
  return [refilter(state, group, wanted && new Set([...current, ...wanted])), ...checkLogEnd(lacking)];
}

function refilter(state: NodeState, group: number, wanted: ReadonlySet<string> | undefined): Effect {
  state.subscriptions.groups.set(group, wanted);
  state.sharedReader.watched.setFilter(group, wanted);
  return { kind: "refilter", stream: streams.log(group), ...(wanted && { subjects: [...wanted] }) };
}

function unfollow(state: NodeState, group: number): Effect {
  const stream = streams.log(group);
  state.subscriptions.groups.delete(group);
  state.services.load.forgetBacklog(stream);
  state.sharedReader.watched.setFilter(group, new Set());
  return { kind: "unfollow", stream };
}

function checkLogEnd(slots: readonly ShardSlot[]): Effects {
  return slots.map(({ actor }) => ({ kind: "tell", to: actor, message: { kind: "resubscribed" } }));
}
