// Projects a stored document, and keeps its expiry time.

import type { Bytes } from "../../base/kernel/bytes.js";
import { pack } from "../../base/kernel/msgpack.js";
import type { Budget } from "../query/budget.js";
import { decodeDocument } from "../query/document.js";
import { decodingSteps } from "../query/extract.js";
import { type Projection, project } from "../query/projection.js";
import { expiryOf, withExpiry, withoutExpiry } from "./expiry.js";

export function projectBytes(projection: Projection, stored: Bytes, budget?: Budget): Bytes {
  budget?.charge(decodingSteps(stored) + projection.picks.size);
  return withExpiry(pack(project(projection, decodeDocument(withoutExpiry(stored)))), expiryOf(stored));
}
