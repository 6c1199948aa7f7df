import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const program = fileURLToPath(new URL("memory-scenarios.js", import.meta.url));
/** Otherwise V8 may decide to allocate the arrays in the old generation, and the young one has no reason to grow. */
const noPretenuring = "--no-allocation-site-pretenuring";
const run = (scenario: string): unknown =>
  JSON.parse(execFileSync(process.execPath, [noPretenuring, program, scenario], { encoding: "utf8" }));

describe("the memory of a process", function () {
  this.timeout(60_000);

  it("shrinks when buffers between live ones are freed (glibc)", function () {
    const { header } = process.report.getReport() as { header: object };
    if (!("glibcVersionRuntime" in header)) return this.skip();
    const returnedShare = Number(run("trim"));
    assert.ok(returnedShare > 0.6, `only ${returnedShare} was returned`);
  });

  describe("on Node 20", () => {
    before(function () {
      if (!process.versions.v8.startsWith("11.")) this.skip();
    });

    it("keeps a small young generation at light load after a worker thread has started", () => {
      assert.deepEqual(run("worker"), { grew: false });
    });

    it("grows in a burst, shrinks afterwards and grows again", () => {
      assert.deepEqual(run("bursts"), [true, true, true]);
    });
  });
});
