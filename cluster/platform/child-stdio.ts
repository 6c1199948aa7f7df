// Keeps a child process from inheriting open stores. LMDB opens its data file without close-on-exec, and the file's disk
// space would then stay in use after a conversion or the removal of its node, until the child exits.

import type { IOType } from "node:child_process";
import { closeSync, openSync, readdirSync, readlinkSync } from "node:fs";
import { devNull } from "node:os";

type Stdio = (IOType | "ipc" | number)[];

/** Calls `spawn` with a `stdio` option that starts with `standard`, and replaces each store with the null device. */
export function withoutStores<T>(standard: Stdio, spawn: (stdio: Stdio) => T): T {
  const stores = storeDescriptors();
  if (stores.length === 0) return spawn(standard);
  const replacement = openSync(devNull, "r");
  try {
    // Beyond the first three descriptors, "ignore" leaves a descriptor as it is.
    const length = Math.max(standard.length, Math.max(...stores) + 1);
    return spawn(Array.from({ length }, (_, fd) => standard[fd] ?? (stores.includes(fd) ? replacement : "ignore")));
  } finally {
    closeSync(replacement);
  }
}

/** Empty without /proc. */
function storeDescriptors(): readonly number[] {
  try {
    return readdirSync("/proc/self/fd").map(Number).filter(isStore);
  } catch {
    return [];
  }
}

function isStore(fd: number): boolean {
  try {
    return /\/data\.mdb( \(deleted\))?$/.test(readlinkSync(`/proc/self/fd/${fd}`));
  } catch {
    // It was closed after the listing.
    return false;
  }
}
