// Copies the rows of a replica as the files of its store, where both nodes can. The files replace all further chunks of
// rows: they are one large chunk, as fuzzy as the others, and the request window and the log follow as usual.
// - The source offers its files after the first chunk of a session, which has fixed the range and the starting LSN.
// - The cursor passes the rows only once the files are durable, because reads do not see them earlier.
// - After any failure, the copy continues with chunks.

import type { CopyChunk, FileOffer, PeerAnswer, PeerRequest } from "../../../src/api/protocol/peer.js";
import { copyBytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { AskOutcome, Effect, Effects, FetchProgress, ReplyTo } from "../../../src/base/kernel/effect.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { rowsPart, windowKeyspace } from "../../../src/data/fragment/chunk.js";
import { isCovered } from "../../../src/data/fragment/index-coverage.js";
import { hasExpiryKey, rowRange } from "../../../src/data/fragment/layout.js";
import { sameRange } from "../../../src/data/fragment/range.js";
import { metadataWrite } from "../../../src/data/fragment/replica.js";
import { mayHaveOrphans } from "../../../src/data/indexes/orphans.js";
import { wake } from "../core/messages.js";
import { indexesOf, publishStatus, readPeerAnswer } from "../core/shard.js";
import { unvalidatedDefs } from "../indexes/index.js";
import { adoptLocks, lockEntries } from "../locks/index.js";
import { trackExpiry } from "../upkeep/index.js";
import type { Commit } from "./apply-chunk.js";
import { originOf } from "./read-ahead.js";
import { $copies, type CopyRun, type FileFetch, type WithCopies } from "./state.js";

/** The locks must fit into the offer. */
const maxLockBytes = 128 * 1024;
const lockOverheadBytes = 32;
/** One effect fetches what the copy's ceiling allows in this time, up to `maxSliceBytes`. */
const sliceMs = 250;
const maxSliceBytes = 16 * 1024 * 1024;

/** Whether the replica's files have all that a destination would derive from its rows. */
export function mayOfferFiles(state: WithCopies): boolean {
  const { replica, wiring } = state;
  if (wiring.store.hasFiles?.(rowRange(replica.prefix, replica.range)) !== true) return false;
  let lockBytes = 0;
  for (const { at } of lockEntries(state).values()) lockBytes += at.length + lockOverheadBytes;
  return (
    lockBytes <= maxLockBytes &&
    replica.indexes.every(({ index }) => isCovered(replica.indexes, index)) &&
    !mayHaveOrphans(wiring.store, replica.prefix, replica.range)
  );
}

/** The checkpoint has exactly the commits so far, which the reply describes. */
export function offerFiles(state: WithCopies, name: string, to: ReplyTo): Effects {
  const { replica, wiring } = state;
  const { lsn, hash, shape } = originOf(replica);
  const files: FileOffer = {
    ...{ lsn, hash, shape, indexes: replica.indexes.map(({ index }) => index) },
    locks: Array.from(lockEntries(state).values(), ({ at, isHeld, writes }) => ({ at, isHeld, writes })),
    mayExpire: wiring.store.get(hasExpiryKey(replica.prefix)) !== undefined,
  };
  return [
    { kind: "offerFiles", name, rows: rowRange(replica.prefix, replica.range) },
    { kind: "reply", to, body: { files, rows: replica.rows - files.locks.length } satisfies PeerAnswer },
  ];
}

/** Call for the first chunk of a session. */
export function startFetch(state: WithCopies, copy: CopyRun, chunk: CopyChunk, { random }: Context): void {
  const { replica, wiring } = state;
  if (chunk.hasFiles !== true || wiring.store.takesFiles?.() !== true || chunk.nextCursor[0] !== rowsPart) return;
  // A new replica may have applied the first records of the log. Most rows would then be sent one by one anyway.
  if (replica.place === undefined && (copy.delta?.localBytes ?? chunk.bytes) < chunk.bytes / 2) copy.delta = undefined;
  if (copy.delta !== undefined) return;
  copy.files = { name: random.hex(8), ticket: 0, offer: undefined, dueMs: 0, isAttached: false };
}

/** Asks for the offer or the next slice, unless that is outstanding or would exceed the ceiling. */
export function fetchMore(state: WithCopies, copy: CopyRun, fetch: FileFetch): Effects {
  const { config, stepAtMs } = state;
  if (fetch.ticket !== 0 || fetch.isAttached) return [];
  if (stepAtMs < fetch.dueMs) return [wake("copy", Math.ceil(fetch.dueMs - stepAtMs))];
  fetch.ticket = state.tickets.asks.issue("chunk");
  const { name, ticket } = fetch;
  if (fetch.offer === undefined) {
    const body: PeerRequest = { kind: "files", fragment: config.fragment, name };
    return [{ kind: "ask", subject: subjects.peer(copy.source), body, timeoutMs: config.timing.askTimeoutMs, ticket }];
  }
  const { ceilingBytesPerS } = copy.pace.limits;
  const maxBytes = Math.min(maxSliceBytes, Math.ceil((ceilingBytesPerS * sliceMs) / 1000));
  fetch.dueMs = stepAtMs + (1000 * maxBytes) / ceilingBytesPerS;
  return [{ kind: "fetchFiles", source: copy.source, name, maxBytes, ticket }];
}

/** Returns the commit that attaches the files once they are complete, and a warning if they are given up. */
export function onFetchAnswer(
  state: WithCopies,
  copy: CopyRun,
  fetch: FileFetch,
  outcome: AskOutcome,
): Commit | Extract<Effect, { kind: "log" }> | undefined {
  fetch.ticket = 0;
  const result = fetch.offer === undefined ? takeOffer(state, fetch, outcome) : takeSlice(state, copy, fetch, outcome);
  if (typeof result !== "string") return result;
  copy.files = undefined;
  const fields = { fragment: state.config.fragment, source: copy.source, why: result };
  return { kind: "log", level: "info", event: "filesNotCopied", fields };
}

function takeOffer(state: WithCopies, fetch: FileFetch, outcome: AskOutcome): string | undefined {
  const answer = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (answer?.ok !== true || !("files" in answer.value)) return "the source offers none";
  fetch.offer = answer.value.files;
  return problemOf(state, fetch.offer);
}

function takeSlice(
  state: WithCopies,
  copy: CopyRun,
  fetch: FileFetch,
  outcome: AskOutcome,
): Commit | string | undefined {
  const progress = outcome.kind === "answer" ? (outcome.body as FetchProgress) : { failure: "the transfer has ended" };
  if ("failure" in progress) return progress.failure;
  const share = progress.bytes / progress.totalBytes;
  state.replica.rows = Math.max(state.replica.rows, Math.round(share * copy.totalRows));
  state.replica.bytes = Math.max(state.replica.bytes, Math.round(share * copy.totalBytes));
  state.wiring.load.pacer?.onChunk();
  state[$copies].copiedChunks++;
  publishStatus(state);
  if (progress.bytes < progress.totalBytes || fetch.offer === undefined) return undefined;
  return problemOf(state, fetch.offer) ?? attach(state, fetch, fetch.offer);
}

/** The search for duplicates needs the rows one by one. */
function problemOf(state: WithCopies, { lsn, shape, indexes }: FileOffer): string | undefined {
  const { replica } = state;
  const own = indexesOf(state);
  const defs = own?.defs ?? [];
  if (replica.place === undefined || lsn < replica.place.lsn || !sameRange(shape, replica.range))
    return "the source has changed";
  if (defs.length !== indexes.length || defs.some(({ id }) => !indexes.includes(id))) return "the indexes differ";
  return own !== undefined && unvalidatedDefs(own).length > 0 ? "a unique index is being validated" : undefined;
}

function attach(state: WithCopies, fetch: FileFetch, offer: FileOffer): Commit {
  const { replica } = state;
  if (offer.lsn >= replica.wholeLsn) replica.wholeHash = copyBytes(offer.hash);
  replica.wholeLsn = Math.max(replica.wholeLsn, offer.lsn);
  replica.place &&= { ...replica.place, cursor: emptyBytes };
  fetch.isAttached = true;
  const rows = rowRange(replica.prefix, replica.range);
  const writes = [...adoptLocks(state, offer.locks), ...(offer.mayExpire ? trackExpiry(state, 0) : [])];
  return {
    kind: "commit",
    writes: [...writes, metadataWrite(replica)],
    clears: [rows],
    files: { name: fetch.name, rows },
  };
}

/** Call once all commits of the copy are durable. The next chunk stores the cursor. */
export function endFetch({ config }: WithCopies, copy: CopyRun): Effects {
  if (copy.files?.isAttached !== true) return [];
  copy.files = undefined;
  copy.cursor = Uint8Array.of(windowKeyspace);
  return [
    { kind: "log", level: "info", event: "filesCopied", fields: { fragment: config.fragment, source: copy.source } },
  ];
}
