// Tests a server's conditional writes, on which every exclusion of another writer depends.

import { randomUUID } from "node:crypto";
import { isOtherWriter, refusal } from "../faults.js";
import { pathIn } from "./location.js";
import { deleteObject, putObject } from "./s3-objects.js";
import { Fence } from "./storage.js";

/** The object is removed afterwards, unless the process is killed. */
export const probeName = /^probe\.[0-9a-f-]{36}$/;

/** Throws unless a current condition succeeds and a stale one fails. */
export async function probeConditions(folder: string): Promise<void> {
  const path = pathIn(folder, `probe.${randomUUID()}`);
  let writes = 0;
  const isAccepted = (fence: Fence): Promise<boolean> =>
    putObject(path, Buffer.from(String(++writes)), fence).then(
      () => true,
      (error: unknown) => (isOtherWriter(error) ? false : Promise.reject(error)),
    );
  const flaw = await flawOf(isAccepted);
  await deleteObject(path);
  if (flaw !== undefined)
    throw refusal(
      `the server of ${folder} ${flaw}, so two backups could overwrite each other: use a server that supports conditional writes, or a folder`,
    );
}

async function flawOf(isAccepted: (fence: Fence) => Promise<boolean>): Promise<string | undefined> {
  const fence = new Fence();
  if (!(await isAccepted(fence))) return "rejects a valid If-None-Match";
  if (await isAccepted(new Fence())) return "ignores If-None-Match";
  const stale = Object.assign(new Fence(), fence);
  if (!(await isAccepted(fence))) return "rejects a valid If-Match";
  return (await isAccepted(stale)) ? "ignores If-Match" : undefined;
}
