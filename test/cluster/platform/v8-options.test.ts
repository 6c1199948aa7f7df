import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { shouldTrim, v8OptionsFor } from "../../../cluster/platform/v8-options.js";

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
    assert.ok(!optimizesEarly(0.1, 0.1, 0.1, 0, 0, 0, 0, 0.1));
  });

  const steady = (periods: number, cores: number): number[] => new Array<number>(periods).fill(cores);
  const settingOf = (name: string, cores: number[], quotaCores = 2): number =>
    Number(
      v8OptionsFor({ v8Version: "11.3", memoryMiB: 512, cores, quotaCores })
        .find((option) => option.startsWith(`--${name}=`))
        ?.split("=")[1],
    );

  it("raise the threshold for optimization in a few steps while a load lasts", () => {
    const thresholds = Array.from({ length: 150 }, (_, at) =>
      settingOf("ticks-before-optimization", steady(at + 1, 0.5)),
    );
    assert.deepEqual([...new Set(thresholds)], [3, 6, 12, 24, 48]);
  });

  it("optimize early again when the load rises sharply, but not when it resumes after a pause", () => {
    assert.ok(optimizesEarly(...steady(100, 0.1), 0.5));
    assert.ok(optimizesEarly(...steady(100, 0.025), 0.04, 0.04, 0.04));
    assert.ok(!optimizesEarly(...steady(100, 0.5), ...steady(20, 0), 0.5));
  });

  it("inline less only within a quota of less than a core", () => {
    const inlined = (quota: number): number => settingOf("max-inlined-bytecode-size-cumulative", [0.1], quota);
    assert.deepEqual([0.1, 1, Number.POSITIVE_INFINITY].map(inlined), [120, 920, 920]);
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

  const calm = { v8Version: "11.3", memoryMiB: 4096, cores: steady(15, 0.1), quotaCores: 2, youngMiB: 32 };

  it("shrink only a large heap, after the load has passed, and not within a small CPU quota", () => {
    assert.ok(v8OptionsFor(calm).includes("--optimize-for-size"));
    for (const change of [
      { youngMiB: 8 },
      { cores: [...steady(15, 0.1), 0.5] },
      { cores: [...steady(15, 0.5), 0.1] },
      { quotaCores: 0.5 },
    ])
      assert.ok(v8OptionsFor({ ...calm, ...change }).includes("--no-optimize-for-size"), JSON.stringify(change));
  });

  it("return free memory at intervals, but not in a busy process or one that has long been idle", () => {
    assert.ok(shouldTrim(calm, 15));
    assert.ok(shouldTrim({ ...calm, cores: [1, ...steady(15, 0)] }, 15));
    assert.ok(!shouldTrim(calm, 1));
    assert.ok(!shouldTrim({ ...calm, cores: steady(15, 0.5) }, 15));
    assert.ok(!shouldTrim({ ...calm, cores: steady(15, 0.01) }, 15));
  });

  it("leave the compiler of other versions and the heap of a small machine alone", () => {
    assert.deepEqual(v8OptionsFor({ v8Version: "12.4", memoryMiB: 512, cores: [1], quotaCores: 1 }), []);
  });
});
