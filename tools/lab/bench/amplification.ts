#!/usr/bin/env node
// Measures what a write costs a store whose rows are many times its write buffers. A node's buffers are divided among
// its fragments, so one fragment of the default size with its share of them stands for a node of any size.

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { type NodeStore, openStore } from "../../../cluster/store/store.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { indexKey, rowKey, rowValue } from "../../../src/data/fragment/layout.js";
import { emptyReplica, metadataWrite } from "../../../src/data/fragment/replica.js";
import { valueKey } from "../../../src/data/indexes/value-key.js";
import { wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printProgress, printTable } from "../live/figures.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { orderKeyOf, orderOf } from "../load/orders.js";

const options = new Command("bench amplification")
  .description("Measures the bytes and CPU time of a store's writes, including compactions. Needs Linux.")
  .option("--rows <count>", "rows of 1 kB in the fragment; the last third is measured", wholeNumber, 450_000)
  .option("--ratios <numbers...>", "size of the rows, as multiples of the write buffers", ["125", "500"])
  .parse()
  .opts<{ readonly rows: number; readonly ratios: readonly string[] }>();

const [prefix, rowsPerCommit, rowBytes] = [1, 128, 1000];
/** A store flushes its fullest instance, which has twice the average. */
const flushedShare = 2;

const writtenBytes = (): number => Number(/^wchar: (\d+)/m.exec(readFileSync("/proc/self/io", "utf8"))?.[1]);

function writesOf(row: number) {
  const [order, position] = [orderOf(row), Buffer.from(orderKeyOf(row))];
  return [
    { key: rowKey(prefix, position), value: rowValue(1, pack(order)) },
    { key: indexKey(prefix, 1, valueKey(order.customerId) ?? emptyBytes, position), value: emptyBytes },
  ];
}

async function insert(store: NodeStore, from: number, to: number): Promise<void> {
  const durable: Promise<unknown>[] = [];
  for (let first = from; first < to; first += rowsPerCommit) {
    const writes = Array.from({ length: rowsPerCommit }, (_, at) => writesOf(first + at)).flat();
    durable.push(new Promise((done) => store.commit(writes, [], done, true)));
    if (durable.length === 4) await Promise.all(durable.splice(0));
  }
  await Promise.all(durable);
}

async function measure(cleanup: Cleanup, ratio: number): Promise<(string | number)[]> {
  const sizing = { writeBufferBytes: (flushedShare * options.rows * rowBytes) / ratio };
  const opened = await openStore(await temporaryFolder(cleanup), () => "id", { sizing });
  if (!opened.ok) throw new Error(opened.fault.message);
  const store = opened.value;
  cleanup.later(() => store.close(false));
  store.store.declareIndex?.(prefix, 1, 1);
  const replica = emptyReplica(1, prefix, { from: emptyBytes, to: undefined });
  store.commit([metadataWrite({ ...replica, lsn: 1, bytes: options.rows * rowBytes })], []);
  while (store.figures().instances < 2) await sleep(10);
  const measured = Math.round(options.rows / 3);
  await insert(store, 0, options.rows - measured);
  const [bytes, cpu, { writeStallMs }, startMs] = [
    writtenBytes(),
    process.cpuUsage(),
    store.figures().compaction,
    performance.now(),
  ];
  await insert(store, options.rows - measured, options.rows);
  const { user, system } = process.cpuUsage(cpu);
  const stalled = (store.figures().compaction.writeStallMs - writeStallMs) / (performance.now() - startMs);
  return [
    ratio,
    ((writtenBytes() - bytes) / measured / 1024).toFixed(1),
    Math.round((user + system) / measured),
    stalled.toFixed(2),
    (store.figures().fileBytes / options.rows / rowBytes).toFixed(2),
  ];
}

await runTrial(async (cleanup) => {
  const lines: (string | number)[][] = [];
  for (const ratio of options.ratios) {
    printProgress(`rows of ${ratio} times the write buffers`);
    lines.push(await withCleanup(cleanup, (own) => measure(own, Number(ratio))));
  }
  printTable(["rows / buffers", "KiB written per insert", "CPU per insert, µs", "stalled", "files / rows"], lines);
  return true;
});
