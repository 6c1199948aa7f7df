#!/usr/bin/env node

// Start. Owns the command that starts a cluster: it runs `cli/start-cluster`.

import { run } from "../cluster/entry-file.js";
import { relaxHeapLimit } from "../cluster/heap.js";

relaxHeapLimit();
await run("scripts/cli/start-cluster.js");
