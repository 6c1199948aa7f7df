// The tables that a transaction may use. They are part of its subject, so NATS permissions decide them and a router
// needs to know nothing about users:
//   foreshard.query.<table>.transact                       writes one table
//   foreshard.query._cluster.transact:<writes>:<reads>     two comma-separated lists, in which `_all` is every table
//   foreshard.query._cluster.transact                      writes every table
// A router of release 0.2 rejects the first two as unknown operations.

import { type Fault, fault } from "../../base/kernel/fault.js";
import { isFields } from "../../base/kernel/fields.js";
import { quoted } from "../../base/kernel/quoted.js";
import { subjects } from "../../base/names/subjects.js";
import { tablesIn } from "../../data/query/decode-transaction.js";

export const transactOp = "transact";

export interface TransactionScope {
  readonly writes: readonly string[];
  /** Further tables, whose rows may only be checked. */
  readonly reads: readonly string[];
}

const allTables = "_all";
/** The steps that write nothing. Any other step needs the permission to write. */
const conditionOps: readonly unknown[] = ["check", "checkRange"];

/** `scope` has valid table names, or `*` for all tables. */
export function scopedSubject({ writes, reads }: TransactionScope): string {
  const listed = (tables: readonly string[]) => (tables.includes("*") ? allTables : [...new Set(tables)].join(","));
  return `${subjects.cluster(transactOp)}:${listed(writes)}:${listed(reads)}`;
}

/** Parses the last token of a `scopedSubject`. Returns undefined for any other token. */
export function parseScope(token: string): TransactionScope | undefined {
  const [op, writes, reads = "", ...rest] = token.split(":");
  if (op !== transactOp || writes === undefined || rest.length > 0) return undefined;
  const names = (list: string) => (list === "" ? [] : list.split(","));
  return { writes: names(writes), reads: names(reads) };
}

/** Returns FORBIDDEN if a transaction request exceeds the scope. The decoder rejects whatever is malformed. */
export function scopeFault({ writes, reads }: TransactionScope, body: unknown): Fault | undefined {
  const unreadable = tablesIn(body).find((table) => !covers(writes, table) && !covers(reads, table));
  if (unreadable !== undefined) return forbidden("use", unreadable);
  const steps: readonly unknown[] = isFields(body) && Array.isArray(body.ops) ? body.ops : [];
  for (const step of steps)
    if (isFields(step) && typeof step.table === "string" && !conditionOps.includes(step.op))
      if (!covers(writes, step.table)) return forbidden("write", step.table);
  return undefined;
}

function covers(tables: readonly string[], table: string): boolean {
  return tables.includes(table) || tables.includes(allTables);
}

function forbidden(verb: "use" | "write", table: string): Fault {
  const remedy = `send it to ${subjects.cluster(transactOp)} as a user who may ${verb} that table`;
  return fault("FORBIDDEN", `this transaction may not ${verb} the table ${quoted(table)}; ${remedy}`);
}
