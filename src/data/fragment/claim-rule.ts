// The interface for computing a write's effect on unique values that span fragments. See `query/claims.ts`.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { Result } from "../../base/kernel/fault.js";
import type { ClaimChange } from "../query/claims.js";
import type { Position } from "../table/table.js";

/** A stored row before and after a write; undefined if it does not exist. */
export interface RowTransition {
  readonly position: Position;
  readonly before: Bytes | undefined;
  readonly after: Bytes | undefined;
}

export type ClaimRule = (rows: readonly RowTransition[]) => Result<readonly ClaimChange[]>;
