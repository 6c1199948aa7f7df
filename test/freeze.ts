import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { until } from "../cluster/nats-server/until.js";
import { hangMs } from "./hang.js";

/** Sends SIGSTOP and waits for its effect. On a busy machine, threads still answer requests after the signal is sent. */
export async function freeze(pid: number): Promise<void> {
  process.kill(pid, "SIGSTOP");
  const isStopped = (thread: string): boolean => readFileSync(`/proc/${pid}/task/${thread}/stat`).includes(") T ");
  assert.ok(await until(async () => readdirSync(`/proc/${pid}/task`).every(isStopped), hangMs, 1));
}
