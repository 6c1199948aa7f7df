import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { link, lstat, mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FaultError, type UserLogin } from "../../../cluster/client/index.js";
import { withNewPassword } from "../../../scripts/cli/logins.js";
import { openSecretFile } from "../../../scripts/cli/secret-destination.js";
import { type FaultCode, fault } from "../../../src/base/kernel/fault.js";

describe("the file for a password", () => {
  let folder = "";
  const at = (name: string): string => join(folder, name);
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-secret-"));
    await writeFile(at("old"), "the old password", { mode: 0o644 });
  });
  afterEach(() => rm(folder, { recursive: true }));

  async function save(name: string): Promise<void> {
    const destination = await openSecretFile(at(name));
    await destination.write("new").finally(destination.close);
  }

  for (const [kind, create] of Object.entries({ symbolic: symlink, hard: link }))
    it(`is private, and also changes under its other name if it is a ${kind} link`, async () => {
      await create(at("old"), at("link"));
      await save("link");
      assert.deepEqual([await readFile(at("old"), "utf8"), (await stat(at("old"))).mode & 0o777], ["new", 0o600]);
      assert.deepEqual(await readdir(folder), ["link", "old"]);
    });

  it("may be a pipe", async () => {
    execFileSync("mkfifo", [at("pipe")]);
    const [received] = await Promise.all([readFile(at("pipe"), "utf8"), save("pipe")]);
    assert.deepEqual([received, (await lstat(at("pipe"))).isFIFO()], ["new", true]);
  });

  it("is refused in advance if it cannot be written", async () => {
    await mkdir(at("folder"));
    await symlink("loop", at("loop"));
    await symlink("absent/file", at("dangling"));
    for (const name of ["folder", "absent/file", "absent/", "old/file", "loop", "dangling", "x".repeat(300)])
      await assert.rejects(openSecretFile(at(name)), /written \(.+\).* nothing was changed/, name);
  });

  it("is untouched if no password is issued", async () => {
    for (const name of ["old", "other"]) await (await openSecretFile(at(name))).close?.();
    assert.deepEqual([await readdir(folder), await readFile(at("old"), "utf8")], [["old"], "the old password"]);
  });
});

describe("a request for a new password", () => {
  const failing = (code: FaultCode, message: string): Promise<never> =>
    Promise.reject(new FaultError(fault(code, message)));

  it("shows the password if its outcome is unknown, and only then", async () => {
    for (const code of ["UNKNOWN_OUTCOME", "DEADLINE_EXCEEDED", "FORBIDDEN"] as const) {
      let sent = "";
      const error = await withNewPassword("app", ({ pass = "" }) => {
        sent = pass;
        return failing(code, "no reply");
      }).catch(String);
      assert.deepEqual([sent.length, String(error).includes(sent)], [24, code !== "FORBIDDEN"]);
    }
  });

  it("lets a cluster of release 0.4 draw it", async () => {
    const login: UserLogin = { user: "app", pass: "theirs", inboxPrefix: "", servers: [] };
    const request = async ({ pass }: { readonly pass?: string }) =>
      pass === undefined ? login : failing("BAD_REQUEST", 'unknown field "pass"');
    assert.equal(await withNewPassword("app", request), login);
  });
});
