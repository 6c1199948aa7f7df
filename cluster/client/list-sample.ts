// Reads a sample of rows with the caller's own permissions, to warn of paths that run into lists.

import { listCheckOf } from "../../src/data/query/list-warnings.js";
import type { Document } from "../../src/data/query/query.js";
import { FaultError } from "../platform/fault-error.js";
import { type Call, type Fields, withoutUndefined } from "./call.js";

const deadlineMs = 2000;
const maxSamples = 100;
/** The tables and fields that each client has sampled. */
const sampled = new WeakMap<Call, Set<string>>();
/** The warnings that callers have received. */
const shown = new Set<string>();

/** The first time that a filter on some fields finds nothing, checks in the background whether one holds a list. */
export function noteEmptyResult(call: Call, subject: string, { filter, partition, prefix }: Fields): void {
  const request = withoutUndefined({ filter, partition, prefix });
  const known = sampled.get(call) ?? new Set();
  if (filter === undefined || known.size >= maxSamples) return;
  const fields = listCheckOf(request)?.sample.fields;
  if (fields === undefined || known.size === known.add(JSON.stringify([subject, fields])).size) return;
  sampled.set(call, known);
  const before = new Set(shown);
  const warn = (warnings: readonly string[]): void => {
    for (const warning of warnings.filter((one) => !before.has(one)))
      process.emitWarning(`a query found no rows: ${warning}`, {
        type: "ForeshardWarning",
        code: "FORESHARD_LIST_PATH",
      });
  };
  // Advice must never fail the application.
  listWarnings(request, (body) => call(subject, body)).then(warn, () => undefined);
}

/** Returns no warnings if the sample cannot be read, because they are only advice. */
export async function listWarnings(
  request: Fields,
  scan: (body: Fields) => Promise<{ readonly rows?: unknown }>,
): Promise<readonly string[]> {
  const check = listCheckOf(request);
  if (check === undefined) return [];
  try {
    const { rows } = await scan({ ...check.sample, deadlineMs });
    const warnings = check.warnings((rows as readonly { readonly doc: Document }[]).map(({ doc }) => doc));
    for (const warning of warnings) if (shown.size < maxSamples) shown.add(warning);
    return warnings;
  } catch (error) {
    if (error instanceof FaultError) return [];
    throw error;
  }
}
