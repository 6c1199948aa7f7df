// The function of the thread that verifies received files. A piece's own checksum covers only its way between the nodes.

import { behindRequests, lowerThreadPriority } from "../../platform/thread-priority.js";
import { readAllBlocks } from "../../store/rocksdb/instance.js";

lowerThreadPriority(behindRequests);

export const verify = readAllBlocks;
