// Loaded into every process of a test cluster. In nodes, it turns off V8's optimizing compiler.

import { setFlagsFromString } from "node:v8";

if (/^n\d+$/.test(process.argv[2] ?? "")) setFlagsFromString("--no-opt");
