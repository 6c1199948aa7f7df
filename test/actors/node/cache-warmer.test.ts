import assert from "node:assert/strict";
import { CacheWarmer } from "../../../actors/node/cache-warmer.js";
import type { AskOutcome, Effects, StoreRead } from "../../../src/base/kernel/effect.js";
import { countingTickets } from "../../../src/base/kernel/tickets.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { Store } from "../../../src/data/fragment/store.js";
import type { Op } from "../../../src/data/query/exec.js";
import { RecentKeys } from "../../../src/prediction/load/recent-keys.js";

const replicas = new Map([[16, { prefix: 1, assignment: { primary: "n1" } }]]);
const numberOf = (read: StoreRead): number => (read as Uint8Array).at(-1) ?? -1;
/** Rows with odd numbers are cached. */
const store: Store = { get: () => undefined, range: () => [], isCached: (read) => numberOf(read) % 2 === 1 };
const createWarmer = (pace = 1): CacheWarmer => new CacheWarmer(store, countingTickets(), { pace });

function request(warmer: CacheWarmer, body: object): Effects | undefined {
  return warmer.onRequest({ kind: "request", subject: "", body, from: { reply: 1 }, user: "" }, replicas, 0);
}

/** Warms fragment 16 after 100 gets on its primary. Returns the rows of each prefetch, which takes 100 ms. */
function warm(withinMs: number, pace: number, outcome?: AskOutcome): number[][] {
  const [primary, next] = [createWarmer(), createWarmer(pace)];
  for (let row = 0; row < 200; row++)
    primary.note(
      { fragment: row < 100 ? 16 : 32, epoch: 1, ops: [{ op: "get", position: Uint8Array.of(row) } as Op] },
      [0],
      [],
    );
  const [ask] = request(next, { kind: "warm", fragment: 16, withinMs }) ?? [];
  assert.ok(ask?.kind === "ask" && ask.subject === subjects.peer("n1"));
  const [keys] = request(primary, ask.body as object) ?? [];
  assert.ok(keys?.kind === "reply");
  const batches: number[][] = [];
  let effect = next.onAnswered(ask.ticket, outcome ?? { kind: "answer", body: keys.body }, 0)?.[0];
  while (effect?.kind === "prefetch")
    effect = next.onPrefetched(effect.ticket, 100 * batches.push(effect.reads.map(numberOf)))?.[0];
  assert.equal(effect?.kind, "reply");
  return batches;
}

describe("cache warming", () => {
  it("loads the uncached rows that the primary has accessed, newest first", () => {
    assert.deepEqual(warm(1000, 1), [Array.from({ length: 50 }, (_, at) => 98 - 2 * at)]);
  });

  it("loads less at a lower pace, and stops at its time limit", () => {
    assert.deepEqual(
      warm(250, 1 / 8).map(({ length }) => length),
      [8, 8, 8],
    );
  });

  it("reports a cold cache only if it misses clearly more than the primary, and then judges only later requests", () => {
    const [primary, next] = [createWarmer(), createWarmer()];
    function round(rows: number, isPrimaryMiss: (row: number) => boolean, after?: number): unknown {
      const ops = Array.from({ length: rows }, (_, row) => ({ op: "get", position: Uint8Array.of(row) }) as Op);
      const places = [...ops.keys()];
      primary.note({ fragment: 16, epoch: 1, ops }, places, places.filter(isPrimaryMiss));
      const [ask] = request(next, { kind: "warm", fragment: 16, withinMs: 1000, after }) ?? [];
      assert.ok(ask?.kind === "ask");
      const [keys] = request(primary, ask.body as object) ?? [];
      assert.ok(keys?.kind === "reply");
      let effect = next.onAnswered(ask.ticket, { kind: "answer", body: keys.body }, 0)?.[0];
      while (effect?.kind === "prefetch") effect = next.onPrefetched(effect.ticket, 0)?.[0];
      return effect?.kind === "reply" && effect.body;
    }
    assert.deepEqual(
      [
        round(200, () => false),
        round(200, (row) => row < 95, 200),
        round(200, (row) => row < 50, 400),
        round(20, () => false, 600),
      ],
      [{ coldUntil: 200 }, {}, { coldUntil: 600 }, {}],
    );
  });

  it("ends if the primary gives no valid answer", () => {
    assert.deepEqual(warm(1000, 1, { kind: "timeout" }), []);
    assert.deepEqual(warm(1000, 1, { kind: "answer", body: { positions: [7] } }), []);
  });

  it("answers invalid requests and those for other fragments at once, and passes on other kinds", () => {
    const warmer = createWarmer();
    assert.match(JSON.stringify(request(warmer, { kind: "warm", fragment: -1 })?.at(-1)), /"reply".*"fault"/);
    assert.equal(request(warmer, { kind: "warm", fragment: 0, withinMs: 9 })?.[0]?.kind, "reply");
    assert.equal(request(warmer, { kind: "held" }), undefined);
  });

  it("remembers a bounded number of keys, and the start of a long one", () => {
    const recent = new RecentKeys(3);
    for (const length of [1, 2, 500, 4]) recent.add(0, new Uint8Array(length));
    assert.deepEqual(
      recent.of(0, 9).positions.map(({ length }) => length),
      [4, 63, 2],
    );
  });
});
