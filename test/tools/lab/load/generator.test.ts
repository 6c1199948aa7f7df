// Tests the load generator against an in-memory store with injectable failures.

import assert from "node:assert/strict";
import { deflateSync } from "node:zlib";
import type { Doc } from "../../../../tools/lab/load/dataset.js";
import { Generator, type Pace } from "../../../../tools/lab/load/generator.js";
import { orderKeyOf, orderOf } from "../../../../tools/lab/load/orders.js";
import { type Caller, RequestFailure } from "../../../../tools/lab/load/peers/peer.js";
import { type Answer, mergeRuns, summarize, unexpectedErrors } from "../../../../tools/lab/load/statistics.js";
import { mixed } from "../../../../tools/lab/load/workloads.js";
import { type Outcome, secondsOf } from "./answers.js";

const rows = 20;

function callerOf(store = new Map<string, Doc>()): Caller {
  const put: Caller["put"] = async (key, doc) => store.set(key, doc);
  return { get: async (key) => store.get(key), put, insert: put, close: async () => undefined };
}

async function runOn(changes: Partial<Caller>, pace: Pace = { callers: 4 }) {
  const answers: Answer[] = [];
  const options = { rows, documents: 50, isVerified: true };
  const generator = new Generator([{ ...callerOf(), ...changes }], options, (answer) => {
    if (answers.push(answer) === 300) generator.stop();
  });
  await generator.load(4);
  const summary = summarize(await generator.run(mixed, { ...pace, seconds: Number.POSITIVE_INFINITY }));
  return { summary, answers: answers.slice(rows), found: await generator.readBack() };
}

describe("load generator", () => {
  for (const pace of [{ callers: 4 }, { rate: 20_000 }])
    it(`counts every request and reads back every acknowledged write, with ${JSON.stringify(pace)}`, async () => {
      const { summary, answers, found } = await runOn({}, pace);
      const writes = answers.filter(({ isWrite }) => isWrite).length;
      assert.ok(writes > 0);
      assert.deepEqual(found, { rows, lost: 0, unread: 0, acknowledged: writes });
      assert.deepEqual([summary.succeeded + summary.failed, unexpectedErrors(summary)], [answers.length, 0]);
    });

  it("reports rows that lost an acknowledged write", async () => {
    assert.ok((await runOn({ put: async () => undefined })).found.lost > 0);
  });

  it("fails a get that returns the wrong document", async () => {
    const { summary } = await runOn({ get: async () => ({ value: "short" }) });
    assert.deepEqual(Object.keys(summary.errors), ["MISSING_ROW"]);
  });

  it("counts errors by code, and none as data loss", async () => {
    const codes = ["OVERLOADED", "UNKNOWN_OUTCOME", "INTERNAL"];
    let turn = 0;
    const put = () => Promise.reject(new RequestFailure(codes[turn++ % codes.length] ?? "", "no"));
    const { summary, found } = await runOn({ put });
    assert.deepEqual([Object.keys(summary.errors), unexpectedErrors(summary)], [codes, summary.errors.INTERNAL]);
    assert.deepEqual(found, { rows, lost: 0, unread: 0, acknowledged: 0 });
  });

  it("loads each row once among several generators, and reports the attempts that it repeated", async () => {
    const store = new Map<string, Doc>();
    let attempts = 0;
    const insert: Caller["put"] = async (key, doc) =>
      attempts++ === 5 ? Promise.reject(new RequestFailure("OVERLOADED", "no")) : store.set(key, doc);
    const load = (index: number) =>
      new Generator([{ ...callerOf(), insert }], { rows, documents: "orders", share: [index, 3] }).load(2);
    const { succeeded, errors } = summarize(mergeRuns(await Promise.all([0, 1, 2].map(load))));
    assert.deepEqual([store.size, succeeded, errors], [rows, rows, { OVERLOADED: 1 }]);
  });

  it("computes quantiles within 1 %", () => {
    const { p50Ms, p99Ms } = summarize(
      secondsOf(
        1,
        Array.from({ length: 100 }, (_, at): Outcome => [0, at + 1]),
      ),
    );
    assert.ok(Math.abs(p50Ms - 50) < 0.5 && Math.abs(p99Ms - 99) < 1);
  });
});

describe("generated orders", () => {
  it("have distinct keys, about 1,000 bytes, and compress to between a quarter and a half", () => {
    const numbers = Array.from({ length: 1000 }, (_, row) => row);
    assert.equal(new Set(numbers.map(orderKeyOf)).size, numbers.length);
    const json = JSON.stringify(numbers.map((row) => orderOf(row)));
    const [bytes, ratio] = [json.length / numbers.length, deflateSync(json).length / json.length];
    assert.ok(bytes >= 1000 && bytes < 1050 && ratio > 0.25 && ratio < 0.5, `${bytes} bytes, ${ratio}`);
  });
});
