// Deletes a range in steps on a router of the cluster, which audits them. If the user may not publish on that subject,
// the client scans the range and deletes the rows itself. It never starts again after rows were deleted, because that
// would also delete those that have been recreated since. A cancelled call ends only when no delete is in flight.

import { subjects } from "../../src/base/names/subjects.js";
import { isRestricted } from "../../src/data/query/delete-range.js";
import { decodeRangeFilter } from "../../src/data/query/tenant-filter.js";
import { afterPartialWork, FaultError } from "../platform/fault-error.js";
import { type Call, type Fields, newRequestId, withoutUndefined } from "./call.js";
import { checkOptions, optionRules } from "./options.js";
import { forIteration, requestPage } from "./partial-pages.js";
import { snapshot } from "./snapshot.js";
import { askRouter, Steps } from "./steps.js";
import type { DeleteRangeOptions, Row } from "./table-types.js";

/** A projection that leaves the documents out. */
const keysOnly = ["_"];

interface Deletion {
  readonly ask: (op: string, body: Fields) => Promise<Fields>;
  readonly range: Fields;
  readonly defaults: Fields;
  readonly steps: Steps;
  deleted: number;
}

export async function deleteRange(
  call: Call,
  table: string,
  options: DeleteRangeOptions,
): Promise<{ readonly deleted: number }> {
  const { signal, onProgress, ...range } = checkOptions("deleteRange", options, optionRules.deleteRange);
  const ask: Deletion["ask"] = (op, body) => call(subjects.query(table, op), body);
  const defaults = withoutUndefined({ deadlineMs: call.defaultDeadlineMs });
  const deletion: Deletion = {
    ask,
    defaults,
    range: snapshot(range),
    steps: new Steps({ signal, onProgress }),
    deleted: 0,
  };
  try {
    await deleteOnRouter(deletion).catch((error: unknown) => {
      if (!hasCode(error, "FORBIDDEN") || deletion.deleted > 0) throw error;
      return deleteRowByRow(deletion);
    });
  } catch (error) {
    const { deleted } = deletion;
    throw deleted === 0 ? error : afterPartialWork(error, `deleted ${deleted} of the rows`, { deleted });
  }
  return { deleted: deletion.deleted };
}

async function deleteOnRouter(deletion: Deletion): Promise<void> {
  const body = { ...deletion.defaults, ...deletion.range, ...(!isRestricted(deletion.range) && { all: true }) };
  // Only a step that certainly deleted nothing is repeated, or the count would be wrong.
  const mayRepeat = ({ code, retry, detail }: FaultError): boolean =>
    deletion.range.deadlineMs === undefined &&
    (retry === "yes" || (code === "DEADLINE_EXCEEDED" && detail.deleted === 0));
  let cursor: unknown = null;
  do {
    const reply = await deletion.steps.run(() => nextStep(deletion, { ...body, cursor }), mayRepeat);
    deletion.deleted += Number(reply.deleted);
    deletion.steps.report({ rows: deletion.deleted });
    cursor = reply.cursor;
  } while (cursor !== null);
}

function nextStep(deletion: Deletion, body: Fields): Promise<Fields> {
  const send = (attempt: Fields): Promise<Fields> =>
    deletion.ask("deleteRange", attempt).catch((error: unknown) => {
      if (error instanceof FaultError) deletion.deleted += Number(error.detail.deleted ?? 0);
      throw error;
    });
  return askRouter(send, body, deletion.steps.signal);
}

async function deleteRowByRow(deletion: Deletion): Promise<void> {
  // The scan is a read, and would accept an empty `$and`.
  const filter = decodeRangeFilter(deletion.range.filter ?? {});
  if (!filter.ok) throw new FaultError(filter.fault);
  let cursor: unknown = null;
  do {
    const scan = { ...forIteration(deletion.range), fields: keysOnly, cursor };
    const page = await deletion.steps.read(
      () => requestPage((body) => deletion.ask("scan", body), scan),
      () => deletion.range.deadlineMs === undefined,
    );
    const results = await Promise.allSettled((page.rows as Row<Fields>[]).map((row) => deleteRow(deletion, row)));
    const errors = results.flatMap((result): unknown[] => (result.status === "rejected" ? [result.reason] : []));
    if (errors.length > 0)
      throw errors.find((error) => error instanceof FaultError && error.retry === "ask") ?? errors[0];
    deletion.steps.report({ rows: deletion.deleted });
    cursor = page.cursor;
  } while (cursor !== null);
}

/** Keeps a row that was written after the scan. */
async function deleteRow(deletion: Deletion, { key, version }: Row<Fields>): Promise<void> {
  const { deadlineMs } = deletion.range;
  try {
    await deletion.ask("delete", withoutUndefined({ key, ifVersion: version, requestId: newRequestId(), deadlineMs }));
    deletion.deleted++;
  } catch (error) {
    if (!hasCode(error, "CONFLICT")) throw error;
  }
}

function hasCode(error: unknown, code: FaultError["code"]): boolean {
  return error instanceof FaultError && error.code === code;
}
