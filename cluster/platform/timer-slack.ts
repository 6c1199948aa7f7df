// Starts a child process with a timer slack: the time by which Linux may delay its timers in order to combine wake-ups.

import { readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { basename } from "node:path";

/**
 * Calls `spawn`, whose child inherits the slack of this thread; setting it on the child would need CAP_SYS_NICE. Where
 * the slack cannot be set, the child keeps the default.
 */
export function withTimerSlack<T>(slackMs: number, spawn: () => T): T {
  const restore = setSlack(slackMs);
  try {
    return spawn();
  } finally {
    restore?.();
  }
}

function setSlack(slackMs: number): (() => void) | undefined {
  try {
    const file = `/proc/${basename(readlinkSync("/proc/thread-self"))}/timerslack_ns`;
    const previous = readFileSync(file, "utf8");
    writeFileSync(file, String(Math.round(slackMs * 1e6)));
    return () => writeFileSync(file, previous);
  } catch {
    return undefined;
  }
}
