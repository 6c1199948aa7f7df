import assert from "node:assert/strict";
import {
  type Circumstances,
  type Directory,
  emptyDirectory,
  findUser,
  hashOf,
  importedKeys,
  mergeKeys,
  mergeUsers,
  type SavedUser,
  savedOf,
  seatRestMs,
  withPassword,
  withRemovals,
  withUser,
} from "../../../cluster/logins/directory.js";
import { adoptUsers } from "../../../cluster/logins/users-file.js";
import { maxUsers, seatLimits, seatNumbers } from "../../../cluster/nats-server/accounts.js";
import { tenantKeysOf } from "../../../cluster/nats-server/tenant-keys.js";
import { savedLogins } from "../../../src/api/protocol/user-operations.js";
import { maxCredentialLifetimeMs } from "../../../src/control/ledger/revocations.js";
import { must, refused } from "../../results.js";

const given: Circumstances = { nowMs: 1000, configured: ["fixed"], emptySeats: new Set() };
const ownKey = tenantKeysOf("own").publicKey;

function userOf(user: string, more: Partial<SavedUser> = {}): SavedUser {
  const grant = { role: "reader" as const, tables: ["*"], reads: [], limits: {} };
  return { user, ...grant, hash: hashOf(user), sinceMs: 1, rotatedMs: 1, ...more };
}
const having = (...names: string[]): Directory =>
  names.reduce((directory, name) => must(withUser(directory, userOf(name), given)), emptyDirectory);
const without = (directory: Directory, user: string): Directory =>
  withRemovals(directory, [{ user, sinceMs: 1, atMs: given.nowMs }], given.nowMs);
const rotated = (directory: Directory, name: string, pass: string): Directory =>
  withPassword(directory, must(findUser(directory, name, [])), hashOf(pass), 0);
const exported = (directory: Directory) => savedLogins.parse(savedOf(directory, ownKey, given.nowMs));
const hashes = ({ users }: Directory) => Object.fromEntries(users.map(({ user, hash }) => [user, hash]));

describe("the directory of logins", () => {
  it("rejects names that are taken, too many users and oversized grants", () => {
    refused(withUser(having("ann"), userOf("ann"), given), "EXISTS", /already exists/);
    refused(withUser(emptyDirectory, userOf("fixed"), given), "EXISTS", /already exists/);
    refused(findUser(emptyDirectory, "fixed", given.configured), "NOT_POSSIBLE", /start options/);
    refused(findUser(emptyDirectory, "client", []), "NOT_FOUND", /built-in password/);
    const full = having(...Array.from({ length: maxUsers }, (_, n) => `u${n}`));
    refused(withUser(full, userOf("more"), given), "NOT_POSSIBLE", /limit of 64 users/);
    must(withUser(without(full, "u0"), userOf("more"), given));
    const tables = (prefix: string) => Array.from({ length: 256 }, (_, n) => `${prefix}${n}`.padEnd(64, "x"));
    must(withUser(emptyDirectory, userOf("wide", { role: "writer", tables: tables("t") }), given));
    const widest = userOf("widest", { role: "follower", tables: tables("t"), reads: tables("r") });
    refused(withUser(emptyDirectory, widest, given), "TOO_LARGE", /fewer tables/);
  });

  it("reuses a seat only after it has rested and every server has reported it empty", () => {
    const used = { ...emptyDirectory, vacatedMs: Object.fromEntries(seatNumbers.map((seat) => [seat, 0])) };
    const add = (nowMs: number, ...empty: number[]) =>
      withUser(used, userOf("ann"), { ...given, nowMs, emptySeats: new Set(empty) });
    refused(add(seatRestMs - 1, 3), "NOT_POSSIBLE", /reused only after/);
    refused(add(seatRestMs), "NOT_POSSIBLE", /all NATS servers/);
    assert.equal(must(add(seatRestMs, 3)).users[0]?.seat, 3);
    assert.deepEqual(without(having("ann", "bob"), "bob").vacatedMs, { 1: given.nowMs });
  });

  it("gives a user with high limits a seat that allows them", () => {
    const { users } = must(withUser(having("ann"), userOf("big", { limits: { maxConnections: 1000 } }), given));
    assert.deepEqual(
      users.map(({ seat }) => seatLimits(seat).maxConnections),
      [256, 10_000],
    );
  });

  it("ends in the latest state, in whichever order exports are merged", () => {
    const older = having("ann", "bob", "cat");
    const newer = rotated(without(older, "bob"), "cat", "second");
    for (const order of [
      [older, newer],
      [newer, older],
      [newer, older, newer, older],
    ]) {
      const merged = order.reduce((into, one) => mergeUsers(into, exported(one), given).directory, emptyDirectory);
      assert.deepEqual(hashes(merged), { ann: hashOf("ann"), cat: hashOf("second") });
      assert.deepEqual(mergeUsers(merged, exported(newer), given), { directory: merged, skipped: [] });
    }
  });

  it("skips, with the reason, a user that was removed, rotated or added anew", () => {
    const before = having("ann", "bob", "cat");
    const other = must(
      withUser(rotated(without(having("ann", "bob"), "ann"), "bob", "new"), userOf("cat", { sinceMs: 2 }), given),
    );
    const { directory, skipped } = mergeUsers(other, exported(before), given);
    assert.deepEqual(directory, other);
    assert.match(
      skipped.map(({ user, why }) => `${user}: ${why}`).join(),
      /ann: .*removed,bob: .*newer.*cat: .*exists/,
    );
  });

  it("trusts another cluster's tenant key until its credentials expire or the own key changes", () => {
    const [lost, own] = [tenantKeysOf("lost"), tenantKeysOf("own")];
    const merged = must(mergeKeys(emptyDirectory, savedOf(emptyDirectory, lost.publicKey, 0).tenantKeys, ownKey, 0));
    assert.deepEqual(must(mergeKeys(merged, [{ key: lost.publicKey }], ownKey, 5)), merged);
    const accepts = (user: string, key: string, nowMs: number): boolean =>
      own.accepts(
        user,
        lost.signedPassword("t"),
        importedKeys(merged, key, nowMs).map((one) => one.key),
      );
    assert.equal(accepts("t", ownKey, maxCredentialLifetimeMs), true);
    assert.deepEqual(
      [accepts("u", ownKey, 0), accepts("t", "another", 0), accepts("t", ownKey, 2 * maxCredentialLifetimeMs)],
      [false, false, false],
    );
    const passwords = [own.hashedPassword("t"), own.signedPassword("t"), lost.hashedPassword("t"), "", "AAAA"];
    assert.deepEqual(
      passwords.map((pass) => own.accepts("t", pass, [lost.publicKey])),
      [true, true, false, false, false],
    );
  });

  it("follows users.json while an older release may have changed it, and afterwards only adds from it", () => {
    const lineOf = (user: string, pass: string) => {
      const { hash: _hash, rotatedMs: _rotatedMs, ...line } = userOf(user);
      return { ...line, pass, seat: 0 };
    };
    const file = [lineOf("ann", "changed"), lineOf("cat", "cat"), lineOf("dan", "dan")];
    const stored = without(having("ann", "bob", "dan"), "dan");
    const followed = must(adoptUsers(stored, file, true, given));
    assert.deepEqual(hashes(followed), { ann: hashOf("changed"), cat: hashOf("cat"), dan: hashOf("dan") });
    assert.deepEqual(must(adoptUsers(followed, file, true, given)), followed);
    assert.deepEqual(hashes(must(adoptUsers(stored, file, false, given))), hashes(having("ann", "bob", "cat")));
    refused(adoptUsers(stored, [lineOf("fixed", "any")], false, given), "CONFIG", /fixed .* cannot be kept/);
  });
});
