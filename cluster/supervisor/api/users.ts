// The supervisor's operations on users and exported logins.
// A password is disclosed only once, in the reply to the request that generated it.

import type { userOperations } from "../../../src/api/protocol/user-operations.js";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import {
  type Directory,
  findUser,
  hashOf,
  mergeKeys,
  mergeUsers,
  type Skipped,
  savedOf,
  type User,
  withPassword,
  withRemovals,
  withUser,
} from "../../logins/directory.js";
import { type Change, type Logins, notUpgraded } from "../../logins/logins.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { generatePassword } from "../../nats-server/credentials.js";
import type { SupervisorHandlers } from "./service.js";

export type UserAdmin = Pick<SupervisorHandlers, keyof typeof userOperations>;

/** Lets the reply reach a caller whose own connection is about to be closed. */
const ownReplyMs = 1000;
const external = async () =>
  fail("NOT_POSSIBLE", "this cluster uses your own NATS servers; manage users in their configuration");
const unmanaged: UserAdmin = {
  users: async () => ok({ users: [] }),
  addUser: external,
  removeUser: external,
  rotateUser: external,
  exportLogins: external,
  importLogins: external,
};

export function createUserAdmin(logins: Logins | undefined, access: EngineAccess): UserAdmin {
  return logins === undefined ? unmanaged : managed(logins, access);
}

function managed(logins: Logins, access: EngineAccess): UserAdmin {
  const ownKey = logins.tenantKeys.publicKey;
  const loginOf = (user: string, pass: string) =>
    ok({ user, pass, inboxPrefix: `_INBOX_${user}`, servers: access.client.servers });

  async function disconnect(users: readonly User[], by: unknown): Promise<void> {
    const sweep = () => logins.sweep(users.map(({ seat }) => seat));
    if (users.some(({ user }) => user === by)) setTimeout(sweep, ownReplyMs).unref();
    else await sweep();
  }

  /** Changes an existing user, and closes its connections. */
  async function changeUser(
    name: string,
    by: unknown,
    change: Omit<Change, "step">,
    step: (directory: Directory, user: User, nowMs: number) => Directory,
  ): Promise<Result<unknown>> {
    let changed: User[] = [];
    const stored = await logins.change({
      ...change,
      step(directory, { configured, nowMs }) {
        const user = findUser(directory, name, configured);
        changed = user.ok ? [user.value] : [];
        return user.ok ? ok(step(directory, user.value, nowMs)) : user;
      },
    });
    if (stored.ok) await disconnect(changed, by);
    return stored;
  }

  return {
    async users() {
      const read = await logins.store.read();
      if (!read.ok) return read;
      return ok({
        users: read.value.users.map(({ hash: _hash, seat: _seat, rotatedMs: _rotatedMs, ...info }) => info),
      });
    },
    async addUser({ pass: newPass = generatePassword(), ...request }, timeoutMs) {
      const step: Change["step"] = (directory, given) =>
        withUser(directory, { ...request, hash: hashOf(newPass), sinceMs: given.nowMs, rotatedMs: given.nowMs }, given);
      const stored = await logins.change({ step, timeoutMs, needsSeats: true });
      return stored.ok ? loginOf(request.user, newPass) : stored;
    },
    async removeUser({ user }, timeoutMs, by) {
      const stored = await changeUser(user, by, { timeoutMs }, (directory, { sinceMs }, atMs) =>
        withRemovals(directory, [{ user, sinceMs, atMs }], atMs),
      );
      return stored.ok ? ok({ removed: true }) : stored;
    },
    async rotateUser({ user, pass: newPass = generatePassword() }, timeoutMs, by) {
      const stored = await changeUser(user, by, { timeoutMs }, (directory, known, nowMs) =>
        withPassword(directory, known, hashOf(newPass), nowMs),
      );
      return stored.ok ? loginOf(user, newPass) : stored;
    },
    async exportLogins({ unless }) {
      const read = logins.isUpgraded ? await logins.store.read() : notUpgraded;
      if (!read.ok) return read;
      const saved = savedOf(read.value, ownKey, Date.now());
      const revision = hashOf(JSON.stringify(saved));
      return ok(revision === unless ? { revision } : { revision, ...saved });
    },
    async importLogins(saved, timeoutMs, by) {
      let skipped: readonly Skipped[] = [];
      let replaced: readonly User[] = [];
      const step: Change["step"] = (directory, given) => {
        const merged = mergeUsers(directory, saved, given);
        skipped = merged.skipped;
        replaced = directory.users.filter((user) => !merged.directory.users.includes(user));
        return mergeKeys(merged.directory, saved.tenantKeys, ownKey, given.nowMs);
      };
      const stored = await logins.change({ step, timeoutMs, needsSeats: true });
      if (!stored.ok) return stored;
      await disconnect(replaced, by);
      const users = saved.users.map(({ user }) => user).filter((name) => !skipped.some(({ user }) => user === name));
      return ok({ users, skipped });
    },
  };
}
