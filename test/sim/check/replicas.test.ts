// The simulator's timeout for copies must allow for the copy rate.

import assert from "node:assert/strict";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import { costBytes, createCopyRate, spend, waitMs } from "../../../src/data/fragment/copy-rate.js";
import { windowKey, writeRowKey } from "../../../src/data/fragment/layout.js";
import { emptyReplica } from "../../../src/data/fragment/replica.js";
import { Outage } from "../../actors/leader/recovery/outage.js";
import { SimStore } from "../store.js";
import { copyMs, unsettled } from "./replicas.js";

describe("the wait for the replicas to settle", () => {
  it("goes on while a node is down, because its stored ranges may be outdated", () => {
    const cluster = new Outage({ nodes: 3 });
    try {
      const waitsFor = () => unsettled(cluster.world, [cluster.viewOn("n1")]);
      assert.equal(waitsFor(), undefined);
      cluster.stop("crash", "n3");
      assert.match(waitsFor() ?? "", /n3 is down/);
    } finally {
      cluster.close();
    }
  });
});

describe("timeout for copies", () => {
  it("is enough for a few rows and thousands of remembered request ids at the slowest pace", () => {
    const fragment = 48;
    const shelf = 3;
    const entries = 3000;
    const valueBytes = 90;
    const bytesPerS = 10_000;
    const store = new SimStore("disk");
    const row = new Uint8Array(14);
    writeRowKey(row, shelf, Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8, 9));
    const remembered = Array.from({ length: entries }, (_, index) => windowKey(fragment, index + 1));
    const writes = [row, ...remembered].map((key) => ({ key, value: new Uint8Array(valueBytes) }));
    store.commit(writes, [], undefined);

    const pace = createCopyRate({ floorBytesPerS: bytesPerS, ceilingBytesPerS: bytesPerS, chunkBytes: 256 });
    let neededMs = 0;
    for (const _ of writes) {
      neededMs += waitMs(pace, neededMs);
      spend(pace, costBytes(valueBytes, 1), 0, neededMs);
    }
    const givenMs = copyMs(emptyReplica(fragment, shelf, { from: emptyBytes, to: undefined }), store, bytesPerS);
    assert.ok(neededMs > 40_000, `only ${neededMs} ms: too short to judge`);
    assert.ok(givenMs >= neededMs && givenMs < 2 * neededMs, `${givenMs} ms for a copy of ${neededMs} ms`);
  });
});
