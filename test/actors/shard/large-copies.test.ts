import assert from "node:assert/strict";
import type { PeerAnswer, PeerRequest } from "../../../src/api/protocol/peer.js";
import { limits } from "../../../src/base/config/limits.js";
import { emptyBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { windowKey } from "../../../src/data/fragment/layout.js";
import { noRequests } from "../../../src/data/fragment/request-set.js";
import { encodeWindowEntry } from "../../../src/data/fragment/window.js";
import { outcomeOf, prepare } from "./phases.js";
import { type Ask, at, FakeLog, fragment, Node, put, servingAlone, write } from "./replica-world.js";

function answerWithinLimit(source: Node, ask: Ask): PeerAnswer {
  const answer = source.answerTo(ask);
  assert.ok(pack(answer).length < limits.messageBytes, "the answer fits into a message");
  return answer as PeerAnswer;
}

describe("a window entry of several messages, as a merge in 0.3 stored it", () => {
  const key = windowKey(fragment, 1);
  const writes = Array.from({ length: 600 }, (_, n) => ({
    ...{ requestId: `old${n}`, first: 0, count: 1, lsn: n },
    result: pack([new Uint8Array(4000).fill(n)]),
  }));

  /** Calls `interrupt` after each answer. */
  function transfer(options: Parameters<Node["assign"]>[3], interrupt: (answers: number, n1: Node, n2: Node) => void) {
    const log = new FakeLog();
    const [n1, n2] = [new Node("n1", log), new Node("n2", log)];
    n1.assign(1, "n1", []);
    n1.lease(1e9);
    for (const name of ["a", "b"]) n1.exec(put(name, 1));
    const value = encodeWindowEntry(0, { ...noRequests, writes });
    n1.store.commit({ kind: "commit", writes: [{ key, value }] });
    log.trim(log.records.length);
    n2.assign(1, "n1", ["n1"], options);
    for (let round = 0, answers = 0; n2.lsn !== n1.lsn; round++) {
      assert.ok(round < 500, "the copy ends");
      const [ask] = n2.asks;
      if (ask === undefined) n2.pass(100);
      else {
        n2.answer(ask, answerWithinLimit(n1, ask));
        interrupt(++answers, n1, n2);
      }
    }
    assert.deepEqual(n2.remembered(fragment), n1.remembered(fragment));
    return { isCopied: sameBytes(n2.store.get(key) ?? emptyBytes, value) };
  }

  for (const [name, options] of [
    ["a copy", {}],
    ["a copy-on-write move", { sources: ["n1"] }],
  ] as const) {
    it(`arrives whole in ${name}, even if the destination restarts`, () => {
      for (const restartAfter of [0, 1, 3]) {
        const { isCopied } = transfer(options, (answers, _n1, n2) => {
          if (answers !== restartAfter) return;
          n2.restart();
          n2.assign(1, "n1", ["n1"], options);
        });
        assert.ok(isCopied);
      }
    });

    it(`is left out of ${name} if the source evicts it meanwhile`, () => {
      const { isCopied } = transfer(options, (answers, n1) => {
        if (answers === 2) n1.store.commit({ kind: "commit", writes: [{ key, value: undefined }] });
      });
      assert.ok(!isCopied);
    });
  }
});

describe("the source of a copy-on-write move", () => {
  it("counts large locks towards the size of its answers", () => {
    const { n1 } = servingAlone();
    const keys = [..."abcdefgh"];
    const doc = { text: "x".repeat(limits.documentBytes - 20) };
    for (const [n, key] of keys.entries())
      assert.equal(outcomeOf(n1, n1.exec(prepare(n + 1, write("put", key, doc, key)))), "held");
    const ranges = [false, true].map((reverse) => ({ positions: [], range: { from: emptyBytes, to: null, reverse } }));
    for (const wanted of [{ positions: keys.map(at), range: null }, ...ranges]) {
      const body: PeerRequest = { kind: "pull", fragment, baseLsn: 0, maxBytes: limits.replyBytes, ...wanted };
      const answer = answerWithinLimit(n1, { kind: "ask", subject: "", body, timeoutMs: 1, ticket: 1 });
      assert.ok("pulled" in answer && answer.pulled.found.length + answer.pulled.rows.length > 0);
    }
  });
});
