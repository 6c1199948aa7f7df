// Preloaded into a test cluster's processes and threads. Shifts their `Date.now` by the milliseconds in the file that
// the parameter `file` of this module's URL names. The machine's clock and monotonic time are not affected.

import { readFileSync } from "node:fs";

const file = new URL(import.meta.url).searchParams.get("file") ?? "";
const refreshMs = 100;
const realNow = Date.now;
let offsetMs = 0;
let readAtMs = 0;

Date.now = (): number => {
  const nowMs = realNow();
  if (Math.abs(nowMs - readAtMs) >= refreshMs) {
    readAtMs = nowMs;
    offsetMs = Number(readFileSync(file, "utf8"));
  }
  return nowMs + offsetMs;
};
