// Runs the steps of a schema check or a dry run to their end, and collects the rows that they report.

import { subjects } from "../../src/base/names/subjects.js";
import { afterPartialWork } from "../platform/fault-error.js";
import type { Call, Fields } from "./call.js";
import { defaultDeadlineOf } from "./default-deadline.js";
import { checkOptions, checkTableName } from "./options.js";
import { askRouter, Steps } from "./steps.js";
import type { Deadline, Key } from "./table-types.js";

/** A row that violates the schema, or that a dry run could not update. */
export interface Violation {
  readonly key: Key;
  /** A path such as `rooms[0].beds`, or empty for the whole document. Set if the schema is violated. */
  readonly field?: string;
  readonly message: string;
}

export interface RowCheck {
  readonly examined: number;
  /** The number of rows that failed. */
  readonly violating: number;
  /** The first 100 of them. */
  readonly violations: readonly Violation[];
}

export interface CheckSchemaOptions extends Deadline {
  /** Continues after the step that reported this cursor. */
  readonly cursor?: string;
  /** Cancels the check, which then throws the signal's reason. */
  readonly signal?: AbortSignal;
  /** Called after each step, with the counts so far and all violations of that step. The last cursor is null. */
  readonly onProgress?: (step: RowCheck & { readonly cursor: string | null }) => void;
}

type Step = Parameters<NonNullable<CheckSchemaOptions["onProgress"]>>[0];

const maxListed = 100;
const rule = { names: ["cursor", "signal", "onProgress", "deadlineMs"], guards: [] };

/** `first` is the reply to a step that was already taken. */
export async function checkSchema(
  call: Call,
  table: string,
  options: CheckSchemaOptions,
  first?: Fields,
): Promise<RowCheck> {
  checkTableName(table);
  const {
    signal,
    onProgress,
    cursor: start,
    deadlineMs = defaultDeadlineOf(call),
  } = checkOptions("checkSchema", options, rule);
  const steps = new Steps({ signal, onProgress: onProgress as Steps["report"] | undefined });
  const send = (body: Fields): Promise<Fields> => call(subjects.query(table, "checkSchema"), body);
  const ask = async (cursor: unknown): Promise<Fields> =>
    cursor === null && first ? first : askRouter(send, { deadlineMs, cursor: cursor ?? start ?? null }, signal);
  return completeCheck(ask, steps, (step) => onProgress?.(step));
}

/** Finishes the check that a reply of `alterTable` has begun, if it has set a schema. */
export async function withAllViolations(call: Call, reply: Fields, options: Fields): Promise<Fields> {
  const { cursor, ...altered } = reply;
  if (cursor === undefined) return altered;
  const check = await checkSchema(call, String(reply.table), options, reply).catch((error: unknown) =>
    Promise.reject(afterPartialWork(error, "the schema was set")),
  );
  return { ...altered, ...check };
}

export async function completeCheck(
  ask: (cursor: unknown) => Promise<Fields>,
  steps: Steps,
  report: (step: Step) => void,
): Promise<RowCheck> {
  const listed: Violation[] = [];
  for (let from: string | null = null; ;) {
    const { examined, violating, violations, cursor } = (await steps.read(() => ask(from))) as unknown as Step;
    listed.push(...violations.slice(0, maxListed - listed.length));
    report({ examined, violating, violations, cursor });
    if (cursor === null) return { examined, violating, violations: listed };
    from = cursor;
  }
}

/** Warns if `createTable` has accepted an existing table with another schema. Returns the reply. */
export function noteKeptSchema(reply: Fields): Fields {
  if (reply.schemaDiffers === true)
    process.emitWarning(`table ${reply.table} keeps its schema, which is not the one given; alterTable changes it`, {
      type: "ForeshardWarning",
      code: "FORESHARD_SCHEMA_DIFFERS",
    });
  return reply;
}
