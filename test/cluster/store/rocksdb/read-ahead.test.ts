import assert from "node:assert/strict";
import { ReadAhead } from "../../../../cluster/store/rocksdb/read-ahead.js";

const [KiB, MiB] = [1024, 1024 * 1024];
const keyOf = (row: number): string => String(row).padStart(8, "0");

/** Loads 256 rows of 1 KiB, and returns the bytes to read ahead. */
function load(scans: ReadAhead, first: number, more: { folder?: string; reverse?: boolean } = {}): number {
  const span = { folder: "1", from: `${keyOf(first - 1)}\0`, to: "9", reverse: false, ...more };
  const scan = scans.begin(span);
  scans.end(span, scan, { bytes: 256 * KiB, lastKey: keyOf(first + 255) });
  return scan.aheadBytes;
}

const slices = Array.from({ length: 400 }, (_, slice) => slice);

describe("reading ahead of spans", () => {
  it("keeps each of several long scans within what it has read ahead, with one read per MiB", () => {
    const scans = new ReadAhead();
    const all = [{ first: 1 }, { first: 500_000 }, { first: 1, folder: "2" }].map((one) => ({
      ...one,
      end: 0,
      reads: 0,
    }));
    for (const slice of slices)
      for (const scan of all) {
        const aheadBytes = load(scans, scan.first + 256 * slice, scan);
        if (aheadBytes > 0) Object.assign(scan, { end: slice * 256 * KiB + aheadBytes, reads: scan.reads + 1 });
        assert.ok(aheadBytes <= 2 * MiB && (slice === 0 || scan.end >= (slice + 1) * 256 * KiB), `slice ${slice}`);
      }
    for (const { reads } of all) assert.ok(reads <= 102, `${reads} reads`);
  });

  it("follows a scan whose slices end before the loaded rows", () => {
    const scans = new ReadAhead();
    assert.deepEqual([load(scans, 1), load(scans, 100)], [0, 512 * KiB]);
  });

  it("reads nothing ahead of unrelated, repeated or reverse spans", () => {
    const scans = new ReadAhead();
    const ahead = slices.flatMap((slice) => [
      load(scans, 1 + 300 * slice),
      load(scans, 1, { folder: "2" }),
      load(scans, 1 + 256 * slice, { folder: "3", reverse: true }),
    ]);
    assert.equal(Math.max(...ahead), 0);
  });
});
