// The NATS permissions of added users: an allowlist of subjects built from validated names.

import { changeStreamOf } from "../../src/api/protocol/change-subjects.js";
import { dataOperationsWith } from "../../src/api/protocol/data-operations.js";
import { type BodyOf, operationNames, operations } from "../../src/api/protocol/operations.js";
import { scopedSubject, transactOp } from "../../src/api/protocol/transaction-scope.js";
import { subjects } from "../../src/base/names/subjects.js";
import { changesApi, changesService, discovery, events, followingOf, type Permissions, queryService } from "./roles.js";

type Grant = Pick<BodyOf<"addUser">, "role" | "tables" | "reads">;

/** Operations that every client needs for routing. They reveal the names and fragment bounds of all tables. */
const commonOps = operationNames.filter((op) => "isCommon" in operations[op]);

/** The subjects on which a role may publish, including those that reach nodes directly and save a hop. */
export function publishOf(grant: Grant): readonly string[] {
  const { role, tables, reads } = grant;
  if (role === "operator") return [queryService, discovery, ...changesService.map(changesApi)];
  if (role === "follower")
    return [...tables, ...reads].flatMap((one) => followingOf(one === "*" ? one : changeStreamOf(one)));
  const granted = new Set<string>([...commonOps.map(subjects.cluster), ...Object.values(mappingsOf(grant))]);
  for (const one of [...tables, ...reads]) {
    for (const op of dataOperationsWith("read")) granted.add(`foreshard.query.${one}.${op}`);
    granted.add(`foreshard.query.${one}.read.*`);
  }
  if (role === "writer") {
    for (const one of reads) granted.add(`foreshard.query.${one}.check.*`).add(`foreshard.query.${one}.reserve`);
    for (const one of tables) {
      for (const op of dataOperationsWith("write")) granted.add(`foreshard.query.${one}.${op}`);
      granted.add(`foreshard.query.${one}.write.*`);
    }
  }
  return [...granted];
}

/**
 * The subjects that hosts rewrite in a user's requests (`runtime/incoming.ts`). Every role can then send transactions
 * to the same subject, which becomes one that names the user's tables.
 */
export function mappingsOf({ role, tables, reads }: Grant): Readonly<Record<string, string>> {
  if (role !== "writer" && role !== "reader") return {};
  const scope = role === "writer" ? { writes: tables, reads } : { writes: [], reads: [...tables, ...reads] };
  return { [subjects.cluster(transactOp)]: scopedSubject(scope) };
}

/** A private inbox is allowed only in the lengths that a seat imports. Followers get their replies another way. */
export function permissionsOfUser(grant: Grant & { readonly user: string }): Permissions {
  const { user, role } = grant;
  const inboxes = (role === "follower" ? [">"] : ["*", "*.*"]).map((rest) => `_INBOX_${user}.${rest}`);
  return {
    publish: [...publishOf(grant), ...Object.keys(mappingsOf(grant))],
    subscribe: [...inboxes, "_INBOX.>", ...(role === "operator" ? [events] : [])],
  };
}
