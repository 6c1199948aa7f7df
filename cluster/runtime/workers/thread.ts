// Entry point of a Piscina thread. Lowers its priority below the request threads, then loads the compute worker.

import { isWorkerThread, workerData } from "piscina";
import { loadAddonsThrough } from "../../platform/addon-gate.js";
import { load, programFile } from "../../platform/entry-file.js";
import { behindRequests, lowerThreadPriority } from "../../platform/thread-priority.js";

lowerThreadPriority(behindRequests);
if (isWorkerThread) loadAddonsThrough(workerData);

const compute = (await load(programFile("cluster/runtime/workers/compute.js").href)) as typeof import("./compute.js");

export default compute.default;
