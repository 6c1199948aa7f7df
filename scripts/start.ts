#!/usr/bin/env node

// The `foreshard-start` executable.

import { run } from "../cluster/platform/entry-file.js";
import { trimMallocPeriodically } from "../cluster/platform/malloc-trim.js";

trimMallocPeriodically();
await run("scripts/cli/start-cluster.js");
