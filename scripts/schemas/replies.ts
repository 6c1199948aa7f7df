// Schemas of the replies of data operations. Routers build replies without a schema, so a test compares the two.

import type { ScanPlan } from "../../cluster/client/table-types.js";
import type { DataOperationName } from "../../src/api/protocol/data-operations.js";
import { faultCodes } from "../../src/base/kernel/fault.js";
import { anyOf, count, flag, listOf, openObject, orNull, ref, type Schema, type Schemas, text, yes } from "./schema.js";

const document = ref("Document");
const expiry = { expiresAt: ref("Time") };
const keyed = { key: ref("Key"), version: count };
const cursor = orNull(text);
const found = openObject({ row: orNull(ref("Row")) });
const versions = listOf(openObject(keyed));
const written = openObject({ version: count }, { doc: orNull(document), ...expiry });

const plan = {
  indexes: listOf(text),
  why: text,
  rowsExamined: count,
  fragments: listOf(openObject({ fragment: count, rowsExamined: count, entriesRead: count, indexes: listOf(text) })),
} satisfies Record<Exclude<keyof ScanPlan, "suggestedIndex" | "warnings">, Schema>;

const fault = openObject(
  { code: { ...text, examples: Object.keys(faultCodes) }, message: text },
  { detail: { type: "object" } },
);

const violations = listOf(openObject({ key: ref("Key"), message: text }, { field: text }));
const rowCheck = { examined: count, violating: count, violations };

export const errorReply: Schema = openObject({ fault });

export const replyDefinitions: Schemas = {
  Row: openObject({ ...keyed, doc: document }, expiry),
  Change: openObject({ ...keyed, doc: orNull(document) }, { ...expiry, unmatched: yes }),
  Group: { ...openObject({ group: document }), additionalProperties: ref("Value") },
};

export const replies: { readonly [O in DataOperationName]: Schema } = {
  get: found,
  getMany: openObject({ rows: listOf(orNull(ref("Row"))) }),
  put: written,
  insert: written,
  update: written,
  change: written,
  delete: openObject({ version: count }),
  batch: openObject({ versions: listOf(count) }, { rows: listOf(written) }),
  scan: openObject(
    { rows: listOf(ref("Row")), cursor },
    { plan: openObject(plan, { suggestedIndex: { type: "object" }, warnings: listOf(text) }), rowsExamined: count },
  ),
  aggregate: anyOf(
    openObject({ groups: listOf(ref("Group")), rowsSeen: count }, { cursor }),
    openObject({ cursor: text, rowsSeen: count }),
  ),
  watch: openObject({ changes: listOf(ref("Change")), cursor: text }, { more: yes }),
  deleteRange: openObject({ deleted: count, cursor }),
  updateRange: openObject({ updated: count, cursor }, rowCheck),
  checkSchema: openObject({ ...rowCheck, cursor }),
  transact: openObject({ committed: yes }),
  phantoms: anyOf(
    openObject({ marks: listOf({ type: "object" }) }),
    openObject({ changed: flag }, { key: ref("Key") }),
  ),
  updateFirst: found,
  reserve: openObject({ reservation: text }),
  preview: anyOf(
    openObject({ read: versions, row: orNull(ref("Row")) }),
    openObject({ read: versions, rows: listOf(ref("Row")), cursor, scanned: versions, more: flag }),
    openObject({ read: versions, error: fault }),
  ),
};
