// Reads a sample of rows with the caller's own permissions, to warn of paths that run into lists.

import { listCheckOf } from "../../src/query/list-warnings.js";
import type { Document } from "../../src/query/query.js";
import { FaultError } from "../platform/fault-error.js";
import type { Fields } from "./call.js";

const deadlineMs = 2000;

/** Returns no warnings if the sample cannot be read, because they are only advice. */
export async function listWarnings(
  request: Fields,
  scan: (body: Fields) => Promise<{ readonly rows?: unknown }>,
): Promise<readonly string[]> {
  const check = listCheckOf(request);
  if (check === undefined) return [];
  try {
    const { rows } = await scan({ ...check.sample, deadlineMs });
    return check.warnings((rows as readonly { readonly doc: Document }[]).map(({ doc }) => doc));
  } catch (error) {
    if (error instanceof FaultError) return [];
    throw error;
  }
}
