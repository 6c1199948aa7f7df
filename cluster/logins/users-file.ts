// `users.json`, in which releases up to 0.3 keep the added users of one machine with their passwords.
// Below cluster version 4 such a release may run on the data folder again, so the users cannot be changed, and at
// each start the file overrides the directory. From that version on, it is merged once and deleted.

import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { userOperations } from "../../src/api/protocol/user-operations.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import {
  type Circumstances,
  type Directory,
  hashOf,
  isSameUser,
  mergeUsers,
  type SavedUser,
  withPassword,
  withRemovals,
} from "./directory.js";

const schema = z.array(
  userOperations.addUser.body.extend({ pass: z.string().min(16), seat: z.int(), sinceMs: z.int().min(0) }),
);
export type UsersFile = Readonly<z.output<typeof schema>>;

const pathOf = (dataDir: string): string => join(dataDir, "users.json");

/** Undefined if there is no such file. */
export async function readUsersFile(dataDir: string): Promise<Result<UsersFile | undefined>> {
  const text = await readFile(pathOf(dataDir), "utf8").catch(() => undefined);
  if (text === undefined) return ok(undefined);
  const found = schema.safeParse(valueOfJson(text));
  if (found.success) return ok(found.data);
  return fail(
    "DATA_DIR",
    `${pathOf(dataDir)} is damaged: restore it from a copy, or delete it and add the users again`,
  );
}

export function deleteUsersFile(dataDir: string): Promise<void> {
  return rm(pathOf(dataDir), { force: true });
}

export function adoptUsers(
  first: Directory,
  file: UsersFile,
  overrides: boolean,
  given: Circumstances,
): Result<Directory> {
  const users = file.map(({ pass, seat: _, ...user }) => ({ ...user, hash: hashOf(pass), rotatedMs: user.sinceMs }));
  const base = overrides ? overridden(first, users, given.nowMs) : first;
  const { directory, skipped } = mergeUsers(base, { users, removed: [] }, given);
  const accounted = [...directory.users, ...directory.removed];
  const lost = users.find((user) => !accounted.some((one) => isSameUser(one, user)));
  if (lost === undefined) return ok(directory);
  const why = skipped.find(({ user }) => user === lost.user)?.why;
  return fail("CONFIG", `the user ${lost.user} in the data folder's users.json cannot be kept: ${why}`);
}

function overridden(first: Directory, users: readonly SavedUser[], nowMs: number): Directory {
  // The file may be a copy from before a removal, to which the operator has returned.
  let directory = { ...first, removed: first.removed.filter((one) => !users.some((user) => isSameUser(user, one))) };
  for (const known of first.users) {
    const { user, sinceMs } = known;
    const hash = users.find((one) => isSameUser(one, known))?.hash;
    if (hash === undefined) directory = withRemovals(directory, [{ user, sinceMs, atMs: nowMs }], nowMs);
    else if (hash !== known.hash) directory = withPassword(directory, known, hash, nowMs);
  }
  return directory;
}
