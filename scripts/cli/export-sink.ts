// Export destinations: standard output, or a file that is created atomically and compressed if its name ends in `.gz`.

import { once } from "node:events";
import { createWriteStream } from "node:fs";
import { rm } from "node:fs/promises";
import { PassThrough, type Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { renameDurably } from "../../cluster/platform/durable-file.js";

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
  const draft = `${path}.part`;
  const head = new PassThrough();
  const file = createWriteStream(draft, { flush: true });
  const written = /\.gz$/i.test(path) ? pipeline(head, createGzip(), file) : pipeline(head, file);
  // Errors surface in `write` and `finish`.
  written.catch(() => undefined);
  return {
    write: (text) => Promise.race([put(head, text), written]),
    async finish() {
      head.end();
      await written;
      await renameDurably(draft, path);
    },
    async discard() {
      head.destroy();
      await written.catch(() => undefined);
      await rm(draft, { force: true });
    },
  };
}

async function put(stream: Writable, text: string): Promise<void> {
  if (text !== "" && !stream.write(text)) await once(stream, "drain");
}
