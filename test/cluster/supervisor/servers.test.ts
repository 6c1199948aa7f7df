import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { silentLog } from "../../../cluster/platform/log.js";
import { openDataDir, raiseFormat } from "../../../cluster/supervisor/data-dir.js";
import { decodeOptions } from "../../../cluster/supervisor/options.js";
import { openServers } from "../../../cluster/supervisor/servers.js";
import { Bench, unwrap } from "../nats-server/support.js";

describe("the imports of a managed server", () => {
  const bench = new Bench();
  after(() => bench.close());

  async function usesStreams(dataDir: string, { holdVersion = false, raises = false } = {}): Promise<boolean> {
    const options = unwrap(decodeOptions({ dataDir, port: 0, holdVersion }));
    const folder = unwrap(await openDataDir(options));
    await unwrap(await openServers(options, folder, silentLog, {}, () => undefined)).stop();
    if (raises) unwrap(await raiseFormat(folder));
    await folder.release();
    const { accounts } = JSON.parse(await readFile(join(dataDir, "nats", "0", "nats-server.conf"), "utf8"));
    return accounts.CORE.imports.some(({ stream }: { stream: { account: string } }) => stream.account === "EDGE");
  }

  it("are streams in a new cluster", async () => {
    assert.equal(await usesStreams(await bench.folder()), true);
  });

  it("stay usable for hosts of 0.2 until the cluster version is raised", async () => {
    const dataDir = await bench.folder();
    assert.equal(await usesStreams(dataDir, { holdVersion: true }), false);
    assert.equal(await usesStreams(dataDir, { raises: true }), false);
    assert.equal(await usesStreams(dataDir), true);
  });
});
