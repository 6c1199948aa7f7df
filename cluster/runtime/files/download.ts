// Fetches the files of one checkpoint into a folder, in pieces. A lost or damaged piece is requested again.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { FetchProgress } from "../../../src/base/kernel/effect.js";
import { syncFolder } from "../../platform/durable-file.js";
import { ask, FileCursor, forEachPiece, type Link, triesPerRequest } from "./link.js";
import { PieceWriter, sync, withFile } from "./piece-writer.js";
import { type FileList, fileList, valueIn } from "./protocol.js";

export interface DownloadLink extends Link {
  /** Waits until the node's background budget allows this many bytes. */
  pace?(bytes: number): Promise<void>;
}

/** Covers the start of the source's thread, and the flush before its checkpoint. */
const triesToList = 200;
const listTimeoutMs = 30_000;

export async function listFiles(link: Link, name: string): Promise<FileList> {
  const endMs = performance.now() + listTimeoutMs;
  for (let tries = 0; tries < triesToList && performance.now() < endMs; tries++) {
    const payload = await ask(link, { kind: "list", name });
    const files = fileList.parse(valueIn(payload) ?? null);
    if (files !== null) return files;
    await sleep(link.retryMs);
  }
  throw new Error("the source has not listed its files");
}

export class Download {
  private cursor: FileCursor | undefined;
  private readonly writer = new PieceWriter();

  /** `files` defaults to all of the checkpoint. */
  constructor(
    private readonly link: DownloadLink,
    private readonly name: string,
    private readonly folder: string,
    private readonly files?: FileList,
  ) {}

  /** Fetches and syncs up to `maxBytes` more. Rejects if the transfer has failed. */
  async advance(maxBytes: number): Promise<Exclude<FetchProgress, { failure: string }>> {
    const { link, name, folder } = this;
    this.cursor ??= new FileCursor(this.files ?? (await listFiles(link, name)));
    mkdirSync(folder, { recursive: true });
    if (await this.cursor.advance(maxBytes, (file, from, to) => this.copy(file, from, to))) {
      await syncFolder(folder);
      link.request({ kind: "done", name }).catch(() => undefined);
    }
    return { bytes: this.cursor.bytes, totalBytes: this.cursor.totalBytes };
  }

  private copy(file: string, from: number, to: number): Promise<void> {
    return withFile(join(this.folder, file), async (fd) => {
      await forEachPiece(this.link, from, to, async (offset, length) => {
        await this.link.pace?.(length);
        await this.writer.write(fd, await this.read(file, offset, length), offset);
      });
      await sync(fd);
    });
  }

  private async read(file: string, offset: number, length: number): Promise<Bytes> {
    for (let tries = 0; tries < triesPerRequest; tries++) {
      const piece = await ask(this.link, { kind: "read", name: this.name, file, offset, length });
      if (piece?.length === length) return piece;
      await sleep(this.link.retryMs);
    }
    throw new Error(`the source has not sent ${file} intact`);
  }
}
