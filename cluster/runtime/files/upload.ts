// The two ends of a transfer from a client to nodes.

import * as fs from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { syncFolder } from "../../platform/durable-file.js";
import { ask, FileCursor, forEachPiece, type Link, piecesInFlight, triesPerRequest } from "./link.js";
import { PieceWriter, sync, withFile } from "./piece-writer.js";
import { type FileList, type FileRequest, valueIn } from "./protocol.js";

type Piece = Extract<FileRequest, { kind: "write" }>;

/** Covers the start of the node's thread. */
const silenceMs = 10_000;

/** Sends the files of a folder to several nodes, and reads them only once. */
export class Upload {
  private readonly files: FileList;
  private readonly cursor: FileCursor;
  private readonly pieceBytes: number;
  private readonly buffers: readonly Buffer[];

  constructor(
    private readonly links: readonly Link[],
    private readonly name: string,
    private readonly folder: string,
  ) {
    this.files = fs.readdirSync(folder).map((file) => ({ file, bytes: fs.statSync(join(folder, file)).size }));
    this.cursor = new FileCursor(this.files);
    this.pieceBytes = Math.min(...links.map(({ pieceBytes }) => pieceBytes));
    this.buffers = Array.from({ length: piecesInFlight }, () => Buffer.allocUnsafeSlow(this.pieceBytes));
  }

  /** Sends up to `maxBytes` more, and returns how many. Once all are sent, it waits until each node has verified them. */
  async advance(maxBytes: number): Promise<{ readonly bytes: number; readonly isDone: boolean }> {
    const { cursor, name, files } = this;
    const before = cursor.bytes;
    if (before === 0) await this.untilAll({ kind: "finish", name });
    const isDone = await cursor.advance(maxBytes, (file, from, to) => this.send(file, from, to));
    if (isDone) await this.untilAll({ kind: "finish", name, files });
    return { bytes: cursor.bytes - before, isDone };
  }

  /** Asks all nodes in each round, because files expire on one that is not asked. */
  private async untilAll(request: FileRequest): Promise<void> {
    for (let heardMs = performance.now(); performance.now() < heardMs + silenceMs;) {
      const replies = await Promise.all(this.links.map((link) => ask(link, request).then(valueIn)));
      if (replies.every((reply) => reply === true)) return;
      if (replies.every((reply) => typeof reply === "boolean")) heardMs = performance.now();
      await sleep(this.links[0]?.retryMs);
    }
    throw new Error("a node does not answer");
  }

  private async send(file: string, from: number, to: number): Promise<void> {
    const fd = fs.openSync(join(this.folder, file), "r");
    try {
      await forEachPiece({ pieceBytes: this.pieceBytes }, from, to, async (offset, length, lane) => {
        const bytes = (this.buffers[lane] as Buffer).subarray(0, length);
        if (fs.readSync(fd, bytes, 0, length, offset) < length) throw new Error(`${file} has become shorter`);
        const piece: Piece = { kind: "write", name: this.name, file, offset, bytes, crc: crc32(bytes) };
        await Promise.all(this.links.map((link) => deliver(link, piece)));
      });
    } finally {
      fs.closeSync(fd);
    }
  }
}

async function deliver(link: Link, piece: Piece): Promise<void> {
  for (let tries = 0; tries < triesPerRequest; tries++) {
    if (valueIn(await ask(link, piece)) === true) return;
    await sleep(link.retryMs);
  }
  throw new Error(`a node has not received ${piece.file} intact`);
}

/** A node's end. Nothing is written once the files are complete. */
export class Reception {
  isVerified = false;
  /** Resolves when the files are complete and synced, and rejects if they will not be. */
  readonly completed: Promise<void>;
  private readonly writer = new PieceWriter();
  private isFinishing = false;
  private settle: (outcome: Promise<void>) => void = () => undefined;

  constructor(private readonly folder: string) {
    fs.mkdirSync(folder, { recursive: true });
    this.completed = new Promise((resolve) => (this.settle = resolve));
  }

  /** Returns false if the piece is damaged. */
  async write({ file, offset, bytes, crc }: Piece): Promise<boolean> {
    if (crc32(bytes) !== crc) return false;
    if (!this.isFinishing) await withFile(join(this.folder, file), (fd) => this.writer.write(fd, bytes, offset));
    return true;
  }

  finish(files: FileList): void {
    if (!this.isFinishing) this.settle(this.syncAll(files));
    this.isFinishing = true;
  }

  abandon(): void {
    if (!this.isFinishing) this.settle(Promise.reject(new Error("the upload has expired")));
    this.isFinishing = true;
  }

  private async syncAll(files: FileList): Promise<void> {
    for (const { file, bytes } of files)
      await withFile(join(this.folder, file), async (fd) => {
        if (fs.fstatSync(fd).size !== bytes) throw new Error(`${file} is incomplete`);
        await sync(fd);
      });
    await syncFolder(this.folder);
  }
}
