import assert from "node:assert/strict";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { findBinary } from "../../../../cluster/nats-server/binary.js";
import { createCleanup } from "../../../../tools/lab/live/cleanup.js";
import { temporaryFolder } from "../../../../tools/lab/live/trial-cluster.js";
import { foreshardPeer } from "../../../../tools/lab/load/peers/foreshard.js";
import { scriptOf } from "../../../../tools/lab/upgrade/release.js";
import { unwrap } from "../../../cluster/nats-server/support.js";

describe("benchmark of another build", () => {
  const cleanup = createCleanup();
  after(() => cleanup.all());

  it("starts it with the same nats-server as the current build", async () => {
    const build = await temporaryFolder(cleanup);
    const script = scriptOf(build, "start");
    const argsFile = join(build, "args.json");
    await mkdir(dirname(script), { recursive: true });
    await writeFile(script, `require("fs").writeFileSync(${JSON.stringify(argsFile)}, JSON.stringify(process.argv));`);
    const peer = foreshardPeer("other", { build, nodes: 1, durability: "always", fragments: 1, rows: 1 });
    await assert.rejects(peer.start(cleanup));
    const args: string[] = JSON.parse(await readFile(argsFile, "utf8"));
    assert.equal(args[args.indexOf("--nats-server") + 1], unwrap(await findBinary(undefined)).path);
  });
});
