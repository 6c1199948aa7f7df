// Opens a cluster's data folder, which is private, has a format version, and is locked by one cluster at a time.
// - A folder in a newer format is left untouched; an older one is migrated when the cluster version is raised.
// - The numbers of log groups and control partitions are fixed at creation. That of servers changes only by growth.
// - `foreshard.json` has a copy, and a start restores either file from the other.

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, realpath, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import * as z from "zod";
import { fixedByFolder } from "../../src/api/options/declarations.js";
import { baseClusterVersion, protocolVersion } from "../../src/base/config/versions.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { writePrivate } from "../nats-server/credentials.js";
import { layoutSchema } from "../nats-server/layout.js";
import { lockFolder } from "./lock.js";
import { type Migration, migrate } from "./migration.js";
import type { StartOptions } from "./options.js";

/** Releases 0.1 and 0.2 can open this format, so a folder keeps it until the cluster version is raised. */
const baseFormat = 1;
const copyName = "foreshard.copy.json";
const dataFormat = formatOf(protocolVersion);
/** Format migrations, oldest first. */
const migrations: readonly Migration[] = [
  { from: 1, what: "cluster version 3", run: async (_, content) => content },
  { from: 2, what: "cluster version 4", run: async (_, content) => content },
  { from: 3, what: "cluster version 5", run: async (_, content) => content },
];

function formatOf(clusterVersion: number): number {
  return baseFormat + clusterVersion - baseClusterVersion;
}

/** The cluster version that the folder had reached when it was opened. */
export function clusterVersionOf({ format }: FolderFacts): number {
  return baseClusterVersion + format - baseFormat;
}

const made = z.object({
  format: z.int().min(baseFormat).max(dataFormat),
  clusterId: z.string(),
  createdMs: z.number(),
  natsServers: z.literal([0, 1, 3]),
  logGroups: z.number().int(),
  controlPartitions: z.number().int(),
  /** The NATS servers, once the cluster has grown. */
  layout: layoutSchema.optional(),
  /** The layout that is being prepared. */
  nextLayout: layoutSchema.optional(),
});

/** Settings that start options cannot change. */
export type FolderFacts = Readonly<z.infer<typeof made>>;

export interface DataDir {
  /** Absolute, with symbolic links resolved. */
  readonly path: string;
  readonly facts: FolderFacts;
  release(): Promise<void>;
}

export type JoinedFacts = Omit<FolderFacts, "format" | "createdMs">;
type Fixed = Pick<StartOptions, "dataDir" | "natsServers" | "logGroups" | "controlPartitions">;

/** `joined` replaces the facts of a new folder. */
export async function openDataDir(options: Fixed, joined?: JoinedFacts): Promise<Result<DataDir>> {
  const path = resolve(options.dataDir);
  const writable = await makeFolder(path);
  if (!writable.ok) return writable;
  const real = await realpath(path);
  const lock = await lockFolder(real);
  if (!lock.ok) return lock;
  const file = join(real, "foreshard.json");
  if (!existsSync(file)) await mirror(join(real, copyName), file);
  const facts = await factsOf(real, options, joined);
  if (facts.ok) {
    await mirror(file, join(real, copyName));
    return ok({ path: real, facts: facts.value, release: lock.value });
  }
  await lock.value();
  return facts;
}

/** Migrates an open folder to the format of a cluster version, after which older releases reject it. */
export async function raiseFormat({ path }: DataDir, clusterVersion = protocolVersion): Promise<Result<unknown>> {
  const file = join(path, "foreshard.json");
  const content = valueOfJson(await readFile(file, "utf8").catch(() => ""));
  const facts = made.safeParse(content).data;
  if (facts === undefined) return fail("DATA_DIR", `${file} is missing or corrupt`);
  const format = Math.max(facts.format, formatOf(clusterVersion));
  const migrated = await migrate({ path, file, content, format, migrations });
  await mirror(file, join(path, copyName));
  return migrated;
}

/** Changes the facts in one durable step. The format must be current, or a migration might write at the same time. */
export async function changeFacts(dataDir: DataDir, changes: Partial<FolderFacts>): Promise<DataDir> {
  const file = join(dataDir.path, "foreshard.json");
  const facts = { ...dataDir.facts, ...changes, format: dataFormat };
  await writePrivate(file, `${JSON.stringify(facts, null, 2)}\n`);
  await mirror(file, join(dataDir.path, copyName));
  return { ...dataDir, facts };
}

/** Failures are ignored, so that a cluster still starts on a full disk. */
async function mirror(from: string, to: string): Promise<void> {
  const [text, known] = await Promise.all([from, to].map((file) => readFile(file, "utf8").catch(() => undefined)));
  if (text !== undefined && text !== known) await writePrivate(to, text).catch(() => undefined);
}

async function makeFolder(path: string): Promise<Result<void>> {
  try {
    await mkdir(path, { recursive: true, mode: 0o700 });
    const probe = join(path, `.write-${process.pid}`);
    await writeFile(probe, "");
    await rm(probe);
    return ok(undefined);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return fail(
      "DATA_DIR",
      `the data folder ${path} cannot be created or written: ${why}; name another with --data-dir`,
    );
  }
}

async function factsOf(path: string, options: Fixed, joined?: JoinedFacts): Promise<Result<FolderFacts>> {
  const file = join(path, "foreshard.json");
  const text = await readFile(file, "utf8").catch(() => undefined);
  if (text === undefined) return makeFacts(path, file, options, joined);
  const stored = valueOfJson(text);
  const content = made.safeParse(stored).success
    ? ok(stored)
    : await migrate({ path, file, content: stored, format: dataFormat, migrations });
  if (!content.ok) return content;
  const found = made.safeParse(content.value);
  if (found.success) return agree(found.data, options, path);
  return fail("DATA_DIR", `${file} is damaged: delete it and start again, which restores it from ${copyName}`);
}

async function makeFacts(
  path: string,
  file: string,
  options: Fixed,
  joined?: JoinedFacts,
): Promise<Result<FolderFacts>> {
  const names = (await readdir(path)).filter((name) => !name.startsWith(".") && !name.startsWith("lock"));
  const foreignFiles: string[] = [];
  for (const name of names) if (!(await isPrepared(path, name))) foreignFiles.push(name);
  const facts: FolderFacts = {
    format: baseFormat,
    clusterId: randomBytes(8).toString("hex"),
    createdMs: Date.now(),
    natsServers: options.natsServers ?? fixedByFolder.natsServers,
    logGroups: options.logGroups ?? fixedByFolder.logGroups,
    controlPartitions: options.controlPartitions ?? fixedByFolder.controlPartitions,
    ...(joined && { ...joined, format: dataFormat }),
  };
  if (foreignFiles.includes("nodes") && foreignFiles.includes("cluster.log"))
    return fail(
      "DATA_DIR",
      `${file} cannot be read, nor restored from ${copyName}. To keep the data, write this to it, with the numbers that the cluster was created with: ${JSON.stringify(facts)}`,
    );
  if (foreignFiles.length > 0)
    return fail(
      "DATA_DIR",
      `${path} holds other files (${foreignFiles.slice(0, 3).join(", ")}) and is not a data folder: name an empty or new one with --data-dir`,
    );
  await writePrivate(file, `${JSON.stringify(facts, null, 2)}\n`);
  return ok(facts);
}

/** True for a `nats` or `nodes` folder without files, which may have been created as a mount point. */
async function isPrepared(path: string, name: string): Promise<boolean> {
  if (name !== "nats" && name !== "nodes") return false;
  const entries = await readdir(join(path, name), { recursive: true, withFileTypes: true }).catch(() => undefined);
  return entries?.every((entry) => entry.isDirectory()) ?? false;
}

function agree(facts: FolderFacts, options: Fixed, path: string): Result<FolderFacts> {
  // The command that started a cluster before it grew must still start it.
  const names = [...(facts.layout ? [] : (["natsServers"] as const)), "logGroups", "controlPartitions"] as const;
  const changed = names.find((name) => options[name] !== undefined && options[name] !== facts[name]);
  if (changed === undefined) return ok(facts);
  const remedy =
    changed === "natsServers" && options.natsServers === 3
      ? "start without the option, and then run: foreshard grow --nats-servers 3"
      : "leave the option out, or name another folder with --data-dir";
  return fail(
    "CONFIG",
    `the data folder ${path} was made with ${changed} ${facts[changed]} and cannot be opened with ${options[changed]}: ${remedy}`,
  );
}
