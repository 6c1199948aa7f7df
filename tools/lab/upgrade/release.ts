// Provides builds of earlier commits, for the upgrade check and for benchmarks.

import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { printProgress } from "../live/figures.js";

export const run = promisify(execFile);
export const currentBuild = fileURLToPath(new URL("../../../../", import.meta.url));
/** Release 0.4. */
export const previousCommit = "d72d2754";

export function scriptOf(build: string, name: "start" | "foreshard"): string {
  return join(build, "dist", "scripts", `${name}.js`);
}

export function existingBuild(folder: string): string {
  if (!existsSync(scriptOf(folder, "start"))) throw new Error(`${folder} is not built; run npm ci in it`);
  return resolve(folder);
}

/** Extracts a commit from this repository's history into `folder`, and builds it with its own dependencies. */
export async function buildCommit(commit: string, folder: string): Promise<string> {
  const hash = await resolveCommit(commit);
  printProgress(`building ${commit}`);
  await mkdir(folder, { recursive: true });
  const archive = `${folder}.tar`;
  await run("git", ["archive", "--output", archive, hash], { cwd: currentBuild });
  await run("tar", ["-xf", archive], { cwd: folder });
  await rm(archive);
  await run("npm", ["ci", "--no-audit", "--no-fund"], { cwd: folder });
  await run("npm", ["run", "build"], { cwd: folder });
  return folder;
}

/** Like `buildCommit`, but keeps the build in the user's cache folder. An interrupted build is repeated. */
export async function cachedBuild(commit: string): Promise<string> {
  const cache = process.env.XDG_CACHE_HOME || join(homedir(), ".cache");
  const folder = resolve(cache, "foreshard", "builds", await resolveCommit(commit));
  const marker = join(folder, ".complete");
  if (existsSync(marker)) return folder;
  await rm(folder, { recursive: true, force: true });
  await buildCommit(commit, folder);
  await writeFile(marker, "");
  return folder;
}

/** Returns the full hash of a git revision. */
export async function resolveCommit(revision: string): Promise<string> {
  const args = ["rev-parse", "--verify", "--end-of-options", `${revision}^{commit}`];
  const { stdout } = await run("git", args, { cwd: currentBuild }).catch(() => {
    throw new Error(`git cannot find the commit ${revision}; check the name, or fetch the full history`);
  });
  return stdout.trim();
}
