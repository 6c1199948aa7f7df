// Types for pending and finished splits and merges.
// The fragment's log is authoritative: a split or merge is recorded as done only after it is logged there, and is then
// irreversible.

import * as z from "zod";
import type { Bytes } from "../../base/kernel/bytes.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { listed, maybe } from "../../base/kernel/listed.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { bytesSchema, type SplitCause } from "./event.js";

const count = z.int().min(0);

export const defaultFragmentBytes = 512 * 2 ** 20;

/** The requesters recorded for automatic splits and merges. */
export const requesters: Readonly<Record<SplitCause, string>> = {
  load: "planner",
  size: "fragment size",
  growth: "key growth",
};

/** The origin of a split's child, whose log continues after the parent's record at `lsn`. */
export interface Base {
  readonly parent: FragmentId;
  readonly lsn: number;
  /** Hash of that record. */
  readonly hash: Bytes;
}

export const splits = listed({
  fragment: count,
  /** The child's id is not reused, even if the split is cancelled. */
  child: count,
  /** The split key. If undefined, the primary chooses it by load, or by size for that requester. */
  at: maybe(bytesSchema),
  by: z.string(),
  startedMs: z.number(),
});
export type Split = Immutable<z.output<typeof splits.schema>>;

export const merges = listed({ left: count, right: count, by: z.string(), startedMs: z.number() });
export type Merge = Immutable<z.output<typeof merges.schema>>;

/** Fragments merged into their left neighbours. Kept for lagging replicas and watchers. */
export const taken = listed({
  right: count,
  left: count,
  group: count,
  /** LSN of the `absorb` record in the left fragment's log. */
  lsn: count,
  /** LSNs of the right fragment's last record, and of its last record that changed a row. */
  rightLsn: count,
  changedLsn: count,
});
export type AbsorbedFragment = Immutable<z.output<typeof taken.schema>> & {
  /** Where the right fragment's log begins, if it came from a split. Lost in a view that passed through 0.2. */
  readonly base?: Pick<Base, "parent" | "lsn">;
};

export const pastReshape = z.object({
  kind: z.enum(["split", "merge"]),
  /** The parent of a split, or the left fragment of a merge. */
  fragment: count,
  /** The child of a split, or the right fragment of a merge. */
  other: count,
  outcome: z.enum(["done", "cancelled"]),
  by: z.string(),
  startedMs: z.number(),
  endedMs: z.number(),
  why: z.string(),
  /** For a split, the child's share of the load, if known. */
  upperLoad: z.number().optional(),
});
export type PastReshape = Immutable<z.output<typeof pastReshape>>;

export const pastReshapesKept = 100;
