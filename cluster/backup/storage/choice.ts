// Chooses the storage for a location.

import { bucketStorage } from "./bucket.js";
import { folderStorage } from "./folder.js";
import { isInBucket } from "./location.js";
import type { Storage } from "./storage.js";

export function storageOf(location: string): Storage {
  return isInBucket(location) ? bucketStorage : folderStorage;
}
