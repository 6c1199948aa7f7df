import assert from "node:assert/strict";
import { mock } from "node:test";
import { Prober } from "../../../../tools/lab/live/prober.js";
import type { QueryClient } from "../../../../tools/lab/live/query-client.js";

describe("the prober's baseline", () => {
  afterEach(() => mock.restoreAll());

  it("counts a probe that has had no reply yet, and lengthens the pause between probes", async () => {
    let nowMs = 1000;
    mock.method(performance, "now", () => nowMs);
    const [sent, reply] = [Promise.withResolvers<void>(), Promise.withResolvers<{ kind: "answer"; body: object }>()];
    const query = () => {
      sent.resolve();
      return reply.promise;
    };
    const keys = [{ table: "orders", fragment: 1, key: ["a"] as const }];
    const prober = new Prober({ query } as unknown as QueryClient, keys, undefined, ["write"]);
    prober.start();
    assert.equal(prober.pauseMs, 120);
    await sent.promise;
    nowMs += 600;
    const slowMs = await prober.calibrate(0);
    reply.resolve({ kind: "answer", body: {} });
    await prober.stop();
    assert.equal(slowMs, 1200);
    assert.equal(prober.pauseMs, 1020);
  });
});
