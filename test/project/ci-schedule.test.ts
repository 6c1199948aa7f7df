import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { pageText, root } from "./docs/pages.js";

describe(".ci/schedule", () => {
  it("marks existing long tests, each once", () => {
    const lines = pageText(".ci/schedule").match(/^[^#\n].*/gm) ?? [];
    const names = lines.map((line) => /^(?:first|alone) (\S+)$/.exec(line)?.[1] ?? assert.fail(line));
    assert.ok(names.length > 0);
    assert.equal(new Set(names).size, names.length);
    assert.deepEqual(
      names.filter((name) => !existsSync(join(root, "test", `${name}.long.test.ts`))),
      [],
    );
  });
});
