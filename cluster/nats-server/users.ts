// The registry of added client users: their roles, permissions and account slots.
// - Permissions are an allowlist of subjects built from validated names; the server rejects all others.
// - A user keeps its slot until it is removed.
// - The file is created with mode 0600 and written atomically.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { fail, ok, type Result } from "../../src/kernel/fault.js";
import { valueOfJson } from "../../src/kernel/json-text.js";
import { subjects } from "../../src/names/subjects.js";
import { changeStreamOf } from "../../src/protocol/change-subjects.js";
import { dataOperationsWith } from "../../src/protocol/data-operations.js";
import { type BodyOf, operationNames, operations } from "../../src/protocol/operations.js";
import { scopedSubject, transactOp } from "../../src/protocol/transaction-scope.js";
import { type AccountLimits, accountSlots, type EdgeUser } from "./accounts.js";
import { generatePassword, writePrivate } from "./credentials.js";
import { changesApi, changesService, discovery, events, followingOf, queryService } from "./roles.js";

export type AddUserRequest = BodyOf<"addUser">;
type Grant = Pick<AddUserRequest, "role" | "tables" | "reads">;

const userLine = operations.addUser.body.extend({
  pass: z.string().min(16),
  seat: z
    .int()
    .min(0)
    .max(accountSlots - 1),
  sinceMs: z.number(),
});
export type StoredUser = Readonly<z.output<typeof userLine>>;
const schema = z.array(userLine);

/** The user details that operators may see. */
export type UserInfo = Omit<StoredUser, "pass" | "seat">;

export function infoOf({ pass: _pass, seat: _seat, ...info }: StoredUser): UserInfo {
  return info;
}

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
 * The subject mappings of a user's account. They let every role send transactions to the same subject: the server
 * rewrites it to one that names the user's tables, and checks the permission afterwards.
 */
export function mappingsOf({ role, tables, reads }: Grant): Readonly<Record<string, string>> {
  if (role !== "writer" && role !== "reader") return {};
  const scope = role === "writer" ? { writes: tables, reads } : { writes: [], reads: [...tables, ...reads] };
  return { [subjects.cluster(transactOp)]: scopedSubject(scope) };
}

function edgeUserOf(line: StoredUser): EdgeUser {
  const held: Partial<AccountLimits> = Object.fromEntries(
    Object.entries(line.limits).filter(([, value]) => value !== undefined),
  );
  return {
    user: line.user,
    pass: line.pass,
    publish: publishOf(line),
    mappings: mappingsOf(line),
    ...(line.role === "operator" ? { subscribe: [events] } : {}),
    limits: held,
  };
}

export interface UserRegistry {
  list(): readonly StoredUser[];
  seats(): readonly (EdgeUser | undefined)[];
  /** Returns a registry with the user added, without saving it. */
  with(request: AddUserRequest, nowMs: number): Result<{ readonly book: UserRegistry; readonly line: StoredUser }>;
  without(user: string): Result<UserRegistry>;
  /** Returns a registry with a new password for the user. */
  rotated(user: string): Result<{ readonly book: UserRegistry; readonly line: StoredUser }>;
  save(): Promise<Result<void>>;
}

/** `fixed` are the users from the start options; they take the last slots and cannot be changed at run time. */
export async function openUserRegistry(dataDir: string, fixed: readonly EdgeUser[]): Promise<Result<UserRegistry>> {
  const path = join(dataDir, "users.json");
  const text = await readFile(path, "utf8").catch(() => undefined);
  const found = schema.safeParse(text === undefined ? [] : valueOfJson(text));
  if (!found.success)
    return fail("DATA_DIR", `${path} is damaged: restore it from a copy, or delete it and add the users again`);
  const registry = registryOf(path, fixed, found.data);
  const clash = found.data.find(({ user }) => fixed.some((other) => other.user === user));
  if (clash !== undefined)
    return fail("CONFIG", `the user ${clash.user} is defined both in the options and in ${path}: remove one of them`);
  const highest = Math.max(-1, ...found.data.map(({ seat }) => seat));
  if (fixed.length + highest >= accountSlots)
    return fail("CONFIG", `too many users: a cluster supports at most ${accountSlots}`);
  return ok(registry);
}

function registryOf(path: string, fixed: readonly EdgeUser[], lines: readonly StoredUser[]): UserRegistry {
  const seats = Array.from({ length: accountSlots }, (_, seat): EdgeUser | undefined => {
    const line = lines.find((held) => held.seat === seat);
    return line === undefined ? fixed[accountSlots - 1 - seat] : edgeUserOf(line);
  });
  const known = (user: string): Result<StoredUser> => {
    const line = lines.find((held) => held.user === user);
    if (line !== undefined) return ok(line);
    const isFixed = fixed.some((held) => held.user === user);
    if (isFixed) return fail("NOT_POSSIBLE", `${user} is defined in the start options: change it there and restart`);
    return fail("NOT_FOUND", `there is no user ${user}; run foreshard user list to see all users`);
  };
  return {
    list: () => lines,
    seats: () => seats,
    with(request, nowMs) {
      if (seats.some((held) => held?.user === request.user))
        return fail("EXISTS", `user ${request.user} already exists: remove it first, or choose another name`);
      const seat = seats.indexOf(undefined);
      if (seat < 0) return fail("NOT_POSSIBLE", `the limit of ${accountSlots} users is reached: remove one first`);
      const line: StoredUser = { ...request, pass: generatePassword(), seat, sinceMs: nowMs };
      return ok({ book: registryOf(path, fixed, [...lines, line]), line });
    },
    without(user) {
      const held = known(user);
      if (!held.ok) return held;
      return ok(
        registryOf(
          path,
          fixed,
          lines.filter((line) => line.user !== user),
        ),
      );
    },
    rotated(user) {
      const held = known(user);
      if (!held.ok) return held;
      const line: StoredUser = { ...held.value, pass: generatePassword() };
      return ok({
        book: registryOf(
          path,
          fixed,
          lines.map((other) => (other.user === user ? line : other)),
        ),
        line,
      });
    },
    async save() {
      try {
        await writePrivate(path, `${JSON.stringify(lines, null, 2)}\n`);
        return ok(undefined);
      } catch (error) {
        return fail("DATA_DIR", `${path} cannot be written: ${error instanceof Error ? error.message : String(error)}`);
      }
    },
  };
}
