// Task handler of a Piscina thread. Runs a job by name and returns a result; it never throws.

import { move, transferableSymbol, valueSymbol } from "piscina";
import { fail, type Result } from "../../../src/base/kernel/fault.js";
import { isFields } from "../../../src/base/kernel/fields.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import type { Store } from "../../../src/data/fragment/store.js";
import { loadHash } from "../../platform/hash.js";
import { jobs, storeJobs } from "./jobs.js";
import { type StoreToRead, withStoreSnapshot } from "./store-reader.js";
import { buffersIn } from "./transfer.js";

export interface Task {
  readonly job: string;
  readonly input: unknown;
  /** Set for jobs that read a node's store. */
  readonly store?: StoreToRead;
}

let hash: Promise<Hash> | undefined;

export default async function compute(task: Task): Promise<unknown> {
  const result = await run(task);
  const buffers = buffersIn(result);
  if (buffers.length === 0) return result;
  return move({
    get [transferableSymbol]() {
      return buffers;
    },
    get [valueSymbol]() {
      return result;
    },
  });
}

async function run({ job, input, store }: Task): Promise<Result<unknown>> {
  hash ??= loadHash();
  try {
    const hashing = await hash;
    if (store === undefined) return (await jobNamed(jobs, job)?.(input, hashing)) ?? unknownJob(job);
    const work = jobNamed(storeJobs, job);
    if (work === undefined) return unknownJob(job);
    const fragment = isFields(input) && typeof input.fragment === "number" ? input.fragment : 0;
    const read = (rows: Store, stopped: () => boolean) => work.run(input, hashing, rows, stopped);
    return await withStoreSnapshot(store, fragment, read, work.purpose);
  } catch (error) {
    return fail("INTERNAL", `the job ${job} failed: ${error instanceof Error ? error.message : String(error)}`);
  }
}

function jobNamed<J>(table: Readonly<Record<string, J>>, name: string): J | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined;
}

function unknownJob(job: string): Result<never> {
  return fail("INTERNAL", `unknown job ${job}`);
}
