// Checks that the maintained digests of a store equal those of its rows.

import { byteText, compareBytes, toHex } from "../../../src/base/kernel/bytes.js";
import { allRows } from "../../../src/data/fragment/digest-buckets.js";
import { bucketsIn, rangeDigest } from "../../../src/data/fragment/range-digests.js";
import type { Store } from "../../../src/data/fragment/store.js";
import { testHash } from "../../hash.js";
import type { Flip } from "../store.js";

/** A bucket with a flipped bit differs from its rows until that is repaired, which `damage.ts` checks. */
export function bucketFaults(store: Store, flips: readonly Flip[] = []): string[] {
  const faults: string[] = [];
  let end = allRows.from;
  for (const bucket of bucketsIn(store, allRows)) {
    const { from, to, digest } = bucket;
    if (compareBytes(from, end) < 0) faults.push(`the digest bucket at ${toHex(from)} overlaps the previous one`);
    end = to;
    if (flips.some(({ key, ended }) => !ended && byteText(from) <= key && key < byteText(to))) continue;
    const { text } = rangeDigest(store, bucket, [], testHash);
    if (text !== digest.text) faults.push(`the digest bucket at ${toHex(from)} has ${digest.text} instead of ${text}`);
  }
  return faults;
}
