// Derives a direct client's permissions from the subject that it was allowed to publish on.

import { subjects } from "../../src/base/names/subjects.js";
import type { Access, NodeState } from "./state.js";

const maxCachedSubjects = 1024;
const queryPrefix = subjects.queries.slice(0, subjects.queries.indexOf("*"));

/** Parses `foreshard.query.<table>.<read|write|check>.<node>`. Returns undefined for any other subject. */
export function accessOf({ accessBySubject: cache }: NodeState, subject: string): Access | undefined {
  const known = cache.get(subject);
  if (known !== undefined || !subject.startsWith(queryPrefix)) return known;
  const [, , table, kind] = subject.split(".");
  if (table === undefined || (kind !== "read" && kind !== "write" && kind !== "check")) return undefined;
  if (cache.size >= maxCachedSubjects) cache.clear();
  const access = { table, kind } as const;
  cache.set(subject, access);
  return access;
}
