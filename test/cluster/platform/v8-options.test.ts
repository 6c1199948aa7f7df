import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { v8OptionsFor } from "../../../cluster/platform/v8-options.js";

describe("V8 options", () => {
  it("are all known to this Node.js", () => {
    const options = v8OptionsFor({ v8Version: process.versions.v8, memoryMiB: 4096, cores: [1], quotaCores: 1 });
    const { status, stderr } = spawnSync(process.execPath, [...options, "-e", "0"], { encoding: "utf8" });
    assert.deepEqual({ status, stderr }, { status: 0, stderr: "" });
  });

  it("can change while functions are being optimized", function () {
    this.timeout(60_000);
    const program = fileURLToPath(new URL("v8-option-changes.js", import.meta.url));
    const { status, stderr } = spawnSync(process.execPath, [program], { encoding: "utf8" });
    assert.deepEqual({ status, stderr }, { status: 0, stderr: "" });
  });

  const optimizesEarly = (...cores: number[]): boolean =>
    v8OptionsFor({ v8Version: "11.3", memoryMiB: 512, cores, quotaCores: 2 }).includes("--ticks-before-optimization=3");

  it("optimize early from the start of a heavy load, and under a lasting light one", () => {
    assert.ok(optimizesEarly(0, 0, 0, 0, 0.5));
    assert.ok(optimizesEarly(0, 0, 0.05, 0.05, 0.05));
    assert.ok(optimizesEarly(0.1, 0, 0.1, 0, 0.1));
  });

  it("stop optimizing early as soon as the process is idle", () => {
    assert.ok(!optimizesEarly(0.5, 0.5, 0.5, 0.5, 0.02));
  });

  it("do not mistake one garbage collection for load", () => {
    assert.ok(!optimizesEarly(0, 0, 0, 0, 0.1));
    assert.ok(!optimizesEarly(0, 0, 0, 0.05, 0.05));
  });

  it("let the heap grow only under heavy load, even within a small CPU quota", () => {
    const grows = (cores: number, quotaCores: number): boolean =>
      v8OptionsFor({ v8Version: "11.3", memoryMiB: 4096, cores: [cores], quotaCores }).includes(
        "--heap-growing-percent=300",
      );
    assert.deepEqual([grows(0.06, 2), grows(0.06, 0.1), grows(0.5, 16)], [false, true, true]);
  });

  it("let the heap of a bursty process grow only under a sustained load", () => {
    const grows = (...cores: number[]): boolean =>
      v8OptionsFor({ v8Version: "11.3", memoryMiB: 4096, cores, quotaCores: 2, isBursty: true }).includes(
        "--semi-space-growth-factor=2",
      );
    assert.deepEqual(
      [grows(0.5), grows(0.5, 0.1, 0.5, 0.5, 0.5), grows(0.5, 0.5, 0.5, 0.5, 0.5)],
      [false, false, true],
    );
  });

  it("leave the compiler of other versions and the heap of a small machine alone", () => {
    assert.deepEqual(v8OptionsFor({ v8Version: "12.4", memoryMiB: 512, cores: [1], quotaCores: 1 }), []);
  });
});
