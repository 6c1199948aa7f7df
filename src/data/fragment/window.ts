// The request ids that a fragment remembers, so that a retried request is applied once (I5).
// - The window depends only on the log. The primary logs a horizon with each record, and every replica evicts what
// precedes it, in that record's commit. Restoring evicts nothing.
// - Results never displace request ids: the larger ones have their own entries and limit (`window-results.ts`).
// - Entries are kept and evicted in LSN order. A merge renumbers them by age, so a request may carry the LSN that its
// versions derive from.
// - Each entry is stored in the same transaction as its rows. The primary loads the window when it opens.

import { limits } from "../../base/config/limits.js";
import { allocate, type Bytes } from "../../base/kernel/bytes.js";
import type { StoreWrite } from "../../base/kernel/effect.js";
import { packTransient, unpack } from "../../base/kernel/msgpack.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { decodeMarks, digestsInMarks, marksFromArrays, marksToArrays } from "../legacy/request-marks.js";
import type { TransactionId } from "../query/phase.js";
import { windowKey } from "./layout.js";
import type { FragmentRecord } from "./record.js";
import { hashOf } from "./request-digest.js";
import {
  type AppliedWrite,
  type ChangeSpan,
  decodeResult,
  type Horizon,
  isInChanges,
  noRequests,
  type ReceiptRun,
  type RequestSet,
  receiptKey,
  slotsOf,
  type TransactionOutcome,
} from "./request-set.js";
import { SectionReader, sectionsBytes, writeSections } from "./sections.js";
import type { Store } from "./store.js";
import {
  decodeResults,
  documentsIn,
  encodeResults,
  isResultsNumber,
  ResultSizes,
  type Results,
  resultsNumber,
} from "./window-results.js";

/** What is needed to repeat the reply to a write. */
export interface Remembered {
  readonly lsn: number;
  readonly first: number;
  readonly count: number;
  /** The returned documents, if they were requested and cached. */
  readonly documents?: readonly (Bytes | null)[] | undefined;
  /** The write's log record has the legacy format and commits a transaction, which may be this write. */
  readonly mayBeLegacyCommit?: true;
}

type Entry = Pick<FragmentRecord, "lsn" | "stampMs" | "requests">;

export interface RequestLookup {
  find(requestId: string): Remembered | undefined;
  /** Whether the id is known to belong to a request with a different digest. */
  excludes(requestId: string, digest: string): boolean;
  /** Finds the run of receipts that starts at `row`. */
  findReceipts(tag: string, row: number): Remembered | undefined;
  findOutcome(id: TransactionId): TransactionOutcome | undefined;
}

export interface RequestWindow extends RequestLookup {
  /** Adds a record's requests. Returns the writes that store them and delete what has left the window. */
  add(record: Entry & Partial<Pick<FragmentRecord, "changes">>): StoreWrite[];
  /** Registers a stored entry that was loaded or copied, without evicting any. Returns its timestamp, if it has one. */
  restore(number: number, stored: Bytes): number | undefined;
  /** The store keys that a lookup of this request id, transaction id or receipt key reads. A new id has none. */
  keysOf(id: string): readonly Bytes[];
  /** What must stay in the window when the record `lsn` is added. */
  horizonAt(lsn: number, stampMs: number): Horizon;
}

interface DecodedEntry {
  readonly lsn: number;
  readonly writes: ReadonlyMap<string, AppliedWrite>;
  readonly receipts: ReadonlyMap<string, ReceiptRun>;
  readonly outcomes: readonly TransactionOutcome[];
  readonly hasLegacyCommit: boolean;
  readonly legacyDigests: ReadonlySet<string> | undefined;
  results: Results | undefined;
}

const maxDecodedEntries = 8;
const noEntries: readonly DecodedEntry[] = [];
/** Numbers per entry: its LSN, its timestamp, its slots, its hashes, and its writes that no merge has renumbered. */
const width = 5;

/**
 * Entries are kept as flat lists of numbers, because an object per write for two minutes would burden the garbage
 * collector. An id is found by hash and verified in the store. `seed` is secret, so clients cannot force collisions.
 */
export function createWindow(store: Pick<Store, "get">, fragment: FragmentId, seed = 0): RequestWindow {
  /** In LSN order. Entries before `head` have been evicted. */
  const entries: number[] = [];
  let head = 0;
  /** The id hashes of all entries, concatenated. Those before `hashHead` have been evicted. */
  const hashes: number[] = [];
  let hashHead = 0;
  let usedSlots = 0;
  let ownWrites = 0;
  const resultSizes = new ResultSizes();
  /** LSNs by id hash, newest last. Built on the first lookup, which never happens on a follower. */
  let byHash: Map<number, number | readonly number[]> | undefined;
  /**
   * Caches decoded entries. After a timeout, all requests of a record are retried together, and decoding its entry for
   * each would take quadratic time.
   */
  const decoded = new Map<number, DecodedEntry>();

  function decode(lsn: number): DecodedEntry {
    const cached = decoded.get(lsn);
    if (cached !== undefined) return cached;
    const stored = store.get(windowKey(fragment, lsn));
    const set = (stored && decodeWindowEntry(stored))?.requests ?? noRequests;
    const entry = {
      lsn,
      writes: new Map(set.writes.map((write) => [write.requestId, write])),
      receipts: new Map(set.receipts.map((run) => [receiptKey(run), run])),
      outcomes: set.outcomes,
      hasLegacyCommit: set.legacyMarks !== undefined && set.outcomes.some(({ isCommitted }) => isCommitted),
      legacyDigests: set.legacyMarks && digestsInMarks(set.legacyMarks),
      results: undefined,
    };
    if (decoded.size >= maxDecodedEntries) decoded.clear();
    // Do not cache an empty result: a new entry becomes visible in the store only at the actor's next step.
    if (slotsOf(set) > 0) decoded.set(lsn, entry);
    return entry;
  }

  /** An entry stays until it expires or enough writes follow it. Those of a merged neighbour do not count. */
  function horizonAt(lsn: number, stampMs: number): Horizon {
    let laterWrites = ownWrites;
    let items = hashes.length - hashHead;
    let at = head;
    for (; at < entries.length; at += width) {
      laterWrites -= entries[at + 4] as number;
      const hasRoom = laterWrites < limits.requestWindow && items <= limits.requestWindowItems;
      if (hasRoom && !isExpired(entries[at + 1] as number, stampMs)) break;
      items -= entries[at + 3] as number;
    }
    return { idsLsn: entries[at] ?? lsn, resultsLsn: resultSizes.oldestWithin(limits.requestResultBytes) ?? lsn };
  }

  /** Before cluster version 4, records have no horizon and every replica applies this rule. */
  function horizonBySlots({ lsn, stampMs }: Entry): Horizon {
    // A copy has restored later entries, which this rule may not cover. Their records evict when they are replayed.
    if ((entries[entries.length - width] as number) > lsn) return keepsAll;
    let slots = usedSlots;
    let at = head;
    for (; at < entries.length; at += width) {
      if (slots <= limits.requestWindow && !isExpired(entries[at + 1] as number, stampMs)) break;
      slots -= entries[at + 2] as number;
    }
    return { idsLsn: entries[at] ?? lsn + 1, resultsLsn: 0 };
  }

  function evict({ idsLsn, resultsLsn }: Horizon, writes: StoreWrite[]): void {
    for (const lsn of resultSizes.removeBefore(Math.max(idsLsn, resultsLsn)))
      writes.push({ key: windowKey(fragment, resultsNumber(lsn)), value: undefined });
    while (head < entries.length && (entries[head] as number) < idsLsn) {
      const lsn = entries[head] as number;
      for (let left = entries[head + 3] as number; left > 0; left--, hashHead++)
        if (byHash !== undefined) removeFromIndex(byHash, hashes[hashHead] as number, lsn);
      usedSlots -= entries[head + 2] as number;
      ownWrites -= entries[head + 4] as number;
      writes.push({ key: windowKey(fragment, lsn), value: undefined });
      head += width;
    }
    if (head > 1024 && head * 2 > entries.length) {
      entries.splice(0, head);
      hashes.splice(0, hashHead);
      head = 0;
      hashHead = 0;
    }
  }

  function put({ lsn, stampMs, requests }: Entry): void {
    if (decoded.size > 0) decoded.clear();
    const at = placeOf(lsn);
    if (entries[at] === lsn) return;
    const ids: number[] = [];
    for (const { requestId } of requests.writes) ids.push(hashOf(requestId, seed));
    for (const run of requests.receipts) ids.push(hashOf(receiptKey(run), seed));
    for (const { id } of requests.outcomes) ids.push(hashOf(id, seed));
    const slots = slotsOf(requests);
    const own = requests.writes[0]?.lsn === undefined ? requests.writes.length : 0;
    usedSlots += slots;
    ownWrites += own;
    if (at === entries.length) {
      entries.push(lsn, stampMs, slots, ids.length, own);
      for (const hash of ids) hashes.push(hash);
    } else {
      let hashAt = hashHead;
      for (let before = head; before < at; before += width) hashAt += entries[before + 3] as number;
      entries.splice(at, 0, lsn, stampMs, slots, ids.length, own);
      hashes.splice(hashAt, 0, ...ids);
    }
    if (byHash !== undefined) for (const hash of ids) addToIndex(byHash, hash, lsn);
  }

  /** An entry's index or insertion point: the end, except when a copy replays records older than restored entries. */
  function placeOf(lsn: number): number {
    let [low, high] = [head / width, entries.length / width];
    if (high === low || (entries[(high - 1) * width] as number) < lsn) return entries.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((entries[middle * width] as number) < lsn) low = middle + 1;
      else high = middle;
    }
    return low * width;
  }

  function index(): Map<number, number | readonly number[]> {
    const made = new Map<number, number | readonly number[]>();
    let hashAt = hashHead;
    for (let at = head; at < entries.length; at += width)
      for (let left = entries[at + 3] as number; left > 0; left--)
        addToIndex(made, hashes[hashAt++] as number, entries[at] as number);
    return made;
  }

  /** The entries that may contain `key`, newest first. */
  function candidates(key: string): readonly DecodedEntry[] {
    byHash ??= index();
    const found = byHash.get(hashOf(key, seed));
    if (found === undefined) return noEntries;
    return typeof found === "number" ? [decode(found)] : found.map(decode).reverse();
  }

  function findSpan(kind: "writes" | "receipts", key: string): Remembered | undefined {
    for (const entry of candidates(key)) {
      const span = entry[kind].get(key);
      if (span === undefined) continue;
      const found = remembered(span, entry);
      return kind === "writes" && span.count > 1 && entry.hasLegacyCommit
        ? { ...found, mayBeLegacyCommit: true }
        : found;
    }
    return undefined;
  }

  function remembered(span: ChangeSpan, entry: DecodedEntry): Remembered {
    const found = { lsn: span.lsn ?? entry.lsn, first: span.first, count: span.count };
    if (span.result === undefined) return found;
    if (!isInChanges(span)) return { ...found, documents: decodeResult(span.result) };
    entry.results ??= decodeResults(store.get(windowKey(fragment, resultsNumber(entry.lsn))));
    return { ...found, documents: documentsIn(entry.results, span) };
  }

  return {
    horizonAt,
    keysOf(id) {
      byHash ??= index();
      const found = byHash.get(hashOf(id, seed));
      if (found === undefined) return [];
      return [found].flat().flatMap((lsn) => [windowKey(fragment, lsn), windowKey(fragment, resultsNumber(lsn))]);
    },
    find: (requestId) => findSpan("writes", requestId),
    findReceipts: (tag, row) => findSpan("receipts", receiptKey({ tag, row })),
    excludes(requestId, digest) {
      const entry = candidates(requestId).find(({ writes }) => writes.has(requestId));
      const known = entry?.writes.get(requestId)?.digest;
      return known === undefined ? entry?.legacyDigests?.has(digest) === false : known !== digest;
    },
    findOutcome(id) {
      const found = candidates(id).flatMap(({ outcomes }) => outcomes.filter((outcome) => outcome.id === id));
      // After a merge there can be two outcomes. The commit wins, because a fragment that forgot it presumes an abort.
      return found.find(({ isCommitted }) => isCommitted) ?? found[0];
    },
    add(record) {
      const { lsn, stampMs, requests, changes } = record;
      const writes: StoreWrite[] = [];
      if (slotsOf(requests) > 0) {
        put(record);
        writes.push({ key: windowKey(fragment, lsn), value: encodeWindowEntry(stampMs, requests) });
      } else if (requests.horizon === undefined) return writes;
      const results = changes && encodeResults(requests, changes);
      if (results !== undefined) {
        resultSizes.add(lsn, results.length);
        writes.push({ key: windowKey(fragment, resultsNumber(lsn)), value: results });
      }
      evict(requests.horizon ?? horizonBySlots(record), writes);
      return writes;
    },
    restore(number, stored) {
      if (isResultsNumber(number)) return void resultSizes.add(resultsNumber(number), stored.length);
      const entry = decodeWindowEntry(stored);
      if (entry !== undefined) put({ lsn: number, ...entry });
      return entry?.stampMs;
    },
  };
}

export const keepsAll: Horizon = { idsLsn: 0, resultsLsn: 0 };

export function isExpired(stampMs: number, newestMs: number): boolean {
  return stampMs < newestMs - limits.requestWindowMs;
}

function addToIndex(byHash: Map<number, number | readonly number[]>, hash: number, lsn: number): void {
  const known = byHash.get(hash);
  if (known === undefined || known === lsn) byHash.set(hash, lsn);
  else byHash.set(hash, [...(typeof known === "number" ? [known] : known.filter((one) => one !== lsn)), lsn]);
}

function removeFromIndex(byHash: Map<number, number | readonly number[]>, hash: number, lsn: number): void {
  const known = byHash.get(hash);
  if (known === lsn) byHash.delete(hash);
  else if (typeof known === "object") {
    const left = known.filter((one) => one !== lsn);
    if (left.length > 1) byHash.set(hash, left);
    else if (left[0] === undefined) byHash.delete(hash);
    else byHash.set(hash, left[0]);
  }
}

/** An entry is the msgpack array `[stampMs, sections]`, or `[stampMs, marks]` in the legacy format. */
export function encodeWindowEntry(stampMs: number, { writes, receipts, outcomes, legacyMarks }: RequestSet): Bytes {
  if (legacyMarks !== undefined) return packTransient([stampMs, marksToArrays(legacyMarks)]);
  const requests = { writes, receipts, outcomes, legacyMarks };
  const size = sectionsBytes(requests);
  if (stampMs >= 2 ** 32 && size < 2 ** 16) return encodeUsualEntry(stampMs, requests, size);
  const sections = allocate(size);
  writeSections(sections, 0, requests);
  return packTransient([stampMs, sections]);
}

const msgpackTypes = { pair: 0x92, float64: 0xcb, bin8: 0xc4, bin16: 0xc5 } as const;
const float = new DataView(new ArrayBuffer(8));

/** Produces the same bytes as the packer in one pass, because every replica does this for every record. */
function encodeUsualEntry(stampMs: number, requests: RequestSet, size: number): Bytes {
  const isShort = size < 2 ** 8;
  const start = isShort ? 12 : 13;
  const entry = allocate(start + size);
  entry[0] = msgpackTypes.pair;
  entry[1] = msgpackTypes.float64;
  float.setFloat64(0, stampMs);
  for (let at = 0; at < 8; at++) entry[2 + at] = float.getUint8(at);
  entry[10] = isShort ? msgpackTypes.bin8 : msgpackTypes.bin16;
  if (!isShort) entry[11] = size >>> 8;
  entry[start - 1] = size & 0xff;
  writeSections(entry, start, requests);
  return entry;
}

/** Returns undefined if the entry is corrupt. */
export function decodeWindowEntry(bytes: Bytes): Pick<FragmentRecord, "stampMs" | "requests"> | undefined {
  const entry = unpack(bytes);
  if (!entry.ok || !Array.isArray(entry.value)) return undefined;
  const [stampMs, body] = entry.value as [unknown, unknown];
  if (typeof stampMs !== "number") return undefined;
  if (!(body instanceof Uint8Array)) {
    const marks = marksFromArrays(body);
    return marks && { stampMs, requests: decodeMarks(marks) };
  }
  try {
    return { stampMs, requests: new SectionReader(body, 0).read() };
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}
