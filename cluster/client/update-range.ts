// The library's `updateRange`. The cluster stores the progress under the request id, so every step can be repeated.

import { setTimeout as pause } from "node:timers/promises";
import { limits } from "../../src/base/config/limits.js";
import { subjects } from "../../src/base/names/subjects.js";
import { isRestricted } from "../../src/data/query/delete-range.js";
import { resumeHint } from "../../src/data/query/update-progress.js";
import { FaultError } from "../platform/fault-error.js";
import { type Call, type Fields, newRequestId } from "./call.js";
import { defaultDeadlineOf } from "./default-deadline.js";
import { noteOperators } from "./operators.js";
import { badRequest, checkChange, checkOptions, type OptionRule } from "./options.js";
import { completeCheck, type RowCheck } from "./row-checks.js";
import { snapshot } from "./snapshot.js";
import { askRouter, Steps, untilAborted } from "./steps.js";
import type { Changes, DeleteRangeOptions, WriteOptions } from "./table-types.js";

/** Selects the rows of `updateRange`, and controls how it runs. */
export interface UpdateRangeSettings
  extends Omit<DeleteRangeOptions, "onProgress">,
    Pick<WriteOptions, "ttlMs" | "expiresAt"> {
  /** Names the update. A call with the same id continues it, from any client. Default: a random id. */
  readonly requestId?: string;
  /** Default: as fast as one transaction at a time allows. */
  readonly rowsPerSecond?: number;
  /** Writes nothing, and reports the rows that the change or the schema would reject. */
  readonly dryRun?: boolean;
  /** Called after each step, with the rows that were updated so far, or in a dry run examined. */
  readonly onProgress?: (progress: { readonly rows: number; readonly requestId: string }) => void;
}

/** `patch` is merged as in `update`, and `change` is applied as in `change`. */
export type UpdateRangeOptions = UpdateRangeSettings &
  ({ readonly patch: Fields; readonly change?: never } | { readonly change: Changes; readonly patch?: never });

/** A dry run also has the fields of `RowCheck`. */
export interface UpdateRangeResult extends Partial<RowCheck> {
  /** The rows that were updated, also by earlier calls with the same `requestId`, or that a dry run would update. */
  readonly updated: number;
}

const range = ["partition", "from", "to", "prefix", "filter"];
const rule: OptionRule = {
  names: [
    ...[...range, "patch", "change", "ttlMs", "expiresAt"],
    ...["requestId", "rowsPerSecond", "dryRun", "deadlineMs", "signal", "onProgress"],
  ],
  guards: [...range, "dryRun"],
};
/** A limited rate is spread over this many steps. */
const stepsPerSecond = 4;

export async function updateRange(call: Call, table: string, options: UpdateRangeOptions): Promise<UpdateRangeResult> {
  const checked = checkOptions("updateRange", options, rule);
  const { signal, onProgress, rowsPerSecond, requestId = newRequestId(), ...given } = checked;
  if (given.change !== undefined) checkChange(given.change);
  if (given.patch !== undefined) noteOperators(given.patch);
  const steps = new Steps({ signal, onProgress: onProgress as Steps["report"] | undefined });
  const { limit, everyMs } = paceOf(rowsPerSecond);
  const defaults = { deadlineMs: defaultDeadlineOf(call) };
  const body = { ...defaults, ...snapshot(given), ...(!isRestricted(given) && { all: true }), requestId, limit };
  let dueMs = 0;
  const ask = async (cursor: unknown): Promise<Fields> => {
    if (dueMs > performance.now())
      await untilAborted(pause(dueMs - performance.now(), undefined, signal && { signal }), signal);
    dueMs = performance.now() + everyMs;
    return askRouter((fields) => call(subjects.query(table, "updateRange"), fields), { ...body, cursor }, signal);
  };
  if (given.dryRun === true) {
    const check = await completeCheck(ask, steps, ({ examined }) => onProgress?.({ rows: examined, requestId }));
    return { updated: check.examined - check.violating, ...check };
  }
  let reply: Fields = { cursor: null };
  try {
    do {
      const { cursor } = reply;
      reply = await steps.run(() => ask(cursor));
      onProgress?.({ rows: Number(reply.updated), requestId });
    } while (reply.cursor !== null);
  } catch (error) {
    throw error instanceof FaultError ? resumable(error, requestId, reply.updated) : error;
  }
  return { updated: Number(reply.updated) };
}

/** The rows in a step, and the least time from one step to the next. */
function paceOf(rowsPerSecond: number | undefined): { readonly limit: number; readonly everyMs: number } {
  if (rowsPerSecond === undefined) return { limit: limits.scanLimit, everyMs: 0 };
  if (typeof rowsPerSecond !== "number" || !(rowsPerSecond >= 1))
    throw badRequest("rowsPerSecond must be a number, at least 1; omit it for no limit");
  const limit = Math.min(limits.scanLimit, Math.ceil(rowsPerSecond / stepsPerSecond));
  return { limit, everyMs: (1000 * limit) / rowsPerSecond };
}

/** Says how far the update got and how to continue, unless the call was rejected outright. */
function resumable({ code, retry, message, detail }: FaultError, requestId: string, known: unknown): FaultError {
  const updated = detail.updated ?? known;
  if (updated === undefined && retry === "no") return new FaultError({ code, message, detail });
  const [cause] = message.split(resumeHint);
  const count = typeof updated === "number" && !message.includes("rows updated so far") && updated;
  const remedy = `${retry === "no" ? "remove the cause, then " : ""}repeat the call with requestId "${requestId}"`;
  return new FaultError({
    code: retry === "yes" && known !== undefined ? "UNKNOWN_OUTCOME" : code,
    message: `${cause}${count === false ? "" : `; rows updated so far: ${count}`}${resumeHint}${remedy}`,
    detail: { ...detail, ...(typeof updated === "number" && { updated }), requestId },
  });
}
