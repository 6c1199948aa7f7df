import assert from "node:assert/strict";
import { Surveyor } from "../../../actors/node/surveyor.js";
import { decodeSurvey, maxSurveyKeys, type SurveyRequest } from "../../../src/api/protocol/survey.js";
import { limits } from "../../../src/base/config/limits.js";
import { compareBytes } from "../../../src/base/kernel/bytes.js";
import type { Request } from "../../../src/base/kernel/effect.js";
import { countingTickets } from "../../../src/base/kernel/tickets.js";
import { documentStart, rowKey } from "../../../src/data/fragment/layout.js";
import type { Store } from "../../../src/data/fragment/store.js";
import { createKeyLoad } from "../../../src/prediction/load/keys.js";

const [fragment, prefix, rows] = [7, 1, 5000];
const keyOf = (row: number): Uint8Array => Uint8Array.of(row >> 8, row & 255);
const rowOf = (key: Uint8Array | undefined): number => 256 * (key?.[0] ?? 0) + (key?.[1] ?? 0);
const entries = Array.from({ length: rows }, (_, row) => ({
  key: rowKey(prefix, keyOf(row)),
  value: new Uint8Array(documentStart + 1).fill(0x80),
}));
const store = {
  range: (from: Uint8Array, to: Uint8Array) =>
    entries.filter(({ key }) => compareBytes(from, key) <= 0 && compareBytes(key, to) < 0),
} as unknown as Store;

function node() {
  const load = createKeyLoad(1);
  const surveyor = new Surveyor(store, countingTickets(), new Map([[fragment, load]]));
  let nowMs = 0;
  /** Requests for the rows from `first` to `end` in turn, in a scattered order. */
  const send = (perSecond: number, seconds: number, first: number, end: number, mayInsert = false): void => {
    for (let count = 0; count < perSecond * seconds; count++, nowMs += 1000 / perSecond)
      load.touch(keyOf(first + ((count * 617) % (end - first))), nowMs, mayInsert);
  };
  const survey = (more: Partial<SurveyRequest> = {}) => {
    const ranges = [{ from: keyOf(0) }];
    const body = {
      kind: "survey",
      fragment,
      ranges,
      isPresent: false,
      readsRows: true,
      minKeys: 0,
      withinMs: 1000,
      ...more,
    };
    let [effect] = surveyor.onRequest({ body } as Request, new Map([[fragment, { prefix }]]), nowMs) ?? [];
    let slices = 0;
    for (; effect?.kind === "prefetch"; slices++) [effect] = surveyor.onPrefetched(effect.ticket, nowMs) ?? [];
    const answer = decodeSurvey(effect?.kind === "reply" ? effect.body : undefined);
    assert.ok(answer.ok);
    const { keys, source } = answer.value;
    return { ...answer.value, slices, summary: [source, Math.round(rowOf(keys[keys.length >> 1]) / 500) * 500] };
  };
  return { send, survey };
}

describe("a survey", () => {
  it("counts the rows of a range in slices, and returns keys at equal distances", () => {
    const { survey } = node();
    const { rows: counted, keys, slices, summary } = survey({ ranges: [{ from: keyOf(1000), to: keyOf(5000) }] });
    assert.deepEqual([counted, keys.length, rowOf(keys[0]), summary], [4000, maxSurveyKeys, 1000, ["rows", 3000]]);
    assert.ok(slices >= 4000 / limits.sliceRows);
  });

  it("prefers the latest requests if they are skewed, and the rows if they are not", () => {
    const { send, survey } = node();
    send(20, 120, 0, rows);
    assert.deepEqual(survey().summary, ["rows", 2500]);
    send(20, 120, 0, 1000);
    assert.deepEqual(survey().summary, ["requests", 500]);
  });

  it("finds a skew in a few requests, and leaves the other rows a share", () => {
    const { send, survey } = node();
    send(0.25, 64, 2000, 2500);
    const { source, keys } = survey();
    const share = keys.filter((key) => rowOf(key) >= 2000 && rowOf(key) < 2500).length / keys.length;
    assert.equal(source, "requests");
    assert.ok(share > 0.6 && share < 0.8, `${share}`);
  });

  it("answers for a present load from the latest seconds, without reading rows", () => {
    const { send, survey } = node();
    send(100, 120, 0, 1000);
    send(400, 5, 4000, rows, true);
    const { slices, summary } = survey({ isPresent: true, readsRows: false });
    assert.deepEqual([slices, summary], [0, ["requests", 4500]]);
  });

  it("uses the keys of an earlier peak for a future one, but not those of an import", () => {
    for (const isImport of [false, true]) {
      const { send, survey } = node();
      send(500, 30, 4000, rows, isImport);
      send(5, 600, 0, rows);
      assert.deepEqual(survey().summary, isImport ? ["rows", 2500] : ["peak", 4500]);
    }
  });
});
