// Entry point of a worker thread that runs one host.

import { parentPort, workerData } from "node:worker_threads";
import { loadAddonsThrough } from "../../platform/addon-gate.js";
import { endOfPort } from "./endpoint.js";
import { serveHost } from "./inside.js";

if (parentPort === null) throw new Error("this module must run in a worker thread");
loadAddonsThrough(workerData);
serveHost(endOfPort(parentPort));
