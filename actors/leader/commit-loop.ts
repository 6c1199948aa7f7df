// The leader's group commit: everything that arrived since the last append goes into one ledger record.
// - One append is in flight at a time.
// - Each stage sees the events of the stages before it.
// - Stages only reconcile the view with the desired state, so a new leader resumes where the old one stopped.
// - Until the cluster version allows serving, only the stages run that the raise depends on.

import { awaitsRaise } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { unreadableSettings } from "../../src/control/ledger/conversion.js";
import type { Incident } from "../../src/control/ledger/event.js";
import { moveNumber } from "../../src/control/ledger/move.js";
import { eventsBytes } from "../../src/control/ledger/record.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { evaluate } from "./admin.js";
import { createDraft, type Draft } from "./draft.js";
import { recordUnique } from "./indexes.js";
import { type HeldReply, resumeFrom, submit, versionRaised } from "./leadership.js";
import { leaseChange } from "./lease-length.js";
import { recordMembers } from "./members.js";
import { isCollectingSteps } from "./moves/budget.js";
import { advanceMoves } from "./moves.js";
import { planAhead } from "./planner.js";
import { recordChoice } from "./policy-trial.js";
import { balance, movePrimaries } from "./primaries.js";
import { removeEndedEvents } from "./profiles.js";
import { planMoves } from "./rebalance.js";
import { recordReports, repairReplicas } from "./replicas.js";
import { recordReshapes } from "./reshape.js";
import { scaleNodes } from "./scaling.js";
import { sizeFragments } from "./sizing.js";
import type { LeaderState } from "./state.js";
import { recordSizes } from "./storage.js";
import { tasksOf } from "./tasks.js";
import { leaderTuning } from "./tuning.js";

/** Appends the next record if there are changes and none is in flight. */
export function writeNextRecord(state: LeaderState, context: Context): Effects {
  if (state.leadership.kind !== "leading" || state.flight !== undefined || !state.dirty) return none;
  if (isCollectingSteps(state, context.nowMs)) return none;
  state.dirty = false;
  if (state.recovery.isStopped) {
    const recovered = state.recovery.automatic(context);
    return recovered === undefined ? none : resumeFrom(state, recovered, context);
  }
  const incident = state.recovery.loss(context);
  if (incident !== undefined) return submit(state, [{ kind: "incidentReported", incident }], []);
  const { dueVersion } = state.upgrade;
  if (dueVersion !== undefined) return submit(state, [versionRaised(dueVersion, context)], []);
  const draft = createDraft(state.tail.view);
  const commands = (awaitsRaise(draft.view) ? draftBeforeRaise : draftChanges)(state, draft, context);
  state.dirty = recordIncidents(state, draft) || commands.more;
  return draft.events.length === 0
    ? commands.answers
    : [...commands.answers, ...submit(state, draft.events, commands.held)];
}

interface Drafted extends CarriedOut {
  /** Changes remain for the next record. */
  readonly more: boolean;
}

/** The raise waits for every node to return or be removed. A primary's restart is noticed only as its node returns. */
function draftBeforeRaise(state: LeaderState, draft: Draft, context: Context): Drafted {
  const more = movePrimaries(state, draft, recordMembers(state, draft, context), context);
  const commands = carryOutCommands(state, draft, context);
  recordUnreadable(draft, context);
  return { ...commands, more: more || commands.full };
}

function draftChanges(state: LeaderState, draft: Draft, context: Context): Drafted {
  const lease = leaseChange(state.config, draft.view, context.nowMs >= state.sessions.inheritedUntilMs());
  if (lease !== undefined) draft.emit(lease);
  const returns = recordMembers(state, draft, context);
  let more = movePrimaries(state, draft, returns, context);
  const commands = carryOutCommands(state, draft, context);
  more = commands.full || recordReports(state, draft) || more;
  advanceMoves(state, draft, context);
  if (!commands.full) {
    planMoves(state, draft, context);
    recordReshapes(state, draft, context);
    state.logMover.advance(draft, state.sessions, context, state.trimmer.pinned);
    recordUnique(state, draft, context.wallMs);
    balance(state, draft, context);
    repairReplicas(state, draft, context);
    recordChoice(state, draft, context);
    removeEndedEvents(draft, context.wallMs);
    planAhead(state, draft, context);
    sizeFragments(state, draft, context);
    recordSizes(state, draft, context);
    scaleNodes(state, draft, context);
    recordSightings(state, draft, context);
    state.openIncidents.review(draft, () => tasksOf(state, draft.view, context), context);
  }
  return { ...commands, more };
}

interface CarriedOut {
  /** Rejections, and replies to commands that changed nothing. */
  readonly answers: Effects;
  readonly held: readonly HeldReply[];
  readonly full: boolean;
}

function carryOutCommands(state: LeaderState, draft: Draft, context: Context): CarriedOut {
  const answers: Effect[] = [];
  const held: HeldReply[] = [];
  const viewSeq = state.tail.view.seq;
  let bytes = 0;
  while (state.commands.length > 0 && bytes < leaderTuning.commandsBytes) {
    const command = state.commands.shift();
    if (command === undefined) break;
    const result = evaluate(state, draft, command.request, context);
    if (!result.ok) {
      answers.push({ kind: "reply", to: command.from, body: { fault: result.fault } });
      continue;
    }
    const before = draft.events.length;
    for (const event of result.value) draft.emit(event);
    bytes += eventsBytes(draft.events.slice(before));
    const changed = draft.events.length > 0;
    const started = result.value.find((event) => event.kind === "moveStarted");
    const move = started === undefined ? {} : { move: moveNumber(started.move.id, state.config) };
    held.push({ to: command.from, body: { done: true, viewSeq: changed ? viewSeq + 1 : viewSeq, ...move } });
  }
  if (draft.events.length > 0)
    return { answers, held, full: state.commands.length > 0 || bytes >= leaderTuning.commandsBytes };
  for (const { to, body } of held) answers.push({ kind: "reply", to, body });
  return { answers, held: [], full: false };
}

function recordSightings({ trimmer }: LeaderState, draft: Draft, { wallMs }: Context): void {
  for (const [group, created] of trimmer.sightings) {
    const known = draft.view.logStreams.get(group);
    if (known === created) continue;
    if (known !== undefined) draft.emit({ kind: "incidentReported", incident: recreated(draft.view, group, wallMs) });
    draft.emit({ kind: "logStreamSeen", group, created });
  }
}

function recordUnreadable(draft: Draft, { wallMs: atMs }: Context): void {
  const kind = { what: "recordCorrupt", subtype: "settingsUnreadable", outcome: "refused" } as const;
  const { leader: node, incidents } = draft.view;
  for (const note of unreadableSettings(draft.view).slice(0, leaderTuning.incidentsAtOnce))
    if (!incidents.some((known) => known.note === note && known.endedMs === undefined))
      draft.emit({ kind: "incidentReported", incident: { ...kind, atMs, node, fragments: [], note } });
}

function recreated(view: ClusterView, group: number, atMs: number): Incident {
  const fragments = [...view.fragments.values()].filter((fragment) => fragment.group === group).map(({ id }) => id);
  return {
    atMs,
    node: view.leader,
    what: "logRecreated",
    outcome: "noticed",
    fragments: fragments.slice(0, 4096),
    note: `the log stream of group ${group} was deleted and recreated; its ${fragments.length} fragments recover from their replicas`,
  };
}

function recordIncidents(state: LeaderState, draft: Draft): boolean {
  for (const incident of state.incidents.splice(0, leaderTuning.incidentsAtOnce))
    if (!draft.view.incidents.some((known) => isSame(known, incident)))
      draft.emit({ kind: "incidentReported", incident });
  return state.incidents.length > 0;
}

function isSame(a: Incident, b: Incident): boolean {
  return (
    a.endedMs === undefined &&
    a.node === b.node &&
    a.what === b.what &&
    a.outcome === b.outcome &&
    a.note === b.note &&
    a.fragments.length === b.fragments.length &&
    a.fragments[0] === b.fragments[0] &&
    Math.abs(a.atMs - b.atMs) < leaderTuning.sameIncidentMs
  );
}
