#!/usr/bin/env node

// The `foreshard-start` executable.

import { run } from "../cluster/platform/entry-file.js";
import { tuneV8 } from "../cluster/platform/v8-options.js";

tuneV8();
await run("scripts/cli/start-cluster.js");
