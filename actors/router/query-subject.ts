// Reads the table, operation and timeout of a request without decoding it.

import { isDataOperation } from "../../src/api/protocol/data-operations.js";
import { parseScope, type TransactionScope, transactOp } from "../../src/api/protocol/transaction-scope.js";
import { limits } from "../../src/base/config/limits.js";
import { isName } from "../../src/base/names/subjects.js";

export const clusterTable = "_cluster";

export interface QuerySubject {
  readonly table: string;
  readonly op: string;
  readonly isWellFormed: boolean;
  /** False for cluster operations, transaction recovery and watches, which must keep working under overload. */
  readonly isSheddable: boolean;
  /** For a transaction that may not use every table. */
  readonly scope: TransactionScope | undefined;
}

const maxCachedSubjects = 1024;
const cache = new Map<string, QuerySubject>();

export function parseSubject(subject: string): QuerySubject {
  const cached = cache.get(subject);
  if (cached !== undefined) return cached;
  const [, , table = "", ...rest] = subject.split(".");
  const token = rest.join(".");
  const scope = scopeOf(table, token);
  const op = scope === undefined ? token : transactOp;
  const isSheddable = table === clusterTable ? op === transactOp : isDataOperation(op) && op !== "watch";
  const parsed = { table, op, isWellFormed: rest.length === 1 && op !== "", isSheddable, scope };
  if (cache.size >= maxCachedSubjects) cache.clear();
  cache.set(subject, parsed);
  return parsed;
}

function scopeOf(table: string, token: string): TransactionScope | undefined {
  if (table === clusterTable) return parseScope(token);
  return token === transactOp ? { writes: [table].filter(isName), reads: [] } : undefined;
}

/** The body's `deadlineMs`, if it is valid. */
export function timeoutOf(body: unknown): number | undefined {
  if (typeof body !== "object" || body === null || !("deadlineMs" in body)) return undefined;
  const { deadlineMs } = body;
  return typeof deadlineMs === "number" && deadlineMs > 0 && deadlineMs <= limits.deadlineMs ? deadlineMs : undefined;
}
