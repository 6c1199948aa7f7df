import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { v8OptionsFor } from "../../../cluster/platform/v8-options.js";

describe("V8 options", () => {
  it("are all known to this Node.js", () => {
    const options = v8OptionsFor({ v8Version: process.versions.v8, memoryMiB: 4096, cores: 1, loopUtilization: 1 });
    const { status, stderr } = spawnSync(process.execPath, [...options, "-e", "0"], { encoding: "utf8" });
    assert.deepEqual({ status, stderr }, { status: 0, stderr: "" });
  });

  it("optimize early only in a busy process", () => {
    const ticksAt = (cores: number): number =>
      Number(
        /--ticks-before-optimization=(\d+)/.exec(
          v8OptionsFor({ v8Version: "11.3", memoryMiB: 512, cores, loopUtilization: cores }).join(" "),
        )?.[1],
      );
    assert.ok(ticksAt(0.5) < ticksAt(0.02));
  });

  it("let the heap grow only under heavy load, even within a small CPU quota", () => {
    const grows = (cores: number, loopUtilization: number): boolean =>
      v8OptionsFor({ v8Version: "11.3", memoryMiB: 4096, cores, loopUtilization }).includes(
        "--heap-growing-percent=300",
      );
    assert.deepEqual([grows(0.1, 0.1), grows(0.1, 0.95), grows(1, 0.01)], [false, true, true]);
  });

  it("leave the compiler of other versions and the heap of a small machine alone", () => {
    assert.deepEqual(v8OptionsFor({ v8Version: "12.4", memoryMiB: 512, cores: 1, loopUtilization: 1 }), []);
  });
});
