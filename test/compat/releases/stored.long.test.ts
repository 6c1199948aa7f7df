// Opens the data folders and backups that earlier releases wrote (see record.ts), and runs their applications.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, type EmbeddedOptions, startCluster } from "../../../cluster/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import { hangMs } from "../../hang.js";
import { allPrograms, fixturePath, releases, root, run, runCommand, runStep } from "./releases.js";

async function withCluster(options: EmbeddedOptions, use: (db: Client, url: string) => Promise<void>): Promise<void> {
  const cluster = await startCluster(options);
  try {
    await use(await cluster.connect(), cluster.url);
  } finally {
    await cluster.stop();
  }
}

for (const [release, programs] of Object.entries(releases))
  describe(`data of release ${release}`, () => {
    let folder: string;
    before(async () => {
      folder = await mkdtemp(join(tmpdir(), "foreshard-compat-"));
      await run("tar", ["-xzf", fixturePath(release, "stored.tar.gz"), "--no-same-owner"], { cwd: folder });
    });
    after(() => rm(folder, { recursive: true, force: true }));

    it("opens from its data folder, and is complete after another restart", async () => {
      const options = { nodes: 2, dataDir: join(folder, "data") };
      await withCluster(options, (db) => runStep(programs, "verifySettings", db));
      await withCluster(options, async (db) => {
        await runStep(programs, "verifySettings", db);
        await runStep(programs, "verify", db);
      });
    });

    it("is restored from a full and an incremental backup", () =>
      withCluster({ nodes: 2 }, async (db, url) => {
        await runCommand(root, url, ["restore", "--from", "incremental"], folder);
        await runStep(programs, "verify", db);
      }));
  });

describe("a data folder of release 0.3 that is started with a hold", () => {
  let folder: string;
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-compat-"));
    await run("tar", ["-xzf", fixturePath("0.3", "stored.tar.gz"), "--no-same-owner"], { cwd: folder });
  });
  after(() => rm(folder, { recursive: true, force: true }));

  it("keeps its format and serves nothing until the hold is released", async () => {
    const dataDir = join(folder, "data");
    const format = async () => JSON.parse(await readFile(join(dataDir, "foreshard.json"), "utf8")).format;
    const before = await format();
    await withCluster({ nodes: 2, dataDir, holdVersion: true }, async (db, url) => {
      assert.match(await runCommand(root, url, ["upgrade", "status"], folder), /version 3: held.*serves no queries/s);
      await assert.rejects(db.admin.addUser({ user: "early", role: "reader" }), { code: "NOT_POSSIBLE" });
      assert.equal(await format(), before);
      await runCommand(root, url, ["upgrade", "release"], folder);
      assert.ok(await until(async () => (await db.admin.clusterVersion()).version === protocolVersion, hangMs));
      await runStep(releases["0.3"] ?? assert.fail(), "verify", db);
    });
  });
});

describe("applications written for earlier releases", () => {
  it("run on a new cluster", () =>
    withCluster({}, async (db) => {
      for (const step of ["write", "modify", "writeSettings", "verifySettings", "verify"] as const)
        await runStep(allPrograms, step, db);
    }));
});
