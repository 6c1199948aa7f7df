// The functions of the thread that verifies received files. A piece's own checksum covers only its way between the nodes.

import { behindRequests, lowerThreadPriority } from "../../platform/thread-priority.js";
import { checkComplete, readAllBlocks } from "../../store/rocksdb/instance.js";

lowerThreadPriority(behindRequests);

export const verify = readAllBlocks;
/** An upload's blocks were verified once for all replicas, just before they were sent. */
export const verifyUpload = checkComplete;
