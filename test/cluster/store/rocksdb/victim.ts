// Usage: victim.js SCENARIO DIR. The scenarios that may crash or block their process. Each prints JSON lines.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, constants, openSync, readdirSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { commit, commitUpTo, openInstance, positionOf, readers, verified } from "./history.js";

const [scenario = "", dir = "", argument = ""]: string[] = isMainThread ? process.argv.slice(2) : workerData;
const report = (facts: object): void => void writeSync(1, `${JSON.stringify(facts)}\n`);
const smallBuffers = { writeBufferSize: 65_536 };

/** Commits until it is killed, while flushes, compactions, syncs and checkpoints run. */
async function write(): Promise<void> {
  const db = openInstance(join(dir, "db"), smallBuffers);
  void (async () => {
    for (let round = 0; ; round++) {
      const [checkpoint, position] = [join(dir, `checkpoint-${process.pid}-${round}`), positionOf(db)];
      await db.syncWal();
      await db.createCheckpoint(checkpoint);
      report({ checkpoint, position });
    }
  })();
  for (let position = positionOf(db) + 1; ; position++) {
    commit(db, position);
    report({ position });
    await turn();
  }
}

/** Makes the process's only flush thread wait, as a stuck disk would: its next file is a pipe without a reader. */
async function blockFlushes(): Promise<() => void> {
  const folder = join(dir, "stuck");
  const stuck = openInstance(folder);
  stuck.on("error", () => undefined);
  stuck.putSync(Buffer.from("key"), Buffer.from("value"));
  const last = Math.max(...readdirSync(folder).map((name) => Number(/\d+/.exec(name) ?? 0)));
  const pipes = [1, 2, 3].map((more) => join(folder, `${String(last + more).padStart(6, "0")}.sst`));
  execFileSync("mkfifo", pipes);
  stuck.flush().catch(() => undefined);
  while (stuck.getDBIntProperty("rocksdb.num-running-flushes") !== 1) await turn();
  return () => {
    for (const pipe of pipes) openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
    // Without this reference, the garbage collector would close the instance earlier, and block until its flush ends.
    stuck.destroy();
  };
}

/** Commits until a stall is reported. A commit that blocks never returns, because only this thread ends the stall. */
async function stall(): Promise<void> {
  const db = openInstance(join(dir, "db"), smallBuffers);
  const unblock = await blockFlushes();
  while (!db.isWriteStalled()) commit(db, positionOf(db) + 1);
  const stalledAt = await verified(db);
  await db.syncWal();
  unblock();
  while (db.isWriteStalled()) await turn();
  commitUpTo(db, stalledAt + 100);
  report({ stalledAt, position: await verified(db) });
}

/** Uses the main thread's instance and one of its own, and never closes either. */
async function work(): Promise<void> {
  const shared = openInstance(join(dir, "db"), smallBuffers);
  const own = openInstance(join(dir, "own"), smallBuffers);
  for (let round = 0; ; round++) {
    commit(own, positionOf(own) + 1);
    shared.getRange()[Symbol.iterator]().next();
    const pending = [own.flush(), shared.syncWal(), ...Object.values(readers).map((read) => read(shared))];
    if (round === 1 && argument === "exit") process.exit(0);
    if (round === 1 && argument === "throw") throw new Error("the worker fails");
    parentPort?.postMessage(round);
    await Promise.all(pending);
  }
}

async function endWorkers(): Promise<void> {
  const db = openInstance(join(dir, "db"), smallBuffers);
  for (let round = 1; round <= 10; round++) {
    const worker = new Worker(new URL(import.meta.url), { workerData: ["work", dir, argument] });
    const exited = new Promise((resolve) => worker.once("exit", resolve));
    await once(worker, "message");
    worker.on("error", () => undefined);
    if (argument === "terminate") void worker.terminate();
    commitUpTo(db, round * 20);
    await exited;
  }
  const own = openInstance(join(dir, "own"));
  report({ position: await verified(db), ownPosition: await verified(own) });
}

/** Flushes and opens without a free file descriptor, then tries to resume with some. */
async function exhaustFiles(): Promise<void> {
  const db = openInstance(join(dir, "db"));
  db.on("error", () => undefined);
  commitUpTo(db, 20);
  const taken: number[] = [];
  const attempt = async (action: () => unknown): Promise<string> => {
    try {
      await action();
      return "";
    } catch (error) {
      return String(error);
    }
  };
  await attempt(() => {
    for (;;) taken.push(openSync(new URL(import.meta.url), "r"));
  });
  const errors = [await attempt(() => db.flush()), await attempt(() => openInstance(join(dir, "other")))];
  for (const fd of taken) closeSync(fd);
  errors.push(await attempt(() => db.resume()));
  report({ errors, severity: db.getLastError()?.severityName, position: await verified(db) });
}

const scenarios: Record<string, () => Promise<void>> = { write, stall, work, endWorkers, exhaustFiles };
await scenarios[scenario]?.();
