// Checks the versions in the reply to a batch that may have run as a transaction without recording its row versions, as
// a client library of 0.2 runs it. A primary answers a retry with one consecutive version per step. After a transaction,
// that is wrong if the batch names a row twice, or if a split put its rows into different records.

import { byteText } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import type { OpResult } from "../../../src/data/query/exec.js";
import type { WriteStep } from "../../../src/data/query/query.js";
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
  "the batch was applied, but its row versions cannot be determined because release 0.2 executed it; " +
  "read the rows instead of repeating it";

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
