// Runs `to-production.ts` in network namespaces.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { createTopology, removeTopology, topologyFor } from "../../../tools/lab/hosts/networks.js";
import { Bench } from "../../cluster/nats-server/support.js";

describe("from the defaults to three machines", () => {
  const bench = new Bench();
  const mark = String(process.pid % 100_000);
  const topology = topologyFor(["west", "north"], mark);
  after(() => Promise.all([removeTopology(topology), bench.close()]));

  it("keeps rows and logins through growth, the loss of the first machine, and a restore from S3", async function () {
    this.timeout(600_000);
    if (process.getuid?.() !== 0 || spawnSync("weed", ["version"]).error !== undefined) {
      console.warn("\nSkipping the growth to three machines: it needs root, and weed (SeaweedFS) on the PATH");
      this.skip();
    }
    await createTopology(topology);
    const program = fileURLToPath(new URL("./to-production.js", import.meta.url));
    const words = ["netns", "exec", topology.hub, process.execPath, program, mark, await bench.folder()];
    const [code] = await once(spawn("ip", words, { stdio: "inherit" }), "exit");
    assert.equal(code, 0);
  });
});
