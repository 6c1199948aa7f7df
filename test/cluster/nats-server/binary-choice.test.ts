import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { readdir, readFile, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { type BinarySearch, bundledPath, bundledPlatform, findBinary } from "../../../cluster/nats-server/binary.js";
import { isOutdated } from "../../../cluster/nats-server/server-version.js";
import { Bench, faultOf, unwrap } from "./support.js";

describe("choice of the nats-server binary", () => {
  const bench = new Bench();
  after(() => bench.close());

  async function machineWith(...versions: readonly string[]): Promise<BinarySearch> {
    const scripts = await Promise.all(versions.map((version) => bench.script(`echo 'nats-server: v${version}'`)));
    return { folders: scripts.map((path) => dirname(path)), bundled: bundledPath(), platform: bundledPlatform };
  }

  async function chosen(search: BinarySearch): Promise<string> {
    const { version, isBundled } = unwrap(await findBinary(undefined, search));
    return isBundled ? "bundled" : version;
  }

  it("prefers the newest installed server, wherever it is on the PATH", async () => {
    assert.equal(await chosen(await machineWith("2.9.10", "junk", "2.14.9", "2.14.10-RC.1", "2.14.10")), "2.14.10");
    assert.equal(await chosen(await machineWith("2.14.0")), "2.14.0");
    assert.equal(await chosen(await machineWith("2.12.15")), "2.12.15");
  });

  it("falls back to the bundled server when no installed one is suitable", async function () {
    if (`${process.platform}-${process.arch}` !== bundledPlatform) this.skip();
    assert.equal(await chosen(await machineWith()), "bundled");
    assert.equal(await chosen(await machineWith("2.10.27", "junk", "2.12.5")), "bundled");
  });

  it("ignores the bundled server on other platforms", async () => {
    for (const platform of ["darwin-arm64", "darwin-x64", "linux-arm64"]) {
      assert.equal(await chosen({ ...(await machineWith("2.12.5")), platform }), "2.12.5");
      const { message } = faultOf(await findBinary(undefined, { ...(await machineWith()), platform }));
      assert.match(message, new RegExp(`found for ${platform}: install`));
    }
  });

  it("ends its error with the command that installs a server on this platform", async () => {
    async function commandFor(platform: string, ...versions: string[]): Promise<string | undefined> {
      const { message } = faultOf(await findBinary(undefined, { ...(await machineWith(...versions)), platform }));
      return /run:\n {2}(.*)$/.exec(message)?.[1];
    }
    assert.equal(await commandFor("darwin-arm64"), "brew install nats-server");
    assert.equal(await commandFor("darwin-x64", "2.10.27"), "brew install nats-server");
    assert.match((await commandFor("freebsd-x64")) ?? "", /^go install /);

    // Run the command for Linux, with a download that returns an archive laid out like the official one.
    const [served, target] = [await bench.folder(), await bench.folder()];
    const tools = `
      sudo() { "$@"; }
      curl() {
        name=$(basename "$2" .tar.gz); mkdir "$name"; echo "$name" >"$name/nats-server"; : >"$name/LICENSE"
        tar -cz "$name"
      }`;
    const command = (await commandFor("linux-arm64"))?.replace("/usr/local/bin", target);
    await promisify(execFile)("sh", ["-c", `${tools}\n${command}`], { cwd: served });
    assert.deepEqual(await readdir(target), ["nats-server"]);
    assert.match(await readFile(join(target, "nats-server"), "utf8"), /^nats-server-v2\.15\.\d+-linux-arm64$/m);
  });

  it("never runs a bundled server with another checksum, even through a link", async () => {
    const folder = await bench.folder();
    const bundled = await bench.script(`touch ${folder}/ran; echo 'nats-server: v2.14.0'`);
    await symlink(bundled, join(folder, "nats-server"));
    const search = { folders: [folder], bundled, platform: bundledPlatform };
    for (const named of [undefined, bundled])
      assert.match(faultOf(await findBinary(named, search)).message, /checksum/);
    assert.equal(existsSync(join(folder, "ran")), false);
  });

  it("recognises the outdated releases of each minor version", () => {
    const versions = ["2.12.14", "2.12.15", "2.14.0", "2.14.5-RC.1", "2.14.5", "2.14.10", "2.15.0"];
    assert.deepEqual(versions.filter(isOutdated), ["2.12.14", "2.14.0", "2.14.5-RC.1"]);
  });
});
