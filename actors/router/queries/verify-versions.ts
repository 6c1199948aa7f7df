// Checks the versions in the reply to a batch that may have run as a transaction without recording its row versions, as
// on a 0.2 node. A primary answers a retry with one consecutive version per step. After a transaction, that is wrong if
// the batch names a row twice, or if a split put its rows into different records. Such a reply is compared with the
// stored rows.

import { supports } from "../../../src/config/versions.js";
import { versionOf } from "../../../src/fragment/record.js";
import { byteText } from "../../../src/kernel/bytes.js";
import type { Context } from "../../../src/kernel/context.js";
import type { Effects } from "../../../src/kernel/effect.js";
import { fail, ok, type Result } from "../../../src/kernel/fault.js";
import { nodeSupports } from "../../../src/ledger/node-versions.js";
import type { ClusterView } from "../../../src/ledger/view.js";
import { isGlobalUnique } from "../../../src/query/claims.js";
import type { OpResult } from "../../../src/query/exec.js";
import type { WriteStep } from "../../../src/query/query.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { type OperationSpec, type QueryOf, type Services, send } from "../services.js";
import { type Callback, mapConcurrently } from "../transactions/read-rows.js";

interface Batch {
  readonly services: Services;
  readonly pending: PendingRequest;
  readonly table: Located;
  readonly query: QueryOf<"write">;
}

type Written = Extract<OpResult, { readonly op: "write" }>;
type StoredRow = Extract<OpResult, { readonly op: "get" }>["row"];

const unverifiable =
  "the batch was applied, but its row versions cannot be determined because it ran during an upgrade from 0.2; " +
  "read the rows instead of repeating it";

export function needsVerification(batch: Batch, { versions, isUnverified }: Written): boolean {
  if (versions.length < 2) return false;
  if (isUnverified === true) return true;
  const { services, table, query } = batch;
  if (table.def.indexes?.some(isGlobalUnique) !== true || !services.locations.views().some(hasOlderNode)) return false;
  const [first = 0] = versions;
  // Versions that are not consecutive were recorded by the transaction itself, so they are correct.
  if (versions.some((version, at) => version !== first + at)) return false;
  const rows = new Set(query.steps.map(({ position }) => byteText(position)));
  return rows.size < versions.length || wasReshaped(batch, first);
}

function hasOlderNode(view: ClusterView): boolean {
  if (supports(view, "batchReceipts")) return false;
  return [...view.nodes.values()].some((node) => !nodeSupports(node, "batchReceipts"));
}

/** Whether the rows are in several fragments now, or may have been when `version` was written. */
export function wasReshaped({ services: { locations }, table, query }: Batch, version: number): boolean {
  const fragments = new Set(query.steps.map(({ position }) => locations.fragmentAt(table, position)?.id));
  if (fragments.size > 1) return true;
  return locations
    .mergedFragments(table)
    .some(({ left, lsn, rightLsn }) => fragments.has(left) && version < versionOf(Math.max(lsn, rightLsn) + 1, 0));
}

/** Yields the correct reply, or UNKNOWN_OUTCOME if the rows do not confirm any. */
export function verifyVersions(
  batch: Batch,
  reply: Written,
  then: Callback<Result<Written>>,
  context: Context,
): Effects {
  const { services, pending, table, query } = batch;
  const strong = { level: "strong" } as const;
  const read = ({ position }: WriteStep, done: Callback<StoredRow>, now: Context): Effects => {
    const spec: OperationSpec = {
      ...{ access: "read", lane: "waiting", read: strong, bytes: position.length + 32, isCommitted: true },
      find: () => services.locations.fragmentAt(table, position),
      opFor: () => ({ op: "get", position, read: strong }),
      done: (outcome, later) =>
        done("fault" in outcome || outcome.result.op !== "get" ? undefined : outcome.result.row, later),
    };
    return send(services, pending, table, spec, now);
  };
  return mapConcurrently(query.steps, read, (rows, later) => then(confirmed(batch, reply, rows), later), context);
}

/**
 * Compares the reply with the stored rows, of which `rows` has one per step. A direct write assigns a version to each
 * step, whereas a transaction assigns one to each distinct row.
 */
function confirmed({ query }: Batch, reply: Written, rows: readonly StoredRow[]): Result<Written> {
  const names = query.steps.map(({ position }) => byteText(position));
  const matches = (indexOf: (name: string) => number): boolean =>
    names.every((name, at) => rows[at]?.version === reply.versions[indexOf(name)]);
  if (matches((name) => names.lastIndexOf(name))) return ok(reply);
  const distinct = [...new Set(names)];
  if (!matches((name) => distinct.indexOf(name))) return fail("UNKNOWN_OUTCOME", unverifiable);
  const versions = rows.flatMap((row) => row?.version ?? []);
  return ok({ op: "write", versions, ...(query.returnDoc && { documents: rows.map((row) => row?.document ?? null) }) });
}
