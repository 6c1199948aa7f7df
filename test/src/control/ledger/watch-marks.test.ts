// A watch over random histories of writes, splits and merges, with the logs modelled as arrays.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { emptyBytes } from "../../../../src/base/kernel/bytes.js";
import type { AbsorbedFragment, Base } from "../../../../src/control/ledger/reshape.js";
import { markAt, planWatch } from "../../../../src/control/ledger/watch-marks.js";
import type { WatchMark } from "../../../../src/data/query/query.js";

interface Entry {
  readonly lsn: number;
  readonly key?: number;
  readonly absorbs?: number;
}

interface Fragment {
  readonly id: number;
  readonly base: Base | undefined;
  readonly keys: number[];
  readonly log: Entry[];
  lsn: number;
  changedLsn: number;
}

class History {
  private readonly all: Fragment[] = [
    { id: 0, base: undefined, keys: [0, 1, 2, 3, 4, 5], log: [], lsn: 0, changedLsn: 0 },
  ];
  private readonly live = [...this.all];
  private readonly taken: AbsorbedFragment[] = [];
  private marks = new Map<number, WatchMark>([[0, markAt(0, 0)]]);
  readonly written: Entry[] = [];
  readonly seen: Entry[] = [];

  write(key: number): void {
    const fragment = this.owner(key);
    fragment.changedLsn = ++fragment.lsn;
    fragment.log.push({ lsn: fragment.lsn, key });
    this.written.push({ lsn: fragment.lsn, key });
  }

  split(key: number): void {
    const parent = this.owner(key);
    if (parent.keys[0] === key) return;
    const lsn = ++parent.lsn;
    parent.log.push({ lsn });
    const base = { parent: parent.id, lsn, hash: emptyBytes };
    const child = {
      id: this.all.length,
      base,
      keys: parent.keys.splice(parent.keys.indexOf(key)),
      log: [],
      lsn,
      changedLsn: lsn,
    };
    this.all.push(child);
    this.live.splice(this.live.indexOf(parent) + 1, 0, child);
  }

  merge(key: number): void {
    const left = this.owner(key);
    const [right] = this.live.splice(this.live.indexOf(left) + 1, 1);
    if (right?.base === undefined) return;
    right.log.push({ lsn: ++right.lsn });
    const lsn = Math.max(left.lsn, right.lsn) + 1;
    Object.assign(left, { lsn, changedLsn: lsn });
    left.log.push({ lsn, absorbs: right.id });
    left.keys.push(...right.keys);
    const { base, changedLsn } = right;
    this.taken.push({ left: left.id, right: right.id, group: 0, lsn, rightLsn: right.lsn, changedLsn, base });
  }

  /** Reads one record from one of the logs that the plan allows. False if there is none. */
  read(choice: number): boolean {
    const plan = planWatch(this.marks, this.live, this.taken);
    assert.ok(plan.ok);
    this.marks = plan.value.marks;
    const readable = plan.value.logs.flatMap(({ mark, isBlocked, ended }) => {
      const entry = this.all[mark.fragment]?.log.find(({ lsn }) => lsn > mark.lsn);
      if (entry === undefined || isBlocked || (entry.absorbs !== undefined && !ended.includes(entry.absorbs)))
        return [];
      return [{ id: mark.fragment, entry }];
    });
    const next = readable[choice % readable.length];
    if (next === undefined) {
      assert.equal(this.marks.size, this.live.length, "marks of merged fragments are dropped");
      return false;
    }
    this.marks.set(next.id, markAt(next.id, next.entry.lsn));
    if (next.entry.key !== undefined) this.seen.push(next.entry);
    return true;
  }

  private owner(key: number): Fragment {
    return this.live.find(({ keys }) => keys.includes(key)) ?? assert.fail(`no fragment has ${key}`);
  }
}

describe("watch marks", () => {
  it("deliver every change once and in order for each row, across any splits and merges", async () => {
    const step = fc.tuple(fc.constantFrom("write", "split", "merge", "read"), fc.nat(5));
    const byKey = (entries: readonly Entry[]): Entry[] => entries.toSorted((a, b) => (a.key ?? 0) - (b.key ?? 0));
    await fc.assert(
      fc.property(fc.array(step, { minLength: 30, maxLength: 80 }), (steps) => {
        const history = new History();
        for (const [action, value] of steps) history[action](value);
        for (let choice = 0; history.read(choice);) choice++;
        assert.deepEqual(byKey(history.seen), byKey(history.written));
      }),
      { numRuns: 500, seed: 1 },
    );
  });

  it("begin an unread fragment at its split, even if a rollback has moved that", () => {
    const given = [
      { fragment: 0, lsn: 3, seq: 3, hash: 1 },
      { fragment: 16, lsn: 50, seq: 0 },
    ];
    const live = [
      { id: 0, base: undefined },
      { id: 16, base: { parent: 0, lsn: 9, hash: new Uint8Array(8) } },
    ];
    const plan = planWatch(new Map(given.map((mark) => [mark.fragment, mark])), live, []);
    assert.equal(plan.ok && plan.value.marks.get(16)?.lsn, 9);
  });

  it("fail with TRIMMED if the view has forgotten a merge", () => {
    const plan = planWatch(new Map([0, 16].map((id) => [id, markAt(id, 1)])), [{ id: 0, base: undefined }], []);
    assert.equal(!plan.ok && plan.fault.code, "TRIMMED");
  });
});
