// Preloaded into the processes of a soak run. V8 may otherwise leave garbage in a quiet process for over an hour, which
// looks like a leak. So does the free memory that the C allocator keeps from the time when a process becomes busy.

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isMainThread } from "node:worker_threads";
import { trimMalloc } from "../../../cluster/platform/malloc-trim.js";

const intervalMs = 20_000;

setFlagsFromString("--expose-gc");
const collect: NodeJS.GCFunction = runInNewContext("gc");
setInterval(() => {
  // An ordinary collection keeps its half-empty pages, which may hold two thirds as much again as the live objects.
  collect({ type: "major", execution: "sync", flavor: "last-resort" });
  if (isMainThread) trimMalloc();
}, intervalMs).unref();
