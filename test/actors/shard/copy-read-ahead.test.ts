// Tests a copy's source while a worker thread reads its chunks.

import assert from "node:assert/strict";
import type { CopyChunk } from "../../../src/api/protocol/peer.js";
import { type Bytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { readChunk } from "../../../src/data/fragment/chunk.js";
import { SealedWrite } from "../../../src/data/fragment/sealed-write.js";
import { fragment, put, servingAlone } from "./replica-world.js";

function source() {
  const { n1 } = servingAlone();
  n1.exec(...Array.from({ length: 1000 }, (_, n) => put(`k${n}`, n)));
  let asked = 0;
  /** Returns a function that gives the reply so far. */
  const ask = (chunk: number, cursor: Bytes | null = null, more: object = { prefix: 7 }) => {
    const reply = ++asked + 1000;
    const request = { kind: "copy", fragment, session: "s", chunk, cursor, maxBytes: 512, ...more } as const;
    n1.tell({ kind: "peer", request, from: { reply } });
    return () => (n1.replies.get(reply) as { chunk: CopyChunk } | undefined)?.chunk;
  };
  return { n1, ask };
}

function isSealed(chunk: CopyChunk | undefined): boolean {
  const entries = readChunk(chunk?.block ?? assert.fail("no reply"));
  assert.ok(entries.ok && entries.value.length > 0);
  return entries.value.every((entry) => entry instanceof SealedWrite);
}

describe("shard: reading a copy's chunks ahead", () => {
  it("answers pipelined requests in order once the worker has read them", () => {
    const { n1, ask } = source();
    n1.workerIsSlow = true;
    const [first, second] = [ask(0, emptyBytes), ask(1)];
    assert.deepEqual([first(), second(), n1.chunkResults.length], [undefined, undefined, 1]);
    n1.tell(n1.chunkResults[0] ?? assert.fail());
    assert.ok(isSealed(first()) && isSealed(second()));
    assert.deepEqual(second()?.cursor, first()?.nextCursor);
  });

  it("sends plain rows to a destination of an older version", () => {
    assert.equal(isSealed(source().ask(0, emptyBytes, {})()), false);
  });

  it("labels a chunk with the LSN at which it was read, and never goes back after a retry", () => {
    const { n1, ask } = source();
    const lsn = ask(0, emptyBytes)()?.lsn ?? assert.fail();
    n1.exec(put("new", 1));
    assert.equal(ask(1)()?.lsn, lsn);
    assert.deepEqual([ask(0, emptyBytes)()?.lsn, ask(1)()?.lsn], [lsn + 1, lsn + 1]);
  });

  it("keeps the result of a job that outlasts a request, and has the destination ask again", () => {
    const { n1, ask } = source();
    n1.workerIsSlow = true;
    ask(0, emptyBytes);
    n1.pass(1000);
    assert.deepEqual(n1.replies.get(1001), { early: { fragment, chunk: 0 } });
    const again = ask(0, emptyBytes);
    assert.equal(n1.chunkResults.length, 1);
    n1.tell(n1.chunkResults[0] ?? assert.fail());
    assert.ok(isSealed(again()));
  });

  it("reads the chunks itself if the worker fails or hangs", () => {
    for (const fate of ["fails", "hangs"]) {
      const { n1, ask } = source();
      n1.workerIsSlow = true;
      let first = ask(0, emptyBytes);
      const result = n1.chunkResults[0] ?? assert.fail();
      if (fate === "fails") n1.tell({ ...result, outcome: { ok: false, fault: fault("OVERLOADED", "busy") } });
      else {
        n1.pass(6000);
        first = ask(0, emptyBytes);
      }
      assert.equal(isSealed(first()), false, fate);
      n1.workerIsSlow = false;
      const second = ask(1)();
      assert.deepEqual(second?.cursor, first()?.nextCursor);
      assert.equal(isSealed(second), false, fate);
    }
  });

  it("keeps its chunks for a slow copy that is still asking", () => {
    const { n1, ask } = source();
    const lsn = ask(0, emptyBytes)()?.lsn ?? assert.fail();
    n1.exec(put("new", 1));
    for (const chunk of [1, 2, 3]) {
      n1.pass(6000);
      assert.equal(ask(chunk)()?.lsn, lsn);
    }
  });

  it("discards chunks that nobody requests", () => {
    const { n1, ask } = source();
    const lsn = ask(0, emptyBytes)()?.lsn ?? assert.fail();
    n1.exec(put("new", 1));
    n1.pass(10_000);
    assert.equal(ask(1)()?.lsn, lsn + 1);
  });
});
