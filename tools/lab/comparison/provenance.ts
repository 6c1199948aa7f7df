// Identifies the code, programs and hardware that produced a result.

import { readFile } from "node:fs/promises";
import { availableParallelism, cpus, release, totalmem, type } from "node:os";
import { join } from "node:path";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import { currentBuild, run } from "../upgrade/release.js";
import type { Origin } from "./markdown.js";

export async function provenance(): Promise<Omit<Origin, "command">> {
  const { version }: { version: string } = JSON.parse(await readFile(join(currentBuild, "package.json"), "utf8"));
  const hardware = [
    `${availableParallelism()} cores (${cpus()[0]?.model.trim()})`,
    `${Math.round(totalmem() / 2 ** 30)} GiB`,
    `${type()} ${release().split(".", 2).join(".")}`,
    `Node ${process.versions.node}`,
    await natsVersion(),
  ].join(", ");
  const commit = await currentCommit().catch(() => "unknown");
  return { version, commit, date: new Date().toISOString().slice(0, 10), hardware };
}

/** Ends with `-dirty` if anything but documentation has uncommitted changes. */
async function currentCommit(): Promise<string> {
  const git = async (...args: string[]): Promise<string> => (await run("git", args, { cwd: currentBuild })).stdout;
  const changes = await git("status", "--porcelain", "--untracked-files=no", "--", ":!docs", ":!*.md");
  return (await git("rev-parse", "HEAD")).slice(0, 8) + (changes === "" ? "" : "-dirty");
}

export async function versionOf(program: string): Promise<string> {
  return /\d+(\.\d+)+/.exec((await run(program, ["--version"])).stdout)?.[0] ?? "(unknown version)";
}

export async function natsVersion(): Promise<string> {
  const found = await findBinary(undefined);
  if (!found.ok) throw new Error(found.fault.message);
  return `nats-server ${await versionOf(found.value.path)}`;
}
