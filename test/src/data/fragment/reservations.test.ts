// Which writers a reservation blocks, and which reservations wait for each other.

import assert from "node:assert/strict";
import { pack } from "../../../../src/base/kernel/msgpack.js";
import { type Reservation, Reservations } from "../../../../src/data/fragment/reservations.js";
import { newTransactionId } from "../../../../src/data/query/phase.js";
import type { Filter } from "../../../../src/data/query/query.js";

const at = (byte: number) => Uint8Array.of(byte);
const idOf = (startMs: number, firstId?: string) => newTransactionId(startMs, (bytes) => "00".repeat(bytes), firstId);
const [older, owner, younger] = [idOf(1), idOf(2), idOf(3)] as const;
const open: Filter = { op: "eq", field: ["state"], value: "open" };
const rangeOf = (filter?: Filter) => ({ from: at(10), to: at(20), filter });

function reserved(more: Partial<Reservation> = {}): Reservations {
  const reservations = new Reservations();
  reservations.add("request", {
    ...{ id: owner, ranges: [rangeOf()], isExclusive: false, serial: 7, sinceMs: 0, untilMs: 1000 },
    ...{ earlier: new Set(), hasBlocked: false, hasWritten: false, isBroken: false, ...more },
  });
  return reservations;
}

interface Write {
  readonly row?: number;
  readonly before?: object;
  readonly after?: object;
  readonly by?: string;
  readonly nowMs?: number;
}

function blocks(reservations: Reservations, { row = 15, before, after, by, nowMs = 1 }: Write): boolean {
  const update = { before: before && pack(before), change: { position: at(row), document: after && pack(after) } };
  return reservations.blockedRow({ partitioning: "range" }, [update], by, nowMs) !== undefined;
}

describe("a reservation", () => {
  it("blocks writes within its range and its time", () => {
    const writes = [{ row: 9 }, { row: 10 }, { row: 19 }, { row: 20 }, { nowMs: 999 }, { nowMs: 1000 }];
    assert.deepEqual(
      writes.map((write) => blocks(reserved(), write)),
      [false, true, true, false, true, false],
    );
  });

  it("with a filter blocks the rows that enter it, stay in it or leave it", () => {
    const documents = [undefined, { state: "open" }, { state: "done" }];
    for (const before of documents)
      for (const after of documents)
        assert.equal(
          blocks(reserved({ ranges: [rangeOf(open)] }), { ...(before && { before }), ...(after && { after }) }),
          before?.state === "open" || after?.state === "open",
        );
  });

  it("stays intact unless an older transaction passes it", () => {
    const reservations = reserved();
    assert.deepEqual([blocks(reservations, { by: younger }), blocks(reservations, { by: owner })], [true, false]);
    assert.deepEqual(
      [reservations.isIntact(owner, 7, 1), reservations.isIntact(owner, 8, 1), reservations.isIntact(owner, 7, 1000)],
      [true, false, false],
    );
    assert.deepEqual([blocks(reservations, { by: older }), reservations.isIntact(owner, 7, 1)], [false, false]);
  });

  it("makes only younger transactions wait, and only if one of the two intends to write", () => {
    const waits = (id: string, isExclusive: boolean) =>
      reserved().mustWait({ id, ranges: [rangeOf()], isExclusive }, 1);
    assert.deepEqual(
      [waits(younger, true), waits(younger, false), waits(owner, true), waits(older, true)],
      [true, false, false, false],
    );
  });

  it("is compared with many rows or ranges without comparing all pairs", () => {
    let reads = 0;
    const wide = (n: number) => Uint8Array.of(n >> 8, n);
    const rangesFrom = (first: number) =>
      Array.from({ length: 1000 }, (_, n) => ({
        get from() {
          reads++;
          return wide(first + 2 * n);
        },
        to: wide(first + 2 * n + 1),
        filter: undefined,
      }));
    const reservations = reserved({ ranges: rangesFrom(0) });
    const waits = (first: number) =>
      reservations.mustWait({ id: younger, ranges: rangesFrom(first), isExclusive: true }, 1);
    const blocked = (first: number) => {
      const rows = rangesFrom(first).map(({ from }) => ({ position: from, document: undefined }));
      const updates = rows.reverse().map((change) => ({ before: undefined, change }));
      return reservations.blockedRow({ partitioning: "range" }, updates, undefined, 1);
    };
    assert.deepEqual([waits(1), waits(1998), blocked(1), blocked(1998)], [false, true, undefined, wide(1998)]);
    assert.ok(reads < 200_000, `${reads} comparisons`);
  });

  it("lets exclusive waiters run together after an owner that wrote nothing", () => {
    for (const writes of [true, false]) {
      const reservations = reserved({ isExclusive: true });
      const first = reservations.get("request") as Reservation;
      if (writes) blocks(reservations, { by: owner });
      reservations.release(owner, 10);
      reservations.add("next", { ...first, id: younger, untilMs: 1000 });
      assert.equal(reservations.mustWait({ id: idOf(4), ranges: [rangeOf()], isExclusive: true }, 10), writes);
    }
  });

  it("is followed by a gap for the writers that it has blocked", () => {
    const reservations = reserved();
    const waitsAt = (nowMs: number) =>
      reservations.mustWait({ id: younger, ranges: [rangeOf()], isExclusive: false }, nowMs);
    assert.ok(blocks(reservations, {}));
    reservations.release(owner, 50);
    assert.deepEqual([blocks(reservations, { nowMs: 50 }), waitsAt(99), waitsAt(100)], [false, true, false]);
    reservations.prune(reservations.nextChangeMs(50));
    assert.equal(reservations.size, 0);
  });
});
