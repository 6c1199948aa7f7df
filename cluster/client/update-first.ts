// The library's `updateFirst`.

import { subjects } from "../../src/base/names/subjects.js";
import { type Call, type Fields, newRequestId } from "./call.js";
import { noteOperators } from "./operators.js";
import { checkChange, checkOptions, type OptionRule } from "./options.js";
import type { Changes, Row, ScanOptions, WriteOptions } from "./table-types.js";

/** Selects and orders the candidates of `updateFirst` as in a scan. */
export interface UpdateFirstRange
  extends Pick<ScanOptions, "partition" | "from" | "to" | "prefix" | "filter" | "reverse" | "orderBy">,
    Omit<WriteOptions, "ifVersion" | "if"> {}

/** `patch` is merged as in `update`, and `change` is applied as in `change`. */
export type UpdateFirstOptions = UpdateFirstRange &
  ({ readonly patch: Fields; readonly change?: never } | { readonly change: Changes; readonly patch?: never });

const range = ["partition", "from", "to", "prefix", "filter"];
const rule: OptionRule = {
  names: [...range, "reverse", "orderBy", "patch", "change", "ttlMs", "expiresAt", "requestId", "deadlineMs"],
  guards: range,
};

export async function updateFirst<Doc>(
  call: Call,
  table: string,
  options: UpdateFirstOptions,
): Promise<Row<Doc> | null> {
  const body = checkOptions("updateFirst", options, rule);
  if (body.change !== undefined) checkChange(body.change);
  if (body.patch !== undefined) noteOperators(body.patch);
  const { row } = await call(subjects.query(table, "updateFirst"), { requestId: newRequestId(), ...body });
  return row as Row<Doc> | null;
}
