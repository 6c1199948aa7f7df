// The table of jobs that worker threads can run. A job is a pure function of its input.
// - A job decodes its own input and returns faults as values, because errors lose their fields between threads.

import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { isFields } from "../../../src/base/kernel/fields.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { type ChunksRequest, chunksJob, readChunks } from "../../../src/data/fragment/chunk-reader.js";
import { type DigestRequest, digestJob, digestTree } from "../../../src/data/fragment/digest.js";
import type { Store } from "../../../src/data/fragment/store.js";
import { indexingSteps, prepareIndexes } from "../../../src/data/indexes/entries.js";
import { writeChecksum } from "../../store/checksum.js";
import type { ReadPurpose } from "./store-reader.js";

export type Job = (input: unknown, hash: Hash) => Result<unknown> | Promise<Result<unknown>>;
export interface StoreJob {
  /** `stopped` returns true when the host is shutting down and the job should abort. */
  run(input: unknown, hash: Hash, store: Store, stopped: () => boolean): Result<unknown>;
  readonly purpose: ReadPurpose;
}

export const jobs: Readonly<Record<string, Job>> = {
  digest,
  // Forecasting code is loaded lazily, because a node's threads never need it.
  refitSeries: async (input) => (await import("./forecast-jobs.js")).refitJob(input),
  rebuildSeries: async (input) => (await import("./forecast-jobs.js")).rebuildJob(input),
  poolSeries: async (input) => (await import("./forecast-jobs.js")).poolJob(input),
  gatherCurves: async (input) => (await import("./forecast-jobs.js")).gatherJob(input),
  tryPolicies: async (input, hash) => (await import("./trial-job.js")).trialJob(input, hash),
};
export const storeJobs: Readonly<Record<string, StoreJob>> = {
  [digestJob]: { run: fragmentDigest, purpose: "compare" },
  [chunksJob]: { run: copyChunks, purpose: "copy" },
};

function copyChunks(input: unknown, hash: Hash, store: Store): Result<unknown> {
  if (!isChunksRequest(input))
    return fail("BAD_REQUEST", `${chunksJob} expects {fragment, lsn, cursor, maxBytes, count, prefix}`);
  const stepsOf = input.indexes && indexingSteps.bind(undefined, prepareIndexes(input.indexes));
  const read = readChunks(store, input, hash, writeChecksum, stepsOf);
  // Naming the blocks' buffers has them transferred instead of copied.
  return read.ok ? ok({ ...read.value, buffers: read.value.chunks.map(({ block }) => block.buffer) }) : read;
}

function isChunksRequest(input: unknown): input is ChunksRequest {
  if (!isFields(input)) return false;
  const { fragment, lsn, cursor, maxBytes, count, prefix } = input;
  return cursor instanceof Uint8Array && [fragment, lsn, maxBytes, count, prefix ?? 0].every(Number.isInteger);
}

function fragmentDigest(input: unknown, hash: Hash, store: Store, stopped: () => boolean): Result<unknown> {
  const request = decodeRequest(input);
  return request === undefined
    ? fail("BAD_REQUEST", `${digestJob} expects {fragment, lsn}`)
    : digestTree(store, request, hash, stopped);
}

function decodeRequest(input: unknown): DigestRequest | undefined {
  if (!isFields(input)) return undefined;
  const { fragment, lsn, sumOf } = input;
  if (sumOf !== undefined && sumOf !== "buckets" && sumOf !== "rows") return undefined;
  return typeof fragment === "number" && typeof lsn === "number" ? { fragment, lsn, sumOf } : undefined;
}

/** XXH64 over the length and hash of each chunk in `{chunks: bytes[]}`, as 16 hex digits. */
function digest(input: unknown, hash: Hash): Result<string> {
  const chunks = chunksOf(input);
  if (chunks === undefined) return fail("BAD_REQUEST", "digest expects {chunks: [bytes, …]}");
  const view = Buffer.alloc(chunks.length * 12);
  chunks.forEach((chunk, index) => {
    view.writeUInt32LE(chunk.byteLength, index * 12);
    view.writeBigUInt64LE(hash.h64(chunk), index * 12 + 4);
  });
  return ok(hash.h64(view).toString(16).padStart(16, "0"));
}

function chunksOf(input: unknown): readonly Uint8Array[] | undefined {
  if (typeof input !== "object" || input === null || !("chunks" in input) || !Array.isArray(input.chunks))
    return undefined;
  const chunks: readonly unknown[] = input.chunks;
  const bytes = chunks.filter((chunk) => chunk instanceof Uint8Array);
  return bytes.length === chunks.length ? bytes : undefined;
}
