// Remembers the stretches of a log in which nothing happened that a watcher needs. Busy tables cause the log of a quiet
// one to be trimmed, and its watchers can then skip these records.
// A run links two hashes, so it stays true whatever happens to the replica. Runs are local, and are not copied.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { FragmentRecord } from "./record.js";
import { type ShortHash, shortHash } from "./short-hash.js";

/**
 * The hashes of consecutive records up to `lsn`. All but the first are control records that leave the range as it is.
 * With `merged`, they are in the log of that fragment, which became part of this one at `mergeLsn`.
 */
export type IdleRun = readonly [lsn: number, hashes: readonly ShortHash[], merged?: FragmentId, mergeLsn?: number];

interface LogEnd {
  readonly lsn: number;
  readonly hash: Bytes;
  readonly idleRuns?: readonly IdleRun[] | undefined;
}

const maxRuns = 4;
const maxHashes = 512;
/** Runs are stored with every record, so a fragment that has become busy forgets them. */
const keptForRecords = 1000;

/** The runs once `record` is applied, oldest first. */
export function idleRunsAfter({ lsn, hash, idleRuns }: LogEnd, record: FragmentRecord): LogEnd["idleRuns"] {
  const last = idleRuns?.at(-1);
  const changesRows = record.kind === "data" || record.kind === "load";
  if (changesRows || record.mark !== undefined || record.skipsFrom !== undefined || lsn === 0)
    return last !== undefined && record.lsn - (last[3] ?? last[0]) <= keptForRecords ? idleRuns : undefined;
  const continues = last?.[0] === lsn && last[1].at(-1) === shortHash(hash);
  const hashes = [...(continues ? last[1] : [shortHash(hash)]), shortHash(record.hash)].slice(-maxHashes);
  const earlier = (continues ? idleRuns?.slice(0, -1) : idleRuns) ?? [];
  return [...earlier, [record.lsn, hashes] as const].slice(-maxRuns);
}

/** The runs after a merge. A watcher follows its hash to the end of the merged log, which may be trimmed by then. */
export function mergedIdleRuns(
  left: LogEnd,
  right: LogEnd & { readonly fragment: FragmentId },
  mergeLsn: number,
): readonly IdleRun[] {
  const taken = (right.idleRuns ?? [])
    .slice(-maxRuns / 2)
    .map(([lsn, hashes, merged = right.fragment]): IdleRun => [lsn, hashes, merged, mergeLsn]);
  return [...(left.idleRuns ?? []), ...taken].slice(-maxRuns);
}

export interface IdleSkip {
  readonly fromHash: ShortHash;
  readonly toLsn: number;
  readonly toHash: ShortHash;
}

/** Where a watcher at `fromLsn` can continue without missing anything, if that is further on. */
export function idleSkip({ idleRuns }: LogEnd, fromLsn: number, merged?: FragmentId): IdleSkip | undefined {
  const [toLsn = 0, hashes = []] =
    idleRuns?.findLast(([lsn, { length }, log]) => log === merged && fromLsn < lsn && fromLsn > lsn - length) ?? [];
  const [fromHash, toHash] = [hashes.at(fromLsn - toLsn - 1), hashes.at(-1)];
  return fromHash === undefined || toHash === undefined ? undefined : { fromHash, toLsn, toHash };
}

export function readIdleRuns(stored: unknown): LogEnd["idleRuns"] {
  const isRun = (run: unknown): boolean =>
    Array.isArray(run) && Number.isInteger(run[0]) && Array.isArray(run[1]) && run[1].every(Number.isInteger);
  return Array.isArray(stored) && stored.every(isRun) ? stored : undefined;
}
