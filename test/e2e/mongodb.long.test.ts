// A short run of `npm run check -- mongodb`.

import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const check = fileURLToPath(new URL("../../tools/lab/check/mongodb.js", import.meta.url));
const hasMongo = spawnSync("mongod", ["--version"]).status === 0;

describe("random queries", () => {
  (hasMongo ? it : it.skip)(
    "return the same rows as MongoDB, with and without indexes (needs mongod on the PATH)",
    async () => {
      const { stdout } = await promisify(execFile)(process.execPath, [check, "--queries", "300", "--seed", "2"]);
      assert.match(stdout, /0 of 300/);
    },
  ).timeout(300_000);
});
