// Runs the example client in Python. It needs the package nats-py, so only `.ci/python` includes this file.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { startCluster } from "../../cluster/index.js";

const examples = fileURLToPath(new URL("../../../docs/examples/", import.meta.url));

describe("worked example in Python", () => {
  it("prints the documented output", async () => {
    const page = await readFile(`${examples}python.md`, "utf8");
    const cluster = await startCluster();
    try {
      const env = { ...process.env, FORESHARD_URL: cluster.url };
      const { stdout } = await promisify(execFile)("python3", [`${examples}client.py`], { env });
      assert.equal(stdout, /^```text\n([\s\S]*?)^```$/m.exec(page)?.[1]);
    } finally {
      await cluster.stop();
    }
  });
});
