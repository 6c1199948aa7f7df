// Runs file operations one at a time. On Node's thread pool, concurrent ones would complete in any order.

import files, { type FileHandle } from "node:fs/promises";

type Operation = (...args: unknown[]) => Promise<unknown>;

const functions = ["mkdir", "readdir", "readFile", "rename", "rm", "stat", "writeFile"];
const methods = ["appendFile", "close", "datasync", "read", "sync", "writeFile"];

/** Replacements for the functions of `node:fs/promises`. */
export function serialFiles(): object {
  let last: Promise<unknown> = Promise.resolve();
  const queued = (target: object, name: string): Operation => {
    const operation: Operation = Reflect.get(target, name);
    return (...args) => {
      const result = last.then(() => operation.apply(target, args));
      last = result.catch(() => undefined);
      return result;
    };
  };
  const allQueued = (target: object, names: readonly string[]): object =>
    Object.fromEntries(names.map((name) => [name, queued(target, name)]));
  const open = queued(files, "open");
  return {
    ...allQueued(files, functions),
    async open(...args: unknown[]): Promise<FileHandle> {
      const handle = (await open(...args)) as FileHandle;
      return Object.assign(handle, allQueued(handle, methods));
    },
  };
}
