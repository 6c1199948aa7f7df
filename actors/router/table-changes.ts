// Creates, alters and drops tables, and splits and merges fragments. Each operation completes when its result appears
// in this router's view. `createTable` also waits until the fragments serve requests, and `alterTable` until the nodes
// use a new TTL, tenant key or schema.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import type { BodyOf } from "../../src/api/protocol/operations.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effect, type Effects, none } from "../../src/base/kernel/effect.js";
import { type Fault, fault, ok } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { isName } from "../../src/base/names/subjects.js";
import { schemaFault } from "../../src/control/ledger/capacity.js";
import { tableNamed } from "../../src/control/ledger/lookup.js";
import { unsupportedByCluster } from "../../src/control/ledger/node-versions.js";
import { isOverridden } from "../../src/control/ledger/table-settings.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { decodeSchema } from "../../src/data/validation/table-schema.js";
import type { RouterConfig } from "./config.js";
import { createTableRequest, differenceFrom } from "./create-table.js";
import { unknownTable } from "./errors.js";
import { faultIn } from "./faults.js";
import type { LeaderCall, Leaders } from "./leaders.js";
import type { Locations } from "./locations.js";
import type { PendingRequest, RequestTracker } from "./request-tracker.js";
import type { StartSubrequest } from "./subrequests.js";
import type { Drained } from "./transactions/drain.js";
import { dropRequest } from "./transactions/drain.js";

type Change<O extends "createTable" | "alterTable" | "split" | "merge"> = (
  pending: PendingRequest,
  body: BodyOf<O>,
  context: Context,
) => Effects;

export interface TableChanges {
  readonly createTable: Change<"createTable">;
  readonly alterTable: Change<"alterTable">;
  dropTable(pending: PendingRequest, name: string, context: Context, drained?: Drained): Effects;
  readonly split: Change<"split">;
  readonly merge: Change<"merge">;
  viewChanged(): Effects;
}

const nothingToAlter = fault(
  "BAD_REQUEST",
  "alterTable needs at least one of ttlMs, replicas, tenantKey, schema and partitionSplits",
);
const viewIsBehind = fault("UNAVAILABLE", "the table was not dropped: this router does not know it yet; try again");

export function createTableChanges(
  config: RouterConfig,
  tracker: RequestTracker,
  locations: Locations,
  leaders: Leaders,
  hash: Hash,
  startSubrequest: StartSubrequest,
): TableChanges {
  let waiting: { readonly pending: PendingRequest; ready(): object | undefined }[] = [];

  function waitFor(pending: PendingRequest, what: string, ready: () => object | undefined): Effects {
    const now = ready();
    if (now !== undefined) return tracker.reply(pending, now);
    pending.waitingFor = what;
    waiting.push({ pending, ready });
    return none;
  }

  function submit(table: string, change: Omit<LeaderCall, "partition" | "changes">, context: Context): Effects {
    return leaders.submit({ ...change, partition: locations.partitionOf(table), changes: true }, context);
  }

  function viewOf(table: string): ClusterView | undefined {
    const partition = locations.partitionOf(table);
    return locations.views().find((view) => view.partition === partition);
  }

  /** A leader of an earlier release would ignore these settings. */
  function obstacleTo(name: string, schema: string | null | undefined, partitionSplits = false): Fault | undefined {
    const view = viewOf(name);
    if (view === undefined) return undefined;
    const unsupported = partitionSplits ? unsupportedByCluster(view, "partitionSplits", "partitionSplits") : undefined;
    return unsupported?.fault ?? schemaFault(view, name, schema);
  }

  /** Adds the first step of `checkSchema` to the reply. */
  function withViolations(pending: PendingRequest, name: string, viewSeq: number, context: Context): Effects {
    const body = { deadlineMs: Math.max(1, Math.floor((pending.deadlineMs - context.nowMs) / 2)) };
    const done = (check: object): Effects => {
      const why = faultIn(check);
      if (why === undefined) return awaitAltered(pending, name, viewSeq, check);
      const note = `the schema is in force, but the rows could not be checked (${why.message}); use checkSchema`;
      return tracker.reject(pending, fault("UNKNOWN_OUTCOME", note, { cause: why.code }));
    };
    return startSubrequest({ parent: pending, table: name, op: "checkSchema", body, isOnly: true, done }, context);
  }

  function awaitAltered(pending: PendingRequest, name: string, viewSeq: number, more: object = {}): Effects {
    return waitFor(pending, `table ${name} was altered`, () => {
      const altered = alteredIn(viewOf(name), name, viewSeq);
      return altered && { ...altered, ...more };
    });
  }

  function serving(name: string): object | undefined {
    const table = locations.table(name);
    if (table === undefined) return undefined;
    const fragments = locations.fragmentsIn(table, new Uint8Array(0), undefined);
    if (fragments.length === 0 || fragments.some((fragment) => fragment.activatedEpoch === 0)) return undefined;
    const copies = Math.min(...fragments.map(({ replicas }) => replicas.length));
    return { table: name, fragments: fragments.length, replicas: table.def.replicas, copies };
  }

  function reshape(
    pending: PendingRequest,
    request: Extract<AdminRequest, { kind: "splitFragment" | "mergeFragments" }>,
    kind: "split" | "merge",
    fragment: number,
    context: Context,
  ): Effects {
    const { table } = request;
    if (locations.table(table) === undefined) return tracker.reject(pending, unknownTable(table));
    const done: LeaderCall["done"] = ({ viewSeq }) =>
      waitFor(pending, `the ${kind} of fragment ${fragment} has begun`, () =>
        endOf(viewOf(table), kind, fragment, viewSeq),
      );
    return submit(table, { pending, request, done }, context);
  }

  return {
    createTable(pending, body, context) {
      const request = createTableRequest(body, hash, config.tableReplicas);
      if (!request.ok) return tracker.reject(pending, request.fault);
      const { name } = request.value;
      const obstacle = obstacleTo(name, request.value.schema, body.partitionSplits);
      if (obstacle !== undefined) return tracker.reject(pending, obstacle);
      const ready = (viewSeq: number): object | undefined => {
        const found = locations.table(name);
        if (found === undefined) return undefined;
        const difference = differenceFrom(found.def, request.value, body.replicas ?? 0);
        if (difference === undefined) return serving(name);
        // A view that is behind may still show a dropped table of this name.
        if (locations.seq(found) < viewSeq) return undefined;
        // Migrations change the schema, and a service from before one must still be able to start.
        if (body.ifAbsent !== true || String(difference.detail?.differs) !== "schema") return { fault: difference };
        const reply = serving(name);
        return reply && { ...reply, schemaDiffers: true };
      };
      const done: LeaderCall["done"] = ({ viewSeq }) =>
        waitFor(pending, `table ${name} was created; its fragments are still opening`, () => ready(viewSeq));
      const wasDone = ({ code }: Fault): boolean => code === "TABLE_EXISTS";
      // With `ifAbsent`, an existing table is treated as the result of an earlier attempt.
      const maybeDone = body.ifAbsent === true;
      return submit(name, { pending, request: request.value, maybeDone, wasDone, done }, context);
    },
    alterTable(pending, { schema: given, checkRows = true, ...body }, context) {
      const { name, replicas, ttlMs, tenantKey, partitionSplits } = body;
      const decoded = given === undefined || given === null ? ok(given) : decodeSchema(given);
      if (!decoded.ok) return tracker.reject(pending, decoded.fault);
      const schema = decoded.value;
      const obstacle = obstacleTo(name, schema, partitionSplits);
      if (obstacle !== undefined) return tracker.reject(pending, obstacle);
      const concernsNodes = ttlMs !== undefined || tenantKey !== undefined || schema !== undefined;
      if (!concernsNodes && replicas === undefined && partitionSplits === undefined)
        return tracker.reject(pending, nothingToAlter);
      const done: LeaderCall["done"] = ({ viewSeq }, later) =>
        schema != null && checkRows
          ? withViolations(pending, name, viewSeq, later)
          : awaitAltered(pending, name, viewSeq);
      const request = { kind: "alterTable", ...body, ...(schema !== undefined && { schema }) } as const;
      const call = { pending, partition: locations.partitionOf(name), request, changes: true, done };
      return concernsNodes ? leaders.submitAndAwait(call, context, name) : leaders.submit(call, context);
    },
    dropTable(pending, name, context, drained) {
      // Only the leader can confirm that the table does not exist. A request whose precondition has expired checks that
      // without dropping anything.
      const probe = { fence: { untilMs: 0, leadership: "" }, expired: () => tracker.reject(pending, viewIsBehind) };
      const isKnown = locations.table(name) !== undefined;
      if (!isName(name)) return tracker.reject(pending, unknownTable(name));
      const guard = isKnown ? drained : probe;
      const gone = (): object | undefined => (locations.table(name) === undefined ? { dropped: name } : undefined);
      const done = (): Effects => waitFor(pending, `table ${name} was dropped`, gone);
      const wasDone = ({ code }: Fault): boolean => isKnown && code === "UNKNOWN_TABLE";
      const request = dropRequest(name, guard?.fence);
      return submit(name, { pending, request, wasDone, done, conflicted: guard?.expired }, context);
    },
    split(pending, { table, fragment, at }, context) {
      const request = { kind: "splitFragment", table, fragment, by: pending.group } as const;
      const given = at === undefined || at === null ? request : { ...request, at };
      return reshape(pending, given, "split", fragment, context);
    },
    merge(pending, { table, left, right }, context) {
      const request = { kind: "mergeFragments", table, left, right, by: pending.group } as const;
      return reshape(pending, request, "merge", left, context);
    },
    viewChanged() {
      if (waiting.length === 0) return none;
      const effects: Effect[] = [];
      const still: typeof waiting = [];
      for (const wait of waiting) {
        if (wait.pending.finished) continue;
        const body = wait.ready();
        if (body === undefined) still.push(wait);
        else effects.push(...tracker.reply(wait.pending, body));
      }
      waiting = still;
      return effects;
    },
  };
}

/** The reply for a table that was altered at `viewSeq`, or undefined while the view is older. */
function alteredIn(view: ClusterView | undefined, name: string, viewSeq: number): object | undefined {
  if (view === undefined || view.seq < viewSeq) return undefined;
  const table = tableNamed(view, name);
  if (table === undefined) return { fault: unknownTable(name) };
  const { id, replicas, ttlMs, tenantKey, schema, partitionSplits } = table;
  const fragments = (view.order.get(id) ?? []).flatMap((fragment) => view.fragments.get(fragment) ?? []);
  return {
    ...{ table: name, replicas, ...(ttlMs !== undefined && { ttlMs }), ...(tenantKey !== undefined && { tenantKey }) },
    ...(schema !== undefined && { schema: JSON.parse(schema) }),
    ...(partitionSplits && { partitionSplits }),
    copies: Math.min(...fragments.map((fragment) => fragment.replicas.filter(({ state }) => state === "ready").length)),
    overridden: fragments.filter((fragment) => isOverridden(fragment, replicas)).map((fragment) => fragment.id),
  };
}

/** The reply for a split or merge that had started by `viewSeq`, or undefined while it is running. */
function endOf(
  view: ClusterView | undefined,
  kind: "split" | "merge",
  fragment: number,
  viewSeq: number,
): object | undefined {
  if (view === undefined || view.seq < viewSeq || view.splits.has(fragment) || view.merges.has(fragment))
    return undefined;
  const past = [...view.pastReshapes].reverse().find((one) => one.kind === kind && one.fragment === fragment);
  if (past?.outcome === "cancelled") return { fault: fault("NOT_POSSIBLE", past.why) };
  if (kind === "split") return { fragment, child: past?.other ?? null, upperLoad: past?.upperLoad ?? null };
  return { fragment, merged: past?.other ?? null };
}
