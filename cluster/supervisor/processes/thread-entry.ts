// Entry point of a worker thread that runs one host.

import { parentPort } from "node:worker_threads";
import { endOfPort } from "./endpoint.js";
import { serveHost } from "./inside.js";

if (parentPort === null) throw new Error("this module must run in a worker thread");
serveHost(endOfPort(parentPort));
