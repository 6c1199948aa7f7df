// Fetches the files of one checkpoint into a folder, in pieces. A lost or damaged piece is requested again.

import * as fs from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { FetchProgress } from "../../../src/base/kernel/effect.js";
import { unpack } from "../../../src/base/kernel/msgpack.js";
import { syncFolder } from "../../platform/durable-file.js";
import { type FileList, type FileRequest, fileList, payloadOf } from "./protocol.js";

export interface DownloadLink {
  /** Rejects without a reply in time. */
  request(request: FileRequest): Promise<Bytes>;
  /** Waits until the node's background budget allows this many bytes. */
  pace(bytes: number): Promise<void>;
  readonly pieceBytes: number;
  readonly retryMs: number;
}

const piecesInFlight = 4;
const triesPerRequest = 4;
/** Covers the start of the source's thread, and the flush before its checkpoint. */
const triesToList = 100;
/** A larger sync would delay those of the log, which may be on the same file system. */
const syncBytes = 2 * 1024 * 1024;

/** All downloads sync one at a time, because the node's reads need the other threads of libuv's pool. */
let lastSync: Promise<void> = Promise.resolve();

function sync(fd: number): Promise<void> {
  const synced = lastSync.then(() => promisify(fs.fdatasync)(fd));
  lastSync = synced.catch(() => undefined);
  return synced;
}

export class Download {
  private files: FileList | undefined;
  /** The position up to which the files are synced. */
  private file = 0;
  private offset = 0;
  private bytes = 0;

  constructor(
    private readonly link: DownloadLink,
    private readonly name: string,
    private readonly folder: string,
  ) {}

  /** Fetches and syncs up to `maxBytes` more. Rejects if the transfer has failed. */
  async advance(maxBytes: number): Promise<Exclude<FetchProgress, { failure: string }>> {
    this.files ??= await this.list();
    const { files } = this;
    const totalBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
    const endBytes = this.bytes + maxBytes;
    for (let next = files[this.file]; next !== undefined; next = files[this.file]) {
      const end = Math.min(next.bytes, this.offset + endBytes - this.bytes);
      await this.copy(next.file, this.offset, end);
      this.bytes += end - this.offset;
      this.offset = end;
      if (end < next.bytes) return { bytes: this.bytes, totalBytes };
      [this.file, this.offset] = [this.file + 1, 0];
    }
    await syncFolder(this.folder);
    this.link.request({ kind: "done", name: this.name }).catch(() => undefined);
    return { bytes: totalBytes, totalBytes };
  }

  private async list(): Promise<FileList> {
    for (let tries = 0; tries < triesToList; tries++) {
      const payload = await this.ask({ kind: "list", name: this.name });
      const unpacked = payload && unpack(payload);
      const files = unpacked?.ok ? fileList.parse(unpacked.value) : null;
      if (files !== null) {
        fs.mkdirSync(this.folder, { recursive: true });
        return files;
      }
      await sleep(this.link.retryMs);
    }
    throw new Error("the source has not listed its files");
  }

  private async copy(file: string, from: number, to: number): Promise<void> {
    const fd = fs.openSync(join(this.folder, file), from === 0 ? "w" : "r+");
    let [next, unsyncedBytes] = [from, 0];
    const lane = async (): Promise<void> => {
      while (next < to) {
        const [offset, length] = [next, Math.min(this.link.pieceBytes, to - next)];
        next += length;
        await this.link.pace(length);
        const piece = await this.read(file, offset, length);
        for (let done = 0; done < length; ) done += fs.writeSync(fd, piece, done, length - done, offset + done);
        unsyncedBytes += length;
        if (unsyncedBytes < syncBytes) continue;
        unsyncedBytes = 0;
        await sync(fd);
      }
    };
    const lanes = Array.from({ length: piecesInFlight }, () => lane().finally(() => (next = to)));
    try {
      // No lane may write after the file is closed.
      await Promise.allSettled(lanes);
      await Promise.all(lanes);
      await sync(fd);
    } finally {
      fs.closeSync(fd);
    }
  }

  private async read(file: string, offset: number, length: number): Promise<Bytes> {
    for (let tries = 0; tries < triesPerRequest; tries++) {
      const piece = await this.ask({ kind: "read", name: this.name, file, offset, length });
      if (piece?.length === length) return piece;
      await sleep(this.link.retryMs);
    }
    throw new Error(`the source has not sent ${file} intact`);
  }

  /** Undefined if the request may be repeated. */
  private async ask(request: FileRequest): Promise<Bytes | undefined> {
    const reply = await this.link.request(request).catch(() => undefined);
    if (reply?.length === 0) throw new Error("the source does not have the files");
    return reply && payloadOf(reply);
  }
}
