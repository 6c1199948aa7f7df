// Preloaded into the processes of a soak run. V8 may otherwise leave garbage in a quiet process for over an hour, which
// looks like a leak.

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const intervalMs = 20_000;

setFlagsFromString("--expose-gc");
setInterval(runInNewContext("gc"), intervalMs).unref();
