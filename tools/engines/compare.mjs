// Compares storage engines on an indexed table that is larger than the cache. Needs Linux, root and a built project.
// The RocksDB bindings are not dependencies, and one of them needs Node 22:
//   npm install --prefix ../engines rocksdb-native @harperfast/rocksdb-js
//   node tools/engines/compare.mjs --packages ../engines [--rows N] [--memory MiB] [engine...]

import { fork } from "node:child_process";
import { once } from "node:events";
import { closeSync, fsyncSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { advise } from "../../dist/cluster/platform/page-cache.js";
import { pack } from "../../dist/src/base/kernel/msgpack.js";
import { indexKey, rowKey, rowValue } from "../../dist/src/data/fragment/layout.js";
import { runTrial, withCleanup } from "../../dist/tools/lab/live/cleanup.js";
import { NodeLimiter } from "../../dist/tools/lab/live/node-limits.js";
import { orderKeyOf, orderOf } from "../../dist/tools/lab/load/orders.js";
import { engines } from "./engines.mjs";

const text = (fallback) => ({ type: "string", default: fallback });
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { packages: text("."), rows: text("400000"), memory: text("256") },
});
const rows = Number(values.rows);
const [table, callers, measuredRows, batchRows] = [1, 64, 20_000, 1000];
const keyAt = (position) => Buffer.from(rowKey(table, Buffer.from(position)));
const keyOf = (row) => keyAt(orderKeyOf(row));
const rowsFrom = (first, count) => Array.from({ length: count }, (_, at) => first + at);

/** Each returns the number of rows that it processed. */
const phases = {
  async fill(db) {
    for (let row = 0; row < rows; row += 10_000) await db.write(rowsFrom(row, 10_000).flatMap(entriesOf));
    return rows;
  },
  scan: (db) => db.count(keyAt("0"), keyAt("8")),
  get: (db) => getAll(db, rowsFrom(0, measuredRows), true),
  async insert(db) {
    for (let row = rows; row < rows + measuredRows; row += batchRows) {
      await getAll(db, rowsFrom(row, batchRows), false);
      await db.write(rowsFrom(row, batchRows).flatMap(entriesOf));
    }
    return measuredRows;
  },
  "cached get": (db) =>
    getAll(
      db,
      rowsFrom(0, 5 * measuredRows).map((row) => row % 200),
      true,
    ),
};

function entriesOf(row) {
  const order = orderOf(row);
  const entry = indexKey(table, 1, Buffer.from(order.customerId), Buffer.from(orderKeyOf(row)));
  return [
    { key: keyOf(row), value: Buffer.from(rowValue(1, pack(order))) },
    { key: Buffer.from(entry), value: Buffer.of(0) },
  ];
}

async function getAll(db, wanted, exists) {
  const left = wanted.values();
  const caller = async () => {
    for (const row of left) if (Boolean(await db.get(keyOf(row))) !== exists) throw new Error(`row ${row} is wrong`);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return wanted.length;
}

function counters() {
  const { user, system } = process.cpuUsage();
  const writtenBytes = Number(/^write_bytes: (\d+)/m.exec(readFileSync("/proc/self/io", "utf8"))[1]);
  const faults = Number(readFileSync("/proc/thread-self/stat", "utf8").split(") ")[1].split(" ")[9]);
  return { ms: performance.now(), cpuUs: user + system, writtenBytes, faults };
}

async function serve() {
  const [{ engine, dir, phase }] = await once(process, "message");
  const db = await engines[engine](dir, values.packages);
  const before = counters();
  const count = await phases[phase](db);
  const used = Object.entries(counters()).map(([name, value]) => [name, value - before[name]]);
  const liveBytes = await db.liveBytes();
  await db.close();
  process.send({ count, liveBytes, ...Object.fromEntries(used) }, () => process.exit(0));
}

/** Runs one phase in a new process with an empty cache. Only the fill is unlimited. */
async function measure(cleanup, task) {
  const files = () => readdirSync(task.dir).map((name) => join(task.dir, name));
  for (const fd of files().map((file) => openSync(file, "r"))) {
    fsyncSync(fd);
    advise(fd, "dontNeed");
    closeSync(fd);
  }
  const limiter = new NodeLimiter(cleanup, 1, {
    nodeMemory: Number(values.memory),
    nodeReads: 3000,
    nodeBandwidth: 125,
  });
  const env = { ...process.env, UV_THREADPOOL_SIZE: "32", FORESHARD_MEMORY_MIB: values.memory };
  const child = fork(new URL(import.meta.url), process.argv.slice(2), { env, execArgv: ["--max-semi-space-size=8"] });
  const exited = once(child, "exit");
  cleanup.later(() => child.kill() && exited);
  if (task.phase !== "fill") limiter.groups.add("n1", child.pid);
  child.send(task);
  const [result] = await Promise.race([once(child, "message"), exited]);
  if (result?.count === undefined) throw new Error(`${task.engine} failed in the phase "${task.phase}"`);
  const fileBytes = files().reduce((sum, file) => sum + statSync(file).size, 0);
  return { ...result, ...limiter.usage(), fileBytes };
}

async function compare(cleanup) {
  const jsonBytes = (JSON.stringify(rowsFrom(0, 1000).map((row) => orderOf(row))).length / 1000) * rows;
  const ratio = (a, b) => Number((a / b).toPrecision(3));
  for (const engine of positionals.length > 0 ? positionals : Object.keys(engines)) {
    const dir = mkdtempSync(join(tmpdir(), "foreshard-engines-"));
    const remove = cleanup.later(() => rmSync(dir, { recursive: true }));
    const lines = {};
    let space = "";
    for (const phase of Object.keys(phases)) {
      const { count, ...used } = await withCleanup(cleanup, (inner) => measure(inner, { engine, dir, phase }));
      space ||= `live data ${ratio(used.liveBytes, jsonBytes)} of the JSON, files ${ratio(used.fileBytes, jsonBytes)}`;
      lines[phase] = {
        "rows/s": ratio(1000 * count, used.ms),
        "CPU µs/row": ratio(used.cpuUs, count),
        "reads/row": ratio(used.reads, count),
        "KiB read/row": ratio(used.readBytes / 1024, count),
        "KiB written/row": ratio(used.writtenBytes / 1024, count),
        "event loop faults": used.faults,
      };
    }
    process.stdout.write(`${engine}: ${space}\n`);
    new console.Console(process.stdout).table(lines);
    await remove();
  }
  return true;
}

await (process.send === undefined ? runTrial(compare) : serve());
