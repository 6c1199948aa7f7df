import assert from "node:assert/strict";
import { spaceIn } from "../../../cluster/platform/file-system-space.js";

describe("the space of a file system", () => {
  const counts = { blocks: 100, bfree: 30, bavail: 20 };
  const expected = { freeBytes: 20 * 4096, totalBytes: 90 * 4096 };

  it("is counted in fragments, not in the transfer size of a bind mount", () => {
    assert.deepEqual(spaceIn({ ...counts, bsize: 2 ** 20, frsize: 4096 }), expected);
  });

  it("is counted in blocks if the file system reports no fragment size", () => {
    assert.deepEqual(spaceIn({ ...counts, bsize: 4096, frsize: 0 }), expected);
  });
});
