#!/usr/bin/env node
// Benchmarks the forecaster against its budget: 10,000 series, updated every minute and refitted hourly, on at most
// half a core and with no event loop turn over 20 ms. Only the network and the clock are simulated.

import { createCompute } from "../../../cluster/runtime/workers/pool.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { horizonsOf } from "../../../src/prediction/forecast/horizons.js";
import { createSeries, packSeries, preload } from "../../../src/prediction/forecast/series.js";
import { addTo, createCounter } from "../../../src/prediction/load/counter.js";
import { loadKinds } from "../../../src/prediction/load/kinds.js";
import { median, printProgress, printResults } from "../live/figures.js";
import { ForecasterWorld, sampleMs } from "./forecaster-world.js";
import { type BenchOptions, runBench } from "./options.js";

const series = 10_000;
const warmMinutes = 6;
const measuredMinutes = 6;
const refitBatches = 12;
const batchSize = 8;

async function forecaster({ isJson, seed }: BenchOptions): Promise<boolean> {
  const world = await ForecasterWorld.open(series);
  const before = process.memoryUsage();
  for (let minute = 0; minute < warmMinutes; minute++) await world.minute();
  const after = process.memoryUsage();
  printProgress(`${series} series created`);
  const busy: number[] = [];
  const longest: number[] = [];
  for (let minute = 0; minute < measuredMinutes; minute++) {
    world.busyMs = 0;
    world.longestMs = 0;
    await world.minute();
    busy.push(world.busyMs);
    longest.push(world.longestMs);
    printProgress(
      `minute ${minute + 1}: event loop busy for ${world.busyMs.toFixed(0)} ms, longest turn ${world.longestMs.toFixed(1)} ms`,
    );
  }
  await world.close();
  const refits = await measureRefits(seed);
  const counting = measureCounting();
  const updateShare = (median(busy) ?? 0) / 60_000;
  const refitMs = refits.reduce((sum, { ms }) => sum + ms, 0);
  const refitShare = (series * refitMs) / 3_600_000;
  const bytes = (after.rss - before.rss) / series;
  const slowest = Math.max(...longest);
  printResults(
    isJson,
    ["what", "measured", "wanted"],
    [
      ["series, each over two horizons", series, "10,000"],
      ["event loop time per minute of samples and forecasts", `${(median(busy) ?? 0).toFixed(0)} ms`, ""],
      ["longest turn of the event loop", `${slowest.toFixed(1)} ms`, "at most 20 ms"],
      ...refits.map(({ name, ms, slots }) => [
        `refit over ${slots} slots (${name}), in a worker`,
        `${ms.toFixed(1)} ms`,
        "at most 50 ms",
      ]),
      ["counting one operation on a node, including the counter lookup", `${counting.toFixed(0)} ns`, ""],
      ["updates, share of a core", updateShare.toFixed(3), ""],
      ["refits once an hour, share of a core", refitShare.toFixed(3), ""],
      ["total, share of a core", (updateShare + refitShare).toFixed(3), "at most 0.5"],
      ["memory per series and horizon", `${(bytes / 2 / 1024).toFixed(0)} KiB`, "under 100 KB"],
    ],
    {
      series,
      countingNs: counting,
      busyMs: busy,
      longestMs: longest,
      refits,
      updateShare,
      refitShare,
      bytesPerSeries: bytes,
    },
  );
  return true;
}

/** CPU nanoseconds that sampling adds to each operation on a node. */
function measureCounting(): number {
  const counter = createCounter();
  const ops = 4_000_000;
  const before = process.cpuUsage();
  for (let op = 0; op < ops; op++) addTo(counter.cell((op & 63) * 16, 1, "shop"), op % loadKinds.length, 100, 0.5);
  const { user, system } = process.cpuUsage(before);
  return ((user + system) * 1000) / ops;
}

/** Times batched refits of full-history series in the real worker pool. */
async function measureRefits(seed: number): Promise<{ name: string; slots: number; ms: number }[]> {
  const compute = createCompute();
  const random = seededRandom(seed);
  const results: { name: string; slots: number; ms: number }[] = [];
  for (const { name, slotMs, steps, historySlots } of horizonsOf(sampleMs)) {
    const shape = { intervalMs: slotMs, horizonSteps: steps, historySlots };
    const day = 86_400_000 / slotMs;
    const state = createSeries(shape);
    const values = Float32Array.from(
      { length: historySlots },
      (_, slot) => 50 + 30 * Math.sin((2 * Math.PI * slot) / day) + 10 * random.next(),
    );
    preload(state, 1_000_000, values);
    const whole = packSeries(state);
    const times: number[] = [];
    for (let batch = 0; batch < refitBatches; batch++) {
      const packed = Array.from({ length: batchSize }, () => ({
        ...whole,
        buffers: whole.buffers.map((buffer) => buffer.slice(0)),
      }));
      const begunMs = performance.now();
      await new Promise<void>((resolve, reject) => {
        compute.run("refitSeries", { series: packed }, (outcome) =>
          outcome.ok ? resolve() : reject(new Error(outcome.fault.message)),
        );
      });
      // The first batch starts the thread.
      if (batch > 0) times.push((performance.now() - begunMs) / batchSize);
    }
    results.push({ name, slots: historySlots, ms: median(times) ?? Number.NaN });
  }
  await compute.close();
  return results;
}

await runBench(
  {
    name: "bench forecaster",
    description: "Measures the CPU and memory that one forecaster needs for 10,000 series.",
    tries: 1,
  },
  forecaster,
);
