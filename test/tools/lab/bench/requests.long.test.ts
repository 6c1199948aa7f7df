import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const script = fileURLToPath(new URL("../../../../tools/lab/bench/requests.js", import.meta.url));

describe("npm run bench -- requests", function () {
  this.timeout(300_000);

  it("finds the document of a get in the bytes of each stage that it passes", async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [script, "--seconds", "1"]);
    const rows = stdout.split("\n").map((line) => line.split(/ *│ */).slice(1, -1));
    const passed = rows.filter(([request, , stage]) => request === "get alone" && stage !== "nodes' other threads");
    assert.equal(passed.length, 5);
    for (const [, system, stage, , , , bytes = "", allocated] of passed) {
      assert.ok(Number(bytes.replaceAll(",", "")) >= 1000, `${system}, ${stage}: ${bytes} bytes`);
      assert.equal(allocated === "-", stage === "NATS servers");
    }
  });
});
