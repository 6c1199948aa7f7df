import assert from "node:assert/strict";
import { rowKey, tablePrefix } from "../../../src/data/fragment/layout.js";
import { parkedWrite } from "../../../src/data/fragment/parked.js";
import { SimStore } from "../store.js";
import { damagedKeys } from "./damage.js";

describe("the damage checker", () => {
  it("exempts a corrupt row only while it is parked", () => {
    const store = new SimStore("disk");
    const key = rowKey(tablePrefix(0, 1), Uint8Array.of(5));
    store.commit([{ key, value: Uint8Array.of(1) }], [], undefined);
    store.flush();
    store.flipBit(0, 0);
    const damagedWhenParked = (table: number, from: number, to: number): number => {
      const range = { from: Uint8Array.of(from), to: Uint8Array.of(to) };
      store.commit([parkedWrite([{ partition: 0, table, range, parkedAtMs: 0 }])], [], undefined);
      return damagedKeys(store).length;
    };
    assert.equal(damagedWhenParked(1, 5, 6), 0);
    assert.equal(damagedWhenParked(1, 4, 5), 1);
    assert.equal(damagedWhenParked(2, 5, 6), 1);
  });
});
