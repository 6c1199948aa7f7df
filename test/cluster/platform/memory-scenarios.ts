// Runs the named scenario and prints its result. V8 options and memory use are per process, so each needs its own.

import { once } from "node:events";
import { MessageChannel, Worker } from "node:worker_threads";
import { trimMalloc } from "../../../cluster/platform/malloc-trim.js";
import { applyV8Options, v8OptionsFor, youngGenerationMiB } from "../../../cluster/platform/v8-options.js";

let applied: readonly string[] = [];
const retained: number[][] = [];

function review(cores: number, youngMiB?: number): void {
  const machine = { v8Version: process.versions.v8, memoryMiB: 4096, quotaCores: 2 };
  const options = v8OptionsFor({ ...machine, cores: new Array(15).fill(cores), youngMiB });
  applyV8Options(options, applied);
  applied = options;
}

/** Allocates objects that survive several minor collections, until the young generation has the wanted size. */
function reaches(isWanted: (youngMiB: number) => boolean, maxSteps: number): boolean {
  for (let step = 0; step < maxSteps; step++) {
    for (let at = 0; at < 100; at++) retained[(step % 50) * 100 + at] = new Array(1000).fill(at);
    if (isWanted(youngGenerationMiB())) return true;
  }
  return false;
}

const scenarios: Readonly<Record<string, () => unknown>> = {
  trim() {
    const before = process.memoryUsage.rss();
    const buffers = Array.from({ length: 1500 }, () => new Uint8Array(65_536).fill(1).buffer);
    const peak = process.memoryUsage.rss();
    // A transfer to a closed port frees buffers without a garbage collection.
    const { port1 } = new MessageChannel();
    port1.close();
    port1.postMessage(
      null,
      buffers.filter((_, at) => at % 10 < 9),
    );
    trimMalloc();
    return (peak - process.memoryUsage.rss()) / (peak - before);
  },
  async worker() {
    review(0.1);
    await once(new Worker("", { eval: true }), "exit");
    review(0.1);
    return { grew: reaches((size) => size > 8, 100) };
  },
  bursts: () =>
    [1, 0.1, 1].map((cores) => {
      review(cores, youngGenerationMiB());
      return reaches((size) => (cores === 1 ? size > 16 : size <= 16), 2000);
    }),
};

process.stdout.write(JSON.stringify(await scenarios[process.argv[2] ?? ""]?.()));
