// Deletes a range in steps on a router of the cluster, which audits them. If the routers are of release 0.2, or the user
// may not publish on that subject, the client scans the range and deletes the rows itself. It never starts again after
// rows were deleted, because that would also delete those that have been recreated since.

import { setTimeout as pause } from "node:timers/promises";
import { limits } from "../../src/config/limits.js";
import { subjects } from "../../src/names/subjects.js";
import { isRestricted } from "../../src/query/delete-range.js";
import { afterPartialWork, FaultError } from "../platform/fault-error.js";
import { type Call, type Fields, newRequestId, withoutUndefined } from "./call.js";
import { checkOptions, optionRules } from "./options.js";
import { forIteration, requestPage } from "./partial-pages.js";
import { snapshot } from "./snapshot.js";
import type { DeleteRangeOptions, Row } from "./table-types.js";

const retryMs = 100;
/** A projection that leaves the documents out. */
const keysOnly = ["_"];

interface Deletion {
  readonly ask: (op: string, body: Fields) => Promise<Fields>;
  readonly range: Fields;
  deleted: number;
}

export async function deleteRange(
  call: Call,
  table: string,
  options: DeleteRangeOptions,
): Promise<{ readonly deleted: number }> {
  const range = { ...snapshot(checkOptions("deleteRange", options, optionRules.deleteRange)) };
  const deletion: Deletion = { ask: (op, body) => call(subjects.query(table, op), body), range, deleted: 0 };
  try {
    await deleteOnRouter(deletion).catch((error: unknown) => {
      const isUnsupported = hasCode(error, "UNKNOWN_OPERATION") || hasCode(error, "FORBIDDEN");
      if (!isUnsupported || deletion.deleted > 0) throw error;
      return deleteRowByRow(deletion);
    });
  } catch (error) {
    const { deleted } = deletion;
    throw deleted === 0 ? error : afterPartialWork(error, `deleted ${deleted} of the rows`, { deleted });
  }
  return { deleted: deletion.deleted };
}

async function deleteOnRouter(deletion: Deletion): Promise<void> {
  const body = isRestricted(deletion.range) ? deletion.range : { ...deletion.range, all: true };
  let cursor: unknown = null;
  do {
    const reply = await nextStep(deletion, { ...body, cursor });
    deletion.deleted += Number(reply.deleted);
    cursor = reply.cursor;
  } while (cursor !== null);
}

/** Retries until the deadline while no router is available, or a begun deletion reaches one of release 0.2. */
async function nextStep(deletion: Deletion, body: Fields): Promise<Fields> {
  const endMs = performance.now() + Number(body.deadlineMs ?? limits.defaultDeadlineMs);
  for (let attempt = body; ; ) {
    try {
      return await deletion.ask("deleteRange", attempt);
    } catch (error) {
      if (error instanceof FaultError) deletion.deleted += Number(error.detail.deleted ?? 0);
      const leftMs = Math.floor(endMs - performance.now()) - retryMs;
      const isOldRouter = deletion.deleted > 0 && hasCode(error, "UNKNOWN_OPERATION");
      if (!(hasCode(error, "UNAVAILABLE") || isOldRouter) || leftMs < retryMs) throw error;
      await pause(retryMs);
      attempt = { ...body, deadlineMs: leftMs };
    }
  }
}

async function deleteRowByRow(deletion: Deletion): Promise<void> {
  let cursor: unknown = null;
  do {
    const scan = { ...forIteration(deletion.range), fields: keysOnly, cursor };
    const page = await requestPage((body) => deletion.ask("scan", body), scan);
    const results = await Promise.allSettled((page.rows as Row<Fields>[]).map((row) => deleteRow(deletion, row)));
    const errors = results.flatMap((result): unknown[] => (result.status === "rejected" ? [result.reason] : []));
    if (errors.length > 0)
      throw errors.find((error) => error instanceof FaultError && error.retry === "ask") ?? errors[0];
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
