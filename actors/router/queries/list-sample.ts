// Reads the sample from which `explain` warns of paths that run into lists.

import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { listCheckOf } from "../../../src/data/query/list-warnings.js";
import type { Callback } from "../transactions/read-rows.js";
import { type PageRequest, type Scanner, scanPage } from "../transactions/scan-page.js";

/** A sample that cannot be read in a third of the time gives no warnings, so that the scan still gets its turn. */
export function sampleLists(
  scanner: Scanner,
  { pending, table, body }: Pick<PageRequest, "pending" | "table" | "body">,
  context: Context,
  then: Callback<readonly string[]>,
): Effects {
  const check = listCheckOf(body);
  if (check === undefined) return then([], context);
  const request = { pending, table, body: check.sample, isOnly: true, timeoutMs: pending.timeoutMs / 3 };
  return scanPage(scanner, request, context, (page, later) =>
    then(page.ok ? check.warnings(page.value.rows.map(({ row }) => row.doc)) : [], later),
  );
}
