// When a store flushes its buffered commits. The engine only records the batches, and the timers are virtual.

import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { mock } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Engine } from "../../../cluster/store/engine.js";
import { IoAccount, IoBudget } from "../../../cluster/store/io.js";
import type { NodeStore } from "../../../cluster/store/node-store.js";
import { Layer } from "../../../cluster/store/overlay.js";
import { runStore } from "../../../cluster/store/running-store.js";
import { RowWrite } from "../../../src/data/fragment/row-write.js";
import { keyOf } from "./support.js";

describe("the flushes of a store", () => {
  let store: NodeStore;
  let flushed: number[];

  beforeEach(() => {
    mock.timers.enable({ apis: ["setTimeout"] });
    flushed = [];
    const engine = {
      context: { dir: tmpdir(), io: new IoAccount(IoBudget.of()) },
      cleared: new Layer(),
      startUpkeep: () => undefined,
      loader: () => ({ load: () => Promise.resolve() }),
      flush: (layer: Layer) => Promise.resolve(flushed.push(layer.writes.size)),
    };
    store = runStore(() => engine as unknown as Engine, { storeId: "id", bootCount: 1, entries: [] }, 64 * 2 ** 20);
  });
  afterEach(() => mock.timers.reset());

  function write(rows: number, times: number, bytes = 10): void {
    for (let row = 0; row < rows; row++)
      for (let version = 1; version <= times; version++)
        store.commit([new RowWrite(keyOf(0x20, row), version, new Uint8Array(bytes))], []);
  }

  /** Returns the sizes of all batches that have been flushed. */
  async function flushedIn(ms: number): Promise<readonly number[]> {
    for (let passed = 0; passed < ms; passed += 10) {
      mock.timers.tick(10);
      await setImmediate();
    }
    return [...flushed];
  }

  it("follow a second after rows were written once", async () => {
    write(100, 1);
    assert.deepEqual([await flushedIn(990), await flushedIn(10)], [[], [100]]);
  });

  it("follow four seconds after rows were written repeatedly, and then return to the usual delay", async () => {
    write(100, 2);
    assert.deepEqual([await flushedIn(3990), await flushedIn(10)], [[], [100]]);
    write(50, 1);
    assert.deepEqual(await flushedIn(1000), [100, 50]);
  });

  it("are not delayed by repeated writes while a caller waits", async () => {
    write(100, 2);
    await flushedIn(1500);
    store.commit([], [], () => undefined, true);
    assert.deepEqual(await flushedIn(10), [100]);
  });

  for (const [what, rows, times, bytes, isFull] of [
    ["4,000 rows that were written once", 4000, 1, 10, true],
    ["12,000 rows that were written twice", 12_000, 2, 10, false],
    ["13,000 rows that were written twice", 13_000, 2, 10, true],
    ["13 MB of rows that were written twice", 1300, 2, 10_000, true],
  ] as const)
    it(`${isFull ? "begin" : "do not begin"} at once with ${what}`, async () => {
      write(rows, times, bytes);
      assert.deepEqual(await flushedIn(10), isFull ? [rows] : []);
    });
});
