// Gives one running cluster exclusive use of its data folder.
// A kernel lock decides. The file `lock` names the holder, and excludes processes that have no kernel lock: earlier
// releases, and systems without flock. Such a holder counts only while its pid and start time match a live process.

import { link, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { takeKernelLock } from "./kernel-lock.js";
import { processMark } from "./process-mark.js";

const schema = z.object({ pid: z.number().int(), mark: z.string(), hasKernelLock: z.boolean().optional() });
const maxAttempts = 5;

/** Returns a function that releases the lock. */
export async function lockFolder(folder: string): Promise<Result<() => Promise<void>>> {
  const kernel = takeKernelLock(folder);
  if (kernel.state === "busy") {
    const text = await readFile(join(folder, "lock"), "utf8").catch(() => "");
    return alreadyRunning(folder, await livingHolder(text, false));
  }
  if (kernel.state === "unsupported") {
    const warning = `${folder} is not protected against a second cluster in another container (${kernel.why})`;
    process.emitWarning(`${warning}; install flock (util-linux) and use a local file system`, "ForeshardWarning");
    return takeLockFile(folder, false);
  }
  let file: Result<() => Promise<void>> | undefined;
  try {
    file = await takeLockFile(folder, true);
    if (!file.ok) return file;
    const removeFile = file.value;
    return ok(() => removeFile().finally(kernel.release));
  } finally {
    if (file?.ok !== true) kernel.release();
  }
}

function alreadyRunning(folder: string, pid: number | undefined): Result<never> {
  const holder = pid === undefined ? "still starting, or in another container" : `pid ${pid}`;
  const message = `a cluster is already running on ${folder} (${holder}): stop it, or choose another folder with --data-dir`;
  return fail("ALREADY_RUNNING", message, pid === undefined ? undefined : { pid });
}

async function takeLockFile(folder: string, hasKernelLock: boolean): Promise<Result<() => Promise<void>>> {
  const path = join(folder, "lock");
  const mine = JSON.stringify({ pid: process.pid, mark: (await processMark(process.pid)) ?? "", hasKernelLock });
  const draft = `${path}.${process.pid}`;
  await writeFile(draft, mine, { mode: 0o600 });
  try {
    for (let tries = 0; tries < maxAttempts; tries++) {
      if (await claim(draft, path)) return ok(() => release(path, mine));
      const held = await readFile(path, "utf8").catch(() => "");
      const holder = await livingHolder(held, hasKernelLock);
      if (holder !== undefined) return alreadyRunning(folder, holder);
      await removeStale(path, held, draft);
    }
    return fail("DATA_DIR", `the lock ${path} is contended: try again`);
  } finally {
    await rm(draft, { force: true });
  }
}

/** link(2) is atomic and fails if the target exists. */
async function claim(draft: string, path: string): Promise<boolean> {
  return link(draft, path).then(
    () => true,
    () => false,
  );
}

async function livingHolder(text: string, hasKernelLock: boolean): Promise<number | undefined> {
  const found = schema.safeParse(valueOfJson(text));
  if (!found.success) return undefined;
  // This process holds the kernel lock, so a file that also claims it is stale or was copied from another folder.
  if (hasKernelLock && found.data.hasKernelLock === true) return undefined;
  const mark = await processMark(found.data.pid);
  return mark !== undefined && mark === found.data.mark ? found.data.pid : undefined;
}

/** Removes the stale lock file, unless another process has replaced it since it was read. */
async function removeStale(path: string, stale: string, draft: string): Promise<void> {
  const aside = `${draft}.stale`;
  const moved = await rename(path, aside).then(
    () => true,
    () => false,
  );
  if (!moved) return;
  if ((await readFile(aside, "utf8").catch(() => stale)) !== stale) await claim(aside, path);
  await rm(aside, { force: true });
}

async function release(path: string, mine: string): Promise<void> {
  if ((await readFile(path, "utf8").catch(() => "")) === mine) await rm(path, { force: true });
}
