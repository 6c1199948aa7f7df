// Opens the place to which a password goes before the password exists, so that a bad place changes nothing.
// A file is replaced atomically where that is possible. It is overwritten if a new file would not reach its readers:
// it has further names, is mounted, is a pipe or device, or its owner cannot be kept.

import { randomUUID } from "node:crypto";
import { constants, fstatSync, type Stats, writeFileSync } from "node:fs";
import { type FileHandle, open, readlink, realpath, rm, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { renameDurably } from "../../cluster/platform/durable-file.js";
import { UsageError } from "./failure.js";

export interface SecretDestination {
  /** Undefined for standard output and standard error. */
  readonly path?: string;
  write(text: string): Promise<void>;
  close?(): Promise<void>;
}

const privateMode = 0o600;
/** Written in advance, so that a full disk is noticed in time. */
const reservedBytes = 4096;

/** Bypasses the streams of `process`, whose errors end the program. */
export function standardStream(descriptor: 1 | 2): SecretDestination {
  return { write: async (text) => writeFileSync(descriptor, text) };
}

export async function openSecretFile(given: string): Promise<SecretDestination> {
  const path = resolve(given);
  try {
    const facts = await stat(path).catch((error) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));
    const stream = ([1, 2] as const).find((descriptor) => isSameFile(facts, fstatSync(descriptor)));
    if (stream !== undefined) return standardStream(stream);
    if (facts === undefined && given.endsWith("/")) throw new Error("it names a folder");
    if (facts === undefined) return await replacing(path, undefined);
    if (!facts.isFile() || facts.nlink > 1) return await overwriting(path);
    return await replacing(path, facts).catch(() => overwriting(path));
  } catch (error) {
    const why = error instanceof Error ? error.message.replace(/^\w+: |, \w+( '.*')?$/gs, "") : String(error);
    throw new UsageError(`${path} cannot be written (${why}), so nothing was changed; choose another file with --out`);
  }
}

function isSameFile(one: Stats | undefined, other: Stats): boolean {
  return one?.dev === other.dev && one.ino === other.ino;
}

async function replacing(path: string, existing: Stats | undefined): Promise<SecretDestination> {
  const target = await linkTarget(path);
  const draft = resolve(dirname(target), `.foreshard-${randomUUID()}`);
  const file = await open(draft, "wx", privateMode);
  const close = (): Promise<void> => file.close().finally(() => rm(draft, { force: true }));
  try {
    if (existing !== undefined && existing.uid !== process.getuid?.()) await file.chown(existing.uid, existing.gid);
    await fill(file, " ".repeat(reservedBytes));
  } catch (error) {
    await close();
    throw error;
  }
  const write = async (text: string): Promise<void> => {
    await fill(file, text);
    await renameDurably(draft, target).catch(async () => {
      const mounted = await overwriting(path);
      await mounted.write(text).finally(mounted.close);
    });
  };
  return { path, write, close };
}

/** Follows symbolic links, even to a file that does not exist yet. */
async function linkTarget(path: string): Promise<string> {
  const next = await readlink(path).catch(() => undefined);
  return next === undefined ? path : linkTarget(resolve(await realpath(dirname(path)), next));
}

async function overwriting(path: string): Promise<SecretDestination> {
  const file = await open(path, constants.O_WRONLY);
  const facts = await file.stat();
  // Another user's file may be writable although its mode is not.
  if (facts.isFile() && (facts.mode & 0o077) !== 0)
    await file.chmod(privateMode).catch((error) => file.close().then(() => Promise.reject(error)));
  return {
    path,
    write: (text) => (facts.isFile() ? fill(file, text) : file.writeFile(text)),
    close: () => file.close(),
  };
}

async function fill(file: FileHandle, text: string): Promise<void> {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length;) at += (await file.write(bytes, at, bytes.length - at, at)).bytesWritten;
  await file.truncate(bytes.length);
  await file.sync();
}
