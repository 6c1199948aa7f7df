// Export destinations: standard output, or a file that is created atomically and compressed if its name ends in `.gz`.

import { once } from "node:events";
import { type FileHandle, open, rm } from "node:fs/promises";
import type { Writable } from "node:stream";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { renameDurably } from "../../cluster/platform/durable-file.js";

/** Each chunk is a gzip member of its own (RFC 1952), so that a compressed file can also be continued. */
const chunkChars = 1024 * 1024;

export interface Sink {
  /** Applies backpressure, and rejects on a write error. */
  write(text: string): Promise<void>;
  /** Syncs the output and renames the file to its final name. */
  finish(): Promise<void>;
  /** Removes the partial file. */
  discard(): Promise<void>;
}

export function standardOutput(): Sink {
  // Mask control characters on a terminal to prevent escape sequence injection. Pipes get the data unchanged.
  const shown = process.stdout.isTTY === true ? (text: string) => text.replace(/[^\P{Cc}\n\t]/gu, "·") : undefined;
  return {
    write: (text) => put(process.stdout, shown?.(text) ?? text),
    finish: () => Promise.resolve(),
    discard: () => Promise.resolve(),
  };
}

export function fileSink(path: string): Sink {
  return new FileSink(path, 0);
}

export function draftOf(path: string): string {
  return `${path}.part`;
}

export class FileSink implements Sink {
  private file: FileHandle | undefined;
  private pending = "";

  /** Continues after the first `bytes` of the partial file. */
  constructor(
    private readonly path: string,
    private bytes: number,
  ) {}

  async write(text: string): Promise<void> {
    this.pending += text;
    if (this.pending.length >= chunkChars) await this.flush();
  }

  /** Makes everything durable, and returns a size from which the file can be continued. */
  async sync(): Promise<number> {
    await (await this.flush()).sync();
    return this.bytes;
  }

  async finish(): Promise<void> {
    await this.sync();
    await this.close();
    await renameDurably(draftOf(this.path), this.path);
  }

  async discard(): Promise<void> {
    await this.close();
    await rm(draftOf(this.path), { force: true });
  }

  /** Keeps the partial file. */
  async close(): Promise<void> {
    await this.file?.close();
  }

  private async flush(): Promise<FileHandle> {
    if (this.file === undefined) {
      this.file = await open(draftOf(this.path), "a");
      await this.file.truncate(this.bytes);
    }
    const chunk = /\.gz$/i.test(this.path) ? await promisify(gzip)(this.pending) : Buffer.from(this.pending);
    this.pending = "";
    await this.file.appendFile(chunk);
    this.bytes += chunk.length;
    return this.file;
  }
}

async function put(stream: Writable, text: string): Promise<void> {
  if (text !== "" && !stream.write(text)) await once(stream, "drain");
}
