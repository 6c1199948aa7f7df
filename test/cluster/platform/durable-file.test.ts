import assert from "node:assert/strict";
import { existsSync, fstatSync, mkdirSync, statSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { writePrivate } from "../../../cluster/nats-server/credentials.js";
import { ParkedFolders } from "../../../cluster/scaling/parked-folders.js";
import { fileSink } from "../../../scripts/cli/export-sink.js";
import { Bench } from "../nats-server/support.js";

const writers: Readonly<Record<string, (folder: string, name: string) => Promise<void>>> = {
  "a password file": (folder, name) => writePrivate(join(folder, name), "secret"),
  "an export": (folder, name) => fileSink(join(folder, name)).finish(),
  "a parked folder"(folder, name) {
    mkdirSync(join(folder, "nodes", name), { recursive: true });
    return new ParkedFolders(folder, 1).park(join(folder, "nodes", name), 0);
  },
};

describe("durable files", () => {
  const bench = new Bench();
  afterEach(() => bench.close());

  for (const [what, write] of Object.entries(writers))
    it(`the folder is synced after ${what} has its name`, async () => {
      const folder = await bench.folder();
      const handle = await open(folder);
      const prototype: FileHandle = Object.getPrototypeOf(handle);
      await handle.close();
      const { sync } = prototype;
      bench.last(async () => Object.assign(prototype, { sync }));
      const synced: number[] = [];
      prototype.sync = function (this: FileHandle) {
        if (existsSync(join(folder, "new"))) synced.push(fstatSync(this.fd).ino);
        return sync.call(this);
      };
      await write(folder, "new");
      assert.ok(synced.includes(statSync(folder).ino));
    });
});
