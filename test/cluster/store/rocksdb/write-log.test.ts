import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { Batch, type LoggedChange, packChanges, unpackChanges } from "../../../../cluster/store/rocksdb/batch.js";
import { shared } from "../../../../cluster/store/rocksdb/extents.js";
import { Instances } from "../../../../cluster/store/rocksdb/instances.js";
import { sizingFor, tuning } from "../../../../cluster/store/rocksdb/tuning.js";
import { WriteLog } from "../../../../cluster/store/rocksdb/write-log.js";

const blockBytes = 256 * 1024;
const items = fc
  .tuple(fc.oneof(fc.nat(40), fc.integer({ min: blockBytes - 40, max: blockBytes + 40 })), fc.nat(255))
  .map(([length, byte]) => Buffer.alloc(length, byte));
const changes = fc
  .tuple(fc.nat(), fc.nat(), fc.boolean(), fc.array(fc.tuple(items, fc.option(items)), { maxLength: 4 }))
  .map(([instance, halves, erases, writes]): LoggedChange => {
    const [keys, values] = [writes.map(([key]) => key), writes.map(([, value]) => value)];
    return { instance, previous: halves / 2, erased: erases ? [{ from: "a", to: "\xff" }] : [], keys, values };
  });

describe("the write log", () => {
  let dir: string;
  const open = (): WriteLog => new WriteLog(dir, 1e9);
  const payloadsOf = (log: WriteLog): string[] => [...log.read()].map(({ payload }) => String(payload));
  const append = (log: WriteLog, text: string): Promise<number> => log.append((add) => add(Buffer.from(text)));
  beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "foreshard-write-log-"))));
  afterEach(() => rmSync(dir, { recursive: true }));

  it("returns the changes that were appended, wherever they cross a block", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(fc.array(changes, { maxLength: 3 }), { maxLength: 3 }), async (records) => {
        rmSync(dir, { recursive: true });
        const log = open();
        for (const record of records) await log.append((add) => packChanges(record, add));
        log.close();
        assert.deepEqual(
          [...open().read()].map(({ payload }) => unpackChanges(payload)),
          records,
        );
      }),
      { numRuns: 25 },
    );
  });

  it("is at most one small segment after a clean stop, however much memory the store has", async () => {
    const instances = new Instances(dir, sizingFor(2 ** 30));
    await instances.recover(() => new Map());
    for (let records = 0; records < 20; records++) {
      const batch = new Batch();
      batch.put(shared, Uint8Array.of(16), new Uint8Array(1_000_000));
      await instances.append(batch, new Map(), []);
      await instances.catchUp();
    }
    await instances.close("keep");
    assert.ok(instances.logBytes < tuning.maxSegmentBytes + 1_001_000, `${instances.logBytes} bytes`);
  });

  it("keeps nothing of a record that fails after its first block", async () => {
    const log = open();
    await append(log, "first");
    const failing = log.append((add) => {
      add(new Uint8Array(2 * blockBytes));
      throw new Error("no space");
    });
    await assert.rejects(failing, /no space/);
    assert.equal(await append(log, "second"), 2);
    log.close();
    assert.equal(readFileSync(join(dir, "1")).length, log.bytes);
    assert.deepEqual(payloadsOf(open()), ["first", "second"]);
  });

  it("cuts off a record whose head a crash has left unwritten", async () => {
    const log = open();
    await append(log, "first");
    const { bytes } = log;
    await append(log, "second");
    log.close();
    writeFileSync(join(dir, "1"), readFileSync(join(dir, "1")).fill(0, bytes, bytes + 12));
    assert.deepEqual(payloadsOf(open()), ["first"]);
    assert.equal(readFileSync(join(dir, "1")).length, bytes);
  });
});
