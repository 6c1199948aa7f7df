import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

const entry = new URL("../../../../cluster/runtime/workers/thread.js", import.meta.url).href;

describe("a worker thread", () => {
  it("lowers its priority relative to a process that runs under nice", () => {
    const script = `import { getPriority } from "node:os";
      const before = getPriority();
      await import(${JSON.stringify(entry)});
      console.log(JSON.stringify([before, getPriority()]));`;
    const output = execFileSync("nice", ["-n", "1", process.execPath, "--input-type=module", "-e", script]);
    const [before, after] = JSON.parse(String(output)) as [number, number];
    assert.equal(after, process.platform === "linux" ? Math.min(19, before + 5) : before);
  });
});
