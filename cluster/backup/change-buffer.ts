// Collects the latest change of each row during a backup, and writes them to a file whenever the buffer is full.

import { packMessage } from "../../src/base/kernel/msgpack.js";
import { keyId } from "./contents.js";
import type { FileEntry } from "./manifest.js";
import type { BackupRecord, RecordWriter } from "./record-file.js";

const blockRows = 1000;
/** The approximate size of a change's objects on the heap. */
const changeOverheadBytes = 200;

export class ChangeBuffer {
  private readonly latest = new Map<string, BackupRecord>();
  private bytes = 0;
  private written: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly writer: RecordWriter,
    private readonly maxBytes: number,
  ) {}

  /** Takes the changes at once and in any order, and resolves when there is room for more. */
  async add(changes: readonly BackupRecord[]): Promise<void> {
    for (const change of changes) {
      const id = keyId(change.key);
      if (change.version >= (this.latest.get(id)?.version ?? 0)) this.latest.set(id, change);
    }
    this.bytes += packMessage(changes).length + changes.length * changeOverheadBytes;
    if (this.bytes >= this.maxBytes) await this.flush();
  }

  /** Resolves with the files that hold exactly the changes added before this call. Fails if an earlier write failed. */
  flush(): Promise<readonly FileEntry[]> {
    const changes = [...this.latest.values()];
    this.latest.clear();
    this.bytes = 0;
    const files = this.written.then(() => this.write(changes));
    this.written = files;
    return files;
  }

  /** Waits for the writes in progress, and discards the remaining changes. */
  async close(): Promise<void> {
    await this.written.catch(() => this.writer.finish()).catch(() => undefined);
  }

  private async write(changes: readonly BackupRecord[]): Promise<readonly FileEntry[]> {
    for (let at = 0; at < changes.length; at += blockRows) await this.writer.write(changes.slice(at, at + blockRows));
    await this.writer.finish();
    return [...this.writer.files];
  }
}
