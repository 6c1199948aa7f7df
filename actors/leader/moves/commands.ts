// Validates commands that start, cancel or roll back moves. Each rejection says what would be allowed.

import type { AdminRequest } from "../../../src/api/protocol/admin-codec.js";
import { limits } from "../../../src/base/config/limits.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Fault, fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { isReshaping, replicaOn } from "../../../src/control/ledger/fold.js";
import { tableNamed } from "../../../src/control/ledger/lookup.js";
import { type Move, moveNumber, moveOfNumber, type Strategy } from "../../../src/control/ledger/move.js";
import type { FragmentView, NodeView } from "../../../src/control/ledger/view.js";
import { lacksRoomFor } from "../capacity.js";
import type { Draft } from "../draft.js";
import { takesWork } from "../sessions.js";
import type { LeaderState } from "../state.js";
import { handOverTo, isActivated, isUp, type MoveContext, moveContextOf } from "./context.js";
import { isWarm, withoutDestination } from "./steps.js";

type Command<K extends AdminRequest["kind"]> = Extract<AdminRequest, { kind: K }>;
type Answer = Result<readonly LedgerEvent[]>;
type Refused = { readonly ok: false; readonly fault: Fault };

const maxNames = 20;

export function onMoveCommand(
  state: LeaderState,
  draft: Draft,
  command: Command<"moveFragment">,
  context: Context,
): Answer {
  const { view } = draft;
  const fragment = fragmentIn(draft, command.table, command.fragment);
  if (!fragment.ok) return fragment;
  const from = command.from === "" ? fragment.value.primary : command.from;
  const held = replicaOn(fragment.value, command.to) !== undefined;
  const strategy = command.strategy === "" ? (held ? "leader-only" : "log-shipping") : command.strategy;
  const refused =
    nodeRefusal(state, draft, command.to) ??
    fragmentRefusal(state, draft, fragment.value, from) ??
    strategyRefusal(state, draft, fragment.value, { from, to: command.to, strategy, role: command.role });
  if (refused !== undefined) return refused;
  const move: Move = {
    id: view.nextMove,
    fragment: fragment.value.id,
    strategy,
    from: strategy === "leader-only" ? fragment.value.primary : from,
    to: command.to,
    role: strategy !== "log-shipping" || command.role || from === fragment.value.primary,
    cause: "operator",
    by: command.by,
    why: command.why,
    startedMs: context.wallMs,
    deadlineMs: command.withinMs === 0 ? 0 : context.wallMs + command.withinMs,
  };
  return ok(startOf(state, draft, fragment.value, move, context));
}

/** The events with which a move begins. */
export function startOf(
  state: LeaderState,
  draft: Draft,
  fragment: FragmentView,
  requested: Move,
  context: Context,
): readonly LedgerEvent[] {
  // Copy-on-write would discard parked rows.
  const usesParked = requested.cause !== "operator" && state.sessions.get(requested.to)?.parked?.includes(fragment.id);
  const mustCopyFirst = requested.strategy === "copy-on-write" && (usesParked || needsAllRows(draft, fragment));
  const move: Move = mustCopyFirst ? { ...requested, strategy: "log-shipping" } : requested;
  const started: LedgerEvent = { kind: "moveStarted", move };
  if (move.strategy !== "leader-only") {
    state.sessions.get(move.to)?.statuses.delete(fragment.id);
    return [started, { kind: "replicasAdded", replicas: [{ fragment: fragment.id, node: move.to }], cause: "move" }];
  }
  const entry = { phase: "handingOver", atMs: move.startedMs, lsn: 0, seq: 0, note: "" } as const;
  const moveContext: MoveContext = {
    state,
    draft,
    context,
    fragment,
    entry,
    move: { ...move, phase: entry.phase, phases: [entry] },
  };
  if (isWarm(moveContext)) return [started, handOverTo(moveContext, move.to)];
  state.moves.deferred.add(move.id);
  return [started];
}

/** A primary that checks a unique index against its own rows cannot accept writes while some are missing. */
function needsAllRows({ view }: Draft, { table }: FragmentView): boolean {
  const indexes = view.tables.get(table)?.indexes ?? [];
  return indexes.some(
    ({ unique, values, refused }) => unique !== undefined && values === undefined && refused === undefined,
  );
}

/** A fragment by its table and number. */
export function fragmentIn({ view }: Draft, name: string, id: number): Result<FragmentView> {
  const table = tableNamed(view, name);
  if (table === undefined)
    return fail("UNKNOWN_TABLE", `there is no table ${JSON.stringify(name.slice(0, limits.nameLength))}`);
  const fragment = view.fragments.get(id);
  if (fragment?.table === table.id) return ok(fragment);
  const ids = view.order.get(table.id) ?? [];
  const some = ids.slice(0, maxNames).join(", ") + (ids.length > maxNames ? ", …" : "");
  return fail("UNKNOWN_FRAGMENT", `table ${name} has no fragment ${id}; it has ${some}`);
}

/** Returns an error if `to` cannot be the destination of a move. */
function nodeRefusal(state: LeaderState, { view }: Draft, to: string): Refused | undefined {
  const node = view.nodes.get(to);
  const open = [...view.nodes.values()].filter((other) => isOpen(state, other)).map(({ id }) => id);
  const right =
    open.length === 0 ? "no node is available as a destination" : `eligible nodes: ${open.sort().join(", ")}`;
  if (node === undefined)
    return fail("UNKNOWN_NODE", `there is no node ${JSON.stringify(to.slice(0, limits.nameLength))}; ${right}`);
  if (node.state === "down") return fail("NOT_POSSIBLE", `${to} is down; ${right}`);
  if (node.draining)
    return fail("NOT_POSSIBLE", `${to} is being drained; undrain it first, or choose another: ${right}`);
  if (state.sessions.get(to)?.leaving === true) return fail("NOT_POSSIBLE", `${to} is stopping; ${right}`);
  if (state.sessions.get(to)?.isStalled === true) return fail("NOT_POSSIBLE", `the disk of ${to} is stalled; ${right}`);
  return undefined;
}

function isOpen({ sessions }: LeaderState, { id, state, draining }: NodeView): boolean {
  return state === "up" && !draining && takesWork(sessions.get(id));
}

/** Why this fragment cannot be moved away from `from` now. */
function fragmentRefusal(
  state: LeaderState,
  { view }: Draft,
  fragment: FragmentView,
  from: string,
): Refused | undefined {
  const active = view.moves.get(view.moving.get(fragment.id) ?? 0);
  if (active !== undefined) {
    const number = moveNumber(active.id, state.config);
    return fail(
      "NOT_POSSIBLE",
      `fragment ${fragment.id} is moving already, to ${active.to} (move ${number}); cancel that move, or wait until it finishes`,
      {
        move: number,
        to: active.to,
      },
    );
  }
  if (isReshaping(view, fragment.id))
    return fail("NOT_POSSIBLE", `fragment ${fragment.id} is being split or merged; try again when that is done`);
  if (view.moves.size >= limits.movesUnderWay)
    return fail("OVERLOADED", `${view.moves.size} moves are in progress; try again when some have finished`, {
      retryAfterMs: 1000,
    });
  if (replicaOn(fragment, from) === undefined)
    return fail("NOT_POSSIBLE", `${from} holds no replica of fragment ${fragment.id}; ${holdersOf(fragment)}`);
  if (fragment.activatedEpoch !== fragment.epoch)
    return fail("UNAVAILABLE", `fragment ${fragment.id} is switching to a new primary, ${fragment.primary}; try again`);
  return undefined;
}

function holdersOf({ replicas }: FragmentView): string {
  return `replicas are on ${replicas.map(({ node }) => node).join(", ")}`;
}

interface MoveOptions {
  readonly from: string;
  readonly to: string;
  readonly strategy: Strategy;
  readonly role: boolean;
}

function strategyRefusal(
  state: LeaderState,
  draft: Draft,
  fragment: FragmentView,
  options: MoveOptions,
): Refused | undefined {
  const { from, to, strategy } = options;
  const replica = replicaOn(fragment, to);
  if (to === fragment.primary)
    return fail("NOT_POSSIBLE", `${to} is the primary of fragment ${fragment.id} already; choose another node`);
  if (strategy === "copy-on-write" && from !== fragment.primary)
    return fail(
      "NOT_POSSIBLE",
      `copy-on-write can only move the primary, which is ${fragment.primary}; move a follower with log-shipping`,
    );
  if (strategy === "leader-only") {
    if (replica?.state === "ready") return undefined;
    const ready = fragment.replicas.filter(({ node, state: is }) => is === "ready" && node !== fragment.primary);
    const right =
      ready.length === 0
        ? "it has no other ready replica"
        : `ready replicas: ${ready.map(({ node }) => node).join(", ")}`;
    return fail(
      "NOT_POSSIBLE",
      `${to} holds no ready replica of fragment ${fragment.id}, so a leader-only move is not possible; ${right}; or move with log-shipping`,
    );
  }
  if (from === to) return fail("NOT_POSSIBLE", `fragment ${fragment.id} is on ${to} already; choose another node`);
  if (replica !== undefined)
    return fail(
      "NOT_POSSIBLE",
      `${to} holds a replica of fragment ${fragment.id} already; leader-only gives it the primary role, ${holdersOf(fragment)}`,
    );
  return zoneRefusal(draft, fragment, options) ?? spaceRefusal(state, fragment, to);
}

/** A move must not put replicas from different zones into the same zone. */
function zoneRefusal({ view }: Draft, fragment: FragmentView, { from, to }: MoveOptions): Refused | undefined {
  const zoneOf = (node: string): string => view.nodes.get(node)?.zone ?? "";
  const zone = zoneOf(to);
  if (zone === "" || zone === zoneOf(from)) return undefined;
  const neighbour = fragment.replicas.find(({ node }) => node !== from && zoneOf(node) === zone);
  if (neighbour === undefined) return undefined;
  return fail(
    "NOT_POSSIBLE",
    `${to} is in zone ${zone}, where ${neighbour.node} holds a replica already; choose a node of another zone, or of ${from}'s`,
  );
}

function spaceRefusal(state: LeaderState, fragment: FragmentView, to: string): Refused | undefined {
  const bytes = state.sessions.status(fragment.primary, fragment.id)?.bytes ?? 0;
  if (!lacksRoomFor(state, to, fragment)) return undefined;
  const free = state.sessions.get(to)?.freeBytes ?? 0;
  return fail(
    "NOT_POSSIBLE",
    `the disk of ${to} is full: ${free} bytes are free, the fragment needs ${bytes} and ${limits.diskFloorBytes} must stay free; choose another node, or make room`,
  );
}

export function onCancelCommand(
  state: LeaderState,
  draft: Draft,
  command: Command<"cancelMove">,
  context: Context,
): Answer {
  const moveContext = moveContextOfOrder(state, draft, command.move, context);
  if (!moveContext.ok) return moveContext;
  const { move, fragment } = moveContext.value;
  const ended: LedgerEvent = {
    kind: "moveEnded",
    move: move.id,
    outcome: "cancelled",
    atMs: context.wallMs,
    why: `by ${command.by}`,
  };
  if (move.phase === "handingOver" && state.moves.deferred.has(move.id)) return ok([ended]);
  switch (move.phase) {
    case "copying":
    case "verifying":
      if (move.strategy === "copy-on-write" && move.phase === "verifying")
        return tooLate(command.move, "its destination is primary already");
      if (fragment.primary === move.to) return tooLate(command.move, "its destination became primary");
      return ok([...withoutDestination(moveContext.value), ended]);
    case "handingOver":
    case "pulling":
    case "verifyingAgain":
      return tooLate(command.move, "the role was handed over");
    case "decommissioning":
      return fail(
        "NOT_POSSIBLE",
        `move ${command.move} is almost complete: the source replica is being deleted; move the fragment back instead`,
      );
    case "rollingBack":
      return fail("NOT_POSSIBLE", `move ${command.move} is being rolled back already`);
  }
}

function tooLate(number: number, why: string): Refused {
  return fail("NOT_POSSIBLE", `move ${number} cannot be cancelled any more: ${why}; use rollback`);
}

export function onRollbackCommand(
  state: LeaderState,
  draft: Draft,
  command: Command<"rollbackMove">,
  context: Context,
): Answer {
  const moveContext = moveContextOfOrder(state, draft, command.move, context);
  if (!moveContext.ok) return moveContext;
  const { move, fragment } = moveContext.value;
  const early = move.phase === "copying" || (move.phase === "verifying" && move.strategy !== "copy-on-write");
  if (early) return fail("NOT_POSSIBLE", `move ${command.move} has not reached the handover yet; use cancel`);
  if (move.phase === "decommissioning")
    return fail(
      "NOT_POSSIBLE",
      `move ${command.move} is almost complete: the source replica is being deleted; move the fragment back instead`,
    );
  if (move.phase === "rollingBack") return ok([]);
  if (!isActivated(moveContext.value))
    return fail("UNAVAILABLE", `the handover of move ${command.move} is in progress; try again`, {
      retryAfterMs: 100,
    });
  if (replicaOn(fragment, move.from)?.state !== "ready" || !isUp(moveContext.value, move.from))
    return fail("NOT_POSSIBLE", `${move.from} cannot take fragment ${fragment.id} back: it is down or lost its copy`);
  const back = fragment.primary === move.to ? [handOverTo(moveContext.value, move.from)] : [];
  return ok([
    ...back,
    {
      kind: "moveAdvanced",
      move: move.id,
      phase: "rollingBack",
      atMs: context.wallMs,
      lsn: 0,
      note: `by ${command.by}`,
    },
  ]);
}

function moveContextOfOrder(state: LeaderState, draft: Draft, number: number, context: Context): Result<MoveContext> {
  const { view } = draft;
  const id = moveOfNumber(number, state.config);
  const moveContext = moveContextOf(state, draft, context, view.moves.get(id));
  if (moveContext !== undefined) return ok(moveContext);
  const past = view.pastMoves.find((move) => move.id === id);
  if (past === undefined) return fail("NOT_FOUND", `there is no move ${number}`);
  const words = { done: "is done", cancelled: "was cancelled", rolledBack: "was rolled back", failed: "failed" };
  const why = past.end === "" ? "" : `: ${past.end}`;
  return fail("NOT_POSSIBLE", `move ${number} ${words[past.outcome]}${why}`, { outcome: past.outcome });
}

/** Overrides a fragment's replica count; 0 restores the table's count. */
export function onReplicasCommand(state: LeaderState, draft: Draft, command: Command<"setReplicas">): Answer {
  const { view } = draft;
  const fragment = fragmentIn(draft, command.table, command.fragment);
  if (!fragment.ok) return fragment;
  const { count } = command;
  const usual = view.tables.get(fragment.value.table)?.replicas ?? 1;
  if (count > limits.replicas)
    return fail(
      "BAD_REQUEST",
      `replicas must be from 0 (the table's setting: ${usual}) to ${limits.replicas}, not ${count}`,
    );
  const open = [...view.nodes.values()].filter((node) => isOpen(state, node));
  if (count > open.length)
    return fail("NOT_POSSIBLE", `${count} replicas need ${count} nodes; ${open.length} are up and not draining`);
  const zones = new Set(open.map(({ zone }) => zone));
  // The zone rule does not apply if all nodes are in one zone, as they are by default.
  if (zones.size > 1 && !zones.has("") && count > Math.max(usual, zones.size))
    return fail(
      "NOT_POSSIBLE",
      `${count} replicas need ${count} zones; there are ${zones.size}: ${[...zones].sort().join(", ")}`,
    );
  if (fragment.value.replicasWanted === count) return ok([]);
  return ok([{ kind: "replicaCountChanged", fragment: fragment.value.id, count }]);
}
