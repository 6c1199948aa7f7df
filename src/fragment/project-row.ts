// Projects a stored document, and keeps its expiry time.

import type { Bytes } from "../kernel/bytes.js";
import { pack } from "../kernel/msgpack.js";
import { decodeDocument } from "../query/document.js";
import { type Projection, project } from "../query/projection.js";
import { expiryOf, withExpiry, withoutExpiry } from "./expiry.js";

export function projectBytes(projection: Projection, stored: Bytes): Bytes {
  return withExpiry(pack(project(projection, decodeDocument(withoutExpiry(stored)))), expiryOf(stored));
}
