// The hash used by tests: the same WebAssembly xxHash as in production.

import xxhash from "xxhash-wasm";
import type { Hash } from "../src/base/kernel/hash.js";

const api = await xxhash();

export const testHash: Hash = { h32: (bytes) => api.h32Raw(bytes), h64: (bytes) => api.h64Raw(bytes) };
