// Keeps a thread from being terminated while it loads a native addon, which would abort the whole process.
// Terminating a thread also terminates those that it started, so they pass through its gate too.

import { setTimeout as sleep } from "node:timers/promises";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

const [loadingAt, closedAt] = [0, 1];
const gatesKey = "foreshard.addonGates";
const pollMs = 5;
const maxWaitMs = 10_000;

/** The gate is passed to a thread as its worker data. */
export function createAddonGate(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));
}

/** Resolves when the threads behind the gate may be terminated. They can load no further addon. */
export async function closeAddonGate(gate: Int32Array): Promise<void> {
  Atomics.store(gate, closedAt, 1);
  for (let ms = 0; ms < maxWaitMs && Atomics.load(gate, loadingAt) > 0; ms += pollMs) await sleep(pollMs);
}

/** Called by a thread before it loads anything native. Packages load their addons themselves, through `dlopen`. */
export function loadAddonsThrough(own: Int32Array): void {
  const gates = [own, ...((getEnvironmentData(gatesKey) ?? []) as Int32Array[])];
  setEnvironmentData(gatesKey, gates);
  const { dlopen } = process;
  process.dlopen = (...call) => {
    for (const gate of gates) Atomics.add(gate, loadingAt, 1);
    try {
      if (gates.some((gate) => Atomics.load(gate, closedAt) !== 0)) throw new Error("the thread is being terminated");
      dlopen(...call);
    } finally {
      for (const gate of gates) Atomics.sub(gate, loadingAt, 1);
    }
  };
}
