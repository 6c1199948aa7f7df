// Drains a table's transactions before it is dropped. Its locks may be the only evidence that a transaction committed,
// so dropping them early would undo acknowledged writes in other tables.
// The nodes refuse new prepares for the table for as long as the drop can commit (`src/control/ledger/drop-fence.ts`).
// The drop also deletes the table's log, so it first gives running continuous backups time to read it.

import type { AdminRequest } from "../../../src/api/protocol/admin-codec.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import { isCatchingUp } from "../../../src/control/ledger/backup-reports.js";
import { type DropFence, leadershipOf, livePrimaries } from "../../../src/control/ledger/drop-fence.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import type { NodeReply, NodeSurvey } from "../node-survey.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { drainTuning } from "./tuning.js";

export interface Drained {
  readonly fence: DropFence;
  /** Waits for open transactions again, after the leader has rejected the previous check as outdated. */
  readonly expired: () => Effects;
}

export type Drop = (context: Context, drained?: Drained) => Effects;

export interface Drains {
  /** Calls `drop` once no open transaction depends on the table, unless the request ends first. */
  start(pending: PendingRequest, name: string, drop: Drop, context: Context): Effects;
  poll(context: Context): Effects;
}

interface Drain {
  readonly pending: PendingRequest;
  readonly table: { readonly name: string; readonly id: number };
  readonly token: string;
  readonly startedMs: number;
  readonly drop: Drop;
  /** Set if the last poll of the nodes found all primaries of the table paused. */
  fence?: DropFence | undefined;
  /** A cluster time after every write that was acknowledged before the request. */
  requestedMs?: number;
  wasSubmitted?: true;
  /** The fragments that the last poll of the nodes found free of the table's transactions. */
  quiet: ReadonlySet<FragmentId>;
}

export const drainTimer = "router/drain";

export function createDrains(services: Services, survey: NodeSurvey): Drains {
  const { locations } = services;
  const surveyed: Drain[] = [];

  function ask(drain: Drain): Effects {
    const { pending, token, table } = drain;
    const view = locations.views().find(({ partition }) => partition === locations.partitionOf(table.name));
    const fenceFrom = view && fenceBuilder(view, table.id);
    pending.obstacle = undecided(table.name);
    return survey.ask(pending, { kind: "pause", token, forMs: drainTuning.pauseMs, table }, (answers) => {
      drain.fence = fenceFrom?.(answers);
      if (drain.fence !== undefined)
        drain.requestedMs ??= drain.fence.untilMs - drainTuning.pauseMs + drainTuning.recordLeadMs;
      drain.quiet = new Set(answers.flatMap(({ reply }) => ("paused" in reply ? reply.paused.quiet : [])));
      return surveyed.push(drain) > 1 ? none : [{ kind: "wake", name: drainTimer, afterMs: drainTuning.pollMs }];
    });
  }

  function advance(drain: Drain, context: Context): Effects {
    const { pending, drop, table, fence } = drain;
    if (pending.finished) return none;
    if (locations.table(table.name)?.def.id !== table.id)
      return drain.wasSubmitted
        ? services.tracker.reply(pending, { dropped: table.name })
        : start(pending, table.name, drop, context);
    if (fence === undefined || !isDrained(locations.views(), drain, context.nowMs)) return ask(drain);
    if (awaitsBackup(locations.views()[0], drain, context.nowMs)) return ask(drain);
    drain.wasSubmitted = true;
    pending.obstacle = undefined;
    return drop(context, { fence, expired: () => ask(drain) });
  }

  function start(pending: PendingRequest, name: string, drop: Drop, context: Context): Effects {
    const def = locations.table(name)?.def;
    if (def === undefined || def.valuesOf !== undefined) return drop(context);
    const token = services.requestId(context);
    return ask({ pending, table: { name, id: def.id }, token, startedMs: context.nowMs, drop, quiet: new Set() });
  }

  return { start, poll: (context) => surveyed.splice(0).flatMap((drain) => advance(drain, context)) };
}

/**
 * Builds the drop request for the leader. Without `fence`, the evidence that transactions are paused, the drop is
 * forced.
 */
export function dropRequest(name: string, fence: DropFence | undefined): AdminRequest {
  return { kind: "dropTable", name, ...(fence === undefined ? { force: true } : { fence }) };
}

/**
 * Captures the primaries before the nodes are polled, so that a failover meanwhile invalidates the drop's precondition.
 */
function fenceBuilder(view: ClusterView, table: number): (answers: readonly NodeReply[]) => DropFence | undefined {
  const { term } = view;
  const leadership = leadershipOf(view, table);
  const primaries = livePrimaries(view, table);
  return (answers) => {
    let untilMs = Number.MAX_SAFE_INTEGER;
    for (const primary of primaries) {
      const said = answers.find(({ node }) => node === primary)?.reply;
      if (said === undefined || !("paused" in said) || !said.paused.kept) return undefined;
      const { until } = said.paused;
      if (until?.term !== term) return undefined;
      untilMs = Math.min(untilMs, until.timeMs);
    }
    return { untilMs, leadership };
  };
}

/** Either the table has no locks, or (for a table that does not serve) no other table has a lock that refers to it. */
function isDrained(views: readonly ClusterView[], { table, quiet, startedMs }: Drain, nowMs: number): boolean {
  const busyTables = views.flatMap((view) =>
    [...view.fragments.values()]
      // The new half of a split may hold locks before the view lists it.
      .filter(({ id }) => !quiet.has(id) || view.splits.has(id))
      .flatMap((fragment) => view.tables.get(fragment.table) ?? []),
  );
  if (busyTables.every(({ name }) => name !== table.name)) return true;
  return (
    nowMs - startedMs >= drainTuning.graceMs && busyTables.every(({ name, valuesOf = name }) => valuesOf === table.name)
  );
}

function awaitsBackup(
  view: ClusterView | undefined,
  { pending, startedMs, requestedMs = 0 }: Drain,
  nowMs: number,
): boolean {
  if (view === undefined || nowMs - startedMs >= Math.min(drainTuning.backupWaitMs, pending.timeoutMs / 2))
    return false;
  return [...view.backups.values()].some((report) => isCatchingUp(report, requestedMs));
}

function undecided(name: string): Fault {
  return fault(
    "UNAVAILABLE",
    `table ${name} was not dropped, because transactions between it and other tables may still be open; try again when all fragments serve, or use force (--force), which may lose their writes in the other tables`,
  );
}
