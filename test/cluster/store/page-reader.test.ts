import assert from "node:assert/strict";
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PageReader, ReadError } from "../../../cluster/store/page-reader.js";
import { tuning } from "../../../cluster/store/tuning.js";
import { seededRandom } from "../../../src/base/kernel/random.js";

const { maxRunBytes, maxInFlight } = tuning.load;
const contents = Buffer.from(Uint32Array.from({ length: maxRunBytes }, (_, at) => at).buffer);

describe("page reader", () => {
  let dir: string;
  before(() => {
    dir = mkdtempSync(join(tmpdir(), "foreshard-reader-"));
    writeFileSync(join(dir, "file"), contents);
  });
  after(() => rmSync(dir, { recursive: true }));

  async function reading(name: string, use: (reader: PageReader) => Promise<unknown>): Promise<void> {
    const fd = openSync(join(dir, name), "r");
    const reader = new PageReader(fd);
    await use(reader).finally(() => reader.close().then(() => closeSync(fd)));
  }

  it("gives each read its own bytes, however many wait and whatever their sizes", () =>
    reading("file", async (reader) => {
      const random = seededRandom(1);
      let correct = 0;
      const caller = async (): Promise<void> => {
        for (const maxBytes of [4096, maxRunBytes, maxRunBytes, 4096]) {
          const [at, length] = [random.below(contents.length - maxBytes), 1 + random.below(maxBytes)];
          await reader.read(at, length, (bytes) => {
            if (bytes.equals(contents.subarray(at, at + length))) correct++;
          });
        }
      };
      await Promise.all(Array.from({ length: 3 * maxInFlight }, caller));
      assert.equal(correct, 4 * 3 * maxInFlight);
    }));

  it("fails running, waiting and later reads with the system's error", () =>
    reading(".", async (reader) => {
      const fails = (): Promise<void> =>
        assert.rejects(
          reader.read(0, 4096, () => undefined),
          (error) => error instanceof ReadError && error.message.includes("EISDIR"),
        );
      await Promise.all(Array.from({ length: 2 * maxInFlight }, fails));
      await fails();
    }));
});
