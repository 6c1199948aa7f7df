import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { pageText, root } from "./docs/pages.js";

const lists = { ".ci/schedule": /^(?:first|alone) (\S+)$/, ".ci/extended": /^(\S+)$/ };

describe("the lists of CI", () => {
  for (const [file, format] of Object.entries(lists))
    it(`${file} names existing long tests, each once`, () => {
      const lines = pageText(file).match(/^[^#\n].*/gm) ?? [];
      const names = lines.map((line) => format.exec(line)?.[1] ?? assert.fail(line));
      assert.ok(names.length > 0);
      assert.equal(new Set(names).size, names.length);
      assert.deepEqual(
        names.filter((name) => !existsSync(join(root, "test", `${name}.long.test.ts`))),
        [],
      );
    });
});
