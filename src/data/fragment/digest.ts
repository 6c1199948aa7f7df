// Compares replicas at one LSN by digests of key ranges, and locates their differences.
// - Leaves are content-defined: one starts at each position whose hash ends in enough zero bits, so a missing row moves
// no other boundary. The number of bits depends on the logged row count.
// - Roots are equal exactly if the replicas are, regardless of key prefix or history, barring a 64-bit collision.
// - Comparison is top-down: each differing range is divided into at most `fanOut` parts, down to leaves.

import type { Bytes } from "../../base/kernel/bytes.js";
import { compareBytes } from "../../base/kernel/bytes.js";
import type { StoreClear } from "../../base/kernel/effect.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { Position, PositionRange } from "../table/table.js";
import { metadataKey, positionOfRowKey, rowRange, windowRange } from "./layout.js";
import { BucketAudit, bucketsIn, rangeDigest } from "./range-digests.js";
import { decodeReplicaMetadata, isCompleteReplica, type Replica } from "./replica.js";
import { type Store, walk } from "./store.js";

/** Name of the job that computes a `DigestTree` on a node's store. */
export const digestJob = "digestTree";
export const fanOut = 32;
const targetLeaves = 1024;
const minBits = 2;
/** The search stops subdividing once this many ranges differ. */
export const maxDifferences = 64;

export interface DigestRequest {
  readonly fragment: FragmentId;
  /** The replica must be at exactly this LSN. */
  readonly lsn: number;
  /** Asks for a single leaf with the additive digest (`range-digests.ts`). Both sources give the same root. */
  readonly sumOf?: "buckets" | "rows" | undefined;
}

/** A leaf of the hash tree, which covers the rows from `from` up to the next leaf. */
export interface Leaf {
  readonly from: Position;
  readonly digest: string;
}

export interface DigestTree {
  readonly lsn: number;
  /** The digest of the leaves, the request window, the counts and the chain hash. */
  readonly root: string;
  /** In key order; the first begins where the fragment does. */
  readonly leaves: readonly Leaf[];
  /** The digest of the remembered request ids. */
  readonly window: string;
  /** The replica's recorded rows, bytes and epoch. */
  readonly counts: string;
  /** The row keys whose maintained digests differ from the rows that were read. */
  readonly wrongBuckets: readonly StoreClear[];
  readonly rowsRead: number;
}

/** The digest of the leaves from `from` up to the next part. `leaf` is set if it cannot be subdivided. */
export interface Part {
  readonly from: Position;
  readonly digest: string;
  readonly leaf: boolean;
}

/** Polls `stopped` while it reads rows. UNAVAILABLE if the replica is incomplete or at another LSN. */
export function digestTree(
  store: Store,
  { fragment, lsn, sumOf }: DigestRequest,
  hash: Hash,
  stopped: () => boolean = () => false,
): Result<DigestTree> {
  const stored = store.get(metadataKey(fragment));
  const replica = stored === undefined ? undefined : decodeReplicaMetadata(fragment, stored);
  if (replica === undefined || replica.lsn !== lsn || !isCompleteReplica(replica))
    return fail("UNAVAILABLE", `the local replica of fragment ${fragment} is incomplete or not at LSN ${lsn}`);
  const rows =
    sumOf === undefined ? scanRows(store, replica, hash, stopped) : sumRows(store, replica, sumOf, hash, stopped);
  if (stopped()) return fail("UNAVAILABLE", "the host is stopping");
  const incremental = createIncrementalHash(hash);
  const window = windowDigest(store, fragment, incremental);
  const counts = `${replica.rows} rows, ${replica.bytes} bytes, epoch ${replica.epoch}`;
  incremental.update(replica.hash);
  incremental.text(counts);
  incremental.text(window);
  return ok({ lsn, root: digestOf(rows.leaves, incremental), window, counts, ...rows });
}

type RowDigests = Pick<DigestTree, "leaves" | "wrongBuckets" | "rowsRead">;

function scanRows(store: Store, replica: Replica, hash: Hash, stopped: () => boolean): RowDigests {
  const incremental = createIncrementalHash(hash);
  const leaves: Leaf[] = [];
  const mask = 2 ** bitsFor(replica.rows) - 1;
  const rows = rowRange(replica.prefix, replica.range);
  const audit = new BucketAudit(bucketsIn(store, rows), hash);
  let rowsRead = 0;
  let start = replica.range.from;
  walk(store, rows.from, rows.to, (entry, keyLength) => {
    const key = entry.subarray(0, keyLength);
    const position = positionOfRowKey(key);
    if ((hash.h32(position) & mask) === 0 && compareBytes(position, start) !== 0) {
      leaves.push({ from: start, digest: incremental.digest() });
      start = new Uint8Array(position);
      if (stopped()) return false;
    }
    incremental.update(position);
    incremental.update(entry.subarray(keyLength));
    audit.visit(entry, key);
    rowsRead++;
    return true;
  });
  leaves.push({ from: start, digest: incremental.digest() });
  return { leaves, wrongBuckets: audit.wrong, rowsRead };
}

function sumRows(
  store: Store,
  { prefix, range }: Replica,
  sumOf: DigestRequest["sumOf"],
  hash: Hash,
  stopped: () => boolean,
): RowDigests {
  const rows = rowRange(prefix, range);
  const buckets = sumOf === "buckets" ? bucketsIn(store, rows) : [];
  const total = rangeDigest(store, rows, buckets, hash, stopped);
  const rowsRead = buckets.reduce((left, { digest }) => left - digest.rows, total.rows);
  return { leaves: [{ from: range.from, digest: total.text }], wrongBuckets: [], rowsRead };
}

function windowDigest(store: Store, fragment: FragmentId, incremental: IncrementalHash): string {
  const { from, to } = windowRange(fragment);
  walk(store, from, to, (entry, keyLength) => {
    incremental.update(entry.subarray(0, keyLength));
    incremental.update(entry.subarray(keyLength));
    return true;
  });
  return incremental.digest();
}

/** The number of trailing zero bits in a position's hash that start a new leaf. */
function bitsFor(rows: number): number {
  return Math.min(30, Math.max(minBits, Math.ceil(Math.log2(Math.max(1, rows) / targetLeaves))));
}

/** Appends the leaves to the running hash and returns its digest. */
function digestOf(leaves: readonly Leaf[], incremental: IncrementalHash): string {
  for (const { from, digest } of leaves) {
    incremental.update(from);
    incremental.text(digest);
  }
  return incremental.digest();
}

/** At most `fanOut` parts that cover `range`. */
export function partsOf(tree: DigestTree, range: PositionRange, hash: Hash): readonly Part[] {
  const leaves = leavesIn(tree, range);
  const size = Math.max(1, Math.ceil(leaves.length / fanOut));
  const incremental = createIncrementalHash(hash);
  const parts: Part[] = [];
  for (let at = 0; at === 0 || at < leaves.length; at += size) {
    const some = leaves.slice(at, at + size);
    parts.push({
      from: at === 0 ? range.from : (some[0]?.from ?? range.from),
      digest: digestOf(some, incremental),
      leaf: some.length <= 1,
    });
  }
  return parts;
}

function leavesIn({ leaves }: DigestTree, range: PositionRange): readonly Leaf[] {
  const low = firstAtOrAbove(leaves, range.from);
  return leaves.slice(low, range.to === undefined ? undefined : firstAtOrAbove(leaves, range.to));
}

function firstAtOrAbove(leaves: readonly Leaf[], position: Position): number {
  let low = 0;
  let high = leaves.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const leaf = leaves[middle];
    if (leaf !== undefined && compareBytes(leaf.from, position) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A search for differing ranges: pass the other replica's parts of `next` to `narrow` until `next` is undefined. */
export interface Search {
  next: PositionRange | undefined;
  readonly waiting: PositionRange[];
  /** The differing ranges in key order, with adjacent ones coalesced. */
  readonly found: PositionRange[];
}

export function startSearch(range: PositionRange): Search {
  return { next: range, waiting: [], found: [] };
}

/** Compares the other replica's digests for `search.next` with `tree`, and advances the search. */
export function narrow(search: Search, tree: DigestTree, parts: readonly Part[], hash: Hash): void {
  const range = search.next;
  if (range === undefined) return;
  const incremental = createIncrementalHash(hash);
  const open: PositionRange[] = [];
  parts.forEach((part, at) => {
    const piece = { from: part.from, to: parts[at + 1]?.from ?? range.to };
    if (digestOf(leavesIn(tree, piece), incremental) === part.digest) return;
    // A single part cannot narrow the range, so stop even if the peer does not report a leaf.
    if (part.leaf || parts.length === 1) search.found.push(piece);
    else open.push(piece);
  });
  search.waiting.unshift(...open);
  if (search.waiting.length + search.found.length > maxDifferences) search.found.push(...search.waiting.splice(0));
  search.next = search.waiting.shift();
  if (search.next === undefined) joinNeighbours(search.found);
}

function joinNeighbours(ranges: PositionRange[]): void {
  ranges.sort((a, b) => compareBytes(a.from, b.from));
  const joined: PositionRange[] = [];
  for (const range of ranges) {
    const last = joined.at(-1);
    if (last?.to !== undefined && compareBytes(last.to, range.from) === 0)
      joined[joined.length - 1] = { from: last.from, to: range.to };
    else joined.push(range);
  }
  ranges.splice(0, ranges.length, ...joined);
}

// Hashes any number of byte strings in bounded memory, by chaining XXH64 over blocks.

const blockBytes = 16 * 1024;
const headBytes = 8;
const utf8 = new TextEncoder();

interface IncrementalHash {
  update(bytes: Bytes): void;
  text(text: string): void;
  /** Returns the digest as 16 hexadecimal digits and resets the state. */
  digest(): string;
}

function createIncrementalHash(hash: Hash): IncrementalHash {
  const block = new Uint8Array(headBytes + blockBytes);
  const view = new DataView(block.buffer);
  let at = headBytes;

  function fold(): bigint {
    const digest = hash.h64(block.subarray(0, at));
    view.setBigUint64(0, digest);
    at = headBytes;
    return digest;
  }
  function update(bytes: Bytes): void {
    if (at + 4 > block.length) fold();
    view.setUint32(at, bytes.length);
    at += 4;
    for (let taken = 0; taken < bytes.length;) {
      if (at === block.length) fold();
      const more = Math.min(bytes.length - taken, block.length - at);
      block.set(more === bytes.length ? bytes : bytes.subarray(taken, taken + more), at);
      taken += more;
      at += more;
    }
  }
  return {
    update,
    text: (text) => update(utf8.encode(text)),
    digest() {
      const digest = fold();
      view.setBigUint64(0, 0n);
      return digest.toString(16).padStart(16, "0");
    },
  };
}
