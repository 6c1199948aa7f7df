// What backups need of the place in which their files are kept. Paths are those of `location.ts`.

export interface Storage {
  /** Undefined if the file does not exist. */
  readText(path: string, fence?: Fence): Promise<string | undefined>;
  /** Atomic and durable. */
  replace(path: string, text: string, fence?: Fence): Promise<void>;
  /** Yields up to `maxBytes`. A file that was flushed more than once is read completely only with a finite limit. */
  read(path: string, maxBytes: number): AsyncIterable<Buffer>;
  /** Writing fails if the file exists. */
  create(path: string): FileWriter;
  makeFolder(path: string): Promise<void>;
  /** Makes the names of new files durable. */
  syncFolder(path: string): Promise<void>;
  list(folder: string): Promise<string[]>;
  /** In the order of `names`, and undefined for a missing file. */
  sizes(folder: string, names: readonly string[]): Promise<(number | undefined)[]>;
  /** Removes a file or a folder, if it exists. */
  remove(path: string): Promise<void>;
}

export interface FileWriter {
  append(bytes: Buffer): Promise<void>;
  /** Makes the bytes durable. More may be appended afterwards. */
  flush(): Promise<void>;
}

/**
 * The version of a file that this process last read or wrote; undefined if there was none. Buckets have no locks, so a
 * write with a fence fails there if another process has written in between.
 */
export class Fence {
  version: string | undefined;
}
