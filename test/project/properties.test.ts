import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";

describe("the seeded properties", () => {
  it("are all awaited, because a failure could otherwise go unnoticed", () => {
    const calls = globSync("test/**/*.ts").flatMap((file) =>
      [...readFileSync(file, "utf8").matchAll(/(await )?fc\.(assert|check)\(/g)].map(([, awaited]) => ({
        file,
        awaited,
      })),
    );
    assert.ok(calls.length > 100);
    assert.deepEqual(
      calls.filter(({ awaited }) => awaited === undefined),
      [],
    );
  });
});
