// Validates a new table and places its fragments and replicas.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import { limits } from "../../src/base/config/limits.js";
import { type Fault, fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { isName, partitionOfTable } from "../../src/base/names/subjects.js";
import { capacityFault, schemaFault } from "../../src/control/ledger/capacity.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { firstLsnOf } from "../../src/control/ledger/first-lsn.js";
import { pointOf } from "../../src/control/ledger/history.js";
import { tableNamed } from "../../src/control/ledger/lookup.js";
import { eventsBytes } from "../../src/control/ledger/record.js";
import { countsOf } from "../../src/control/placement/load.js";
import { homeStreams } from "../../src/control/placement/log-streams.js";
import { placedIn, placeFragments } from "../../src/control/placement/place.js";
import { hashRange, splitRange } from "../../src/data/table/key.js";
import type { PositionRange, TableDef } from "../../src/data/table/table.js";
import { createdGroups } from "./config.js";
import type { Draft } from "./draft.js";
import { initialPartitionSplits } from "./partition-splits.js";
import { ringOf } from "./replicas.js";
import type { LeaderState } from "./state.js";

type Create = Extract<AdminRequest, { kind: "createTable" }>;

/** Maximum size of a command's events, leaving room for the rest of the record. */
export const maxCommandBytes = limits.recordBytes - 64 * 1024;
const defaultReplicas = 3;
const utf8 = new TextEncoder();

/** The caller must have validated the request. `valuesOf`: see `TableDef`. */
export function makeTable(
  state: LeaderState,
  draft: Draft,
  request: Create,
  valuesOf?: string,
): Result<readonly LedgerEvent[]> {
  const ring = ringOf(state, draft);
  if (ring.nodes.length === 0)
    return fail("UNAVAILABLE", "no node is up to hold the table; try again when one has joined");
  const partitionSplits = initialPartitionSplits(draft.view, request, request.partitionSplits);
  if (!partitionSplits.ok) return partitionSplits;
  const firstLsn = firstLsnOf(draft.view, request.name, request.minVersion);
  const { history } = pointOf(draft.view);
  const table: TableDef = {
    id: draft.view.nextTableId,
    name: request.name,
    partitioning: request.partitioning,
    key: request.key,
    replicas: request.replicas === 0 ? defaultReplicas : request.replicas,
    ...(request.ttlMs === undefined ? {} : { ttlMs: request.ttlMs }),
    ...(request.tenantKey !== undefined && { tenantKey: request.tenantKey }),
    ...(request.schema !== undefined && { schema: request.schema }),
    ...(partitionSplits.value && { partitionSplits: true }),
    ...(firstLsn > 1 && { firstLsn }),
    ...(history !== "" && { history }),
    ...(valuesOf !== undefined && { valuesOf }),
  };
  const ranges = rangesOf(state, table, request);
  if (!ranges.ok) return ranges;
  const full = capacityFault(draft.view, ranges.value) ?? schemaFault(draft.view, table.name, table.schema);
  if (full !== undefined) return { ok: false, fault: full };
  const groups = createdGroups(state.config, draft.view);
  const { partition } = state.config;
  const first = draft.view.nextFragment;
  const ids = ranges.value.map((_, at) => (first + at) * limits.controlPartitions + partition);
  const placed = placeFragments(ring, ids, table.replicas, countsOf(draft.view), placedIn(draft.view));
  const primaries = placed.flatMap(({ nodes }) => nodes.slice(0, 1));
  const homes = homeStreams(groups, draft.view.fragments.values(), primaries);
  const groupOf = ([primary = ""]: readonly string[]): number => homes.get(primary) ?? partition;
  const fragments = placed.map(({ fragment, nodes }, at) => {
    const { from, to } = ranges.value[at] ?? { from: new Uint8Array(0), to: undefined };
    return { id: fragment, from, to, group: groupOf(nodes), replicas: nodes };
  });
  const events: LedgerEvent[] = [{ kind: "tableCreated", table, fragments }];
  if (eventsBytes(events) > maxCommandBytes)
    return fail(
      "TOO_LARGE",
      "the table's fragments and split keys do not fit in one ledger record; use fewer fragments",
    );
  return ok(events);
}

function rangesOf({ hash }: LeaderState, table: TableDef, request: Create): Result<PositionRange[]> {
  return table.partitioning === "hash" ? ok(hashRange(request.fragments)) : splitRange(table, request.splitAt, hash);
}

/** Why the table cannot be created, if it cannot. */
export function validateNewTable(
  { config, hash }: LeaderState,
  draft: Draft,
  request: Create,
): { ok: false; fault: Fault } | undefined {
  const { name, fragments, replicas, partitioning, splitAt } = request;
  if (!isName(name))
    return fail(
      "BAD_NAME",
      `a table name must start with a letter and have at most ${limits.nameLength} letters, digits, _ or -`,
    );
  if (partitionOfTable(hash.h32(utf8.encode(name)), config.partitions) !== config.partition)
    return fail(
      "BAD_REQUEST",
      `table ${name} belongs to another control partition; send the request to that partition's leader`,
    );
  if (tableNamed(draft.view, name) !== undefined) return fail("TABLE_EXISTS", `there is a table ${name} already`);
  if (draft.view.tables.size >= limits.tables)
    return fail("NOT_POSSIBLE", `a control partition holds at most ${limits.tables} tables; drop one first`);
  if (replicas > limits.replicas)
    return fail("BAD_REQUEST", `replicas must be from 1 to ${limits.replicas}, not ${replicas}`);
  if (partitioning === "hash" && splitAt.length > 0)
    return fail("BAD_REQUEST", "splitAt applies only to range tables; for a hash table, set fragments");
  if (partitioning === "hash" && (fragments < 1 || fragments > limits.fragmentsPerTable))
    return fail("BAD_REQUEST", `fragments must be from 1 to ${limits.fragmentsPerTable}, not ${fragments}`);
  if (partitioning === "range" && splitAt.length >= limits.fragmentsPerTable)
    return fail("BAD_REQUEST", `splitAt must have fewer than ${limits.fragmentsPerTable} keys`);
  if (partitioning === "range" && fragments > 1 && fragments !== splitAt.length + 1)
    return fail(
      "BAD_REQUEST",
      `${splitAt.length} keys in splitAt make ${splitAt.length + 1} fragments, not ${fragments}; leave fragments out for a range table`,
    );
  return undefined;
}
