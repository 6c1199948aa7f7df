import assert from "node:assert/strict";
import * as fc from "fast-check";
import { batchPeriodMs, nextPull } from "../../../../src/replication/log/pull-pace.js";

describe("the pace of pulls", () => {
  const following = (records: number, spanMs: number, pending = 0) =>
    nextPull({ records, bytes: records * 1000, spanMs, pending }, false);

  it("pauses only at a rate that fills a batch, and less at a higher one", () => {
    const pauses = [
      following(0, 2000),
      following(1, 10),
      following(8, 4000),
      following(10, 200),
      following(200, 200),
      following(2000, 200),
    ];
    assert.deepEqual(
      pauses.map(({ pauseMs }) => Math.round(pauseMs)),
      [0, 0, 0, batchPeriodMs, 32, 0],
    );
  });

  it("batches large records too, up to a bound on their bytes", () => {
    const pauseAt = (bytes: number): number => nextPull({ records: 10, bytes, spanMs: 200, pending: 0 }, false).pauseMs;
    assert.equal(pauseAt(300_000), batchPeriodMs);
    assert.ok(pauseAt(2_000_000) < batchPeriodMs / 4);
  });

  it("leaves the slow heartbeats of an idle stream at its first record", () => {
    assert.equal(following(0, 2000).pull.maxRecords, 1);
    assert.ok(following(0, 2000).pull.heartbeatMs > following(1, 60_000).pull.heartbeatMs);
  });

  it("never delays a backlog or an expedited record, and always asks for what NATS accepts", async () => {
    const result = fc.record({
      records: fc.nat(4096),
      bytes: fc.nat(2 ** 21),
      spanMs: fc.double({ min: 0, max: 60_000, noNaN: true }),
      pending: fc.nat(3),
    });
    await fc.assert(
      fc.property(result, fc.boolean(), (last, isExpedited) => {
        const { pull, pauseMs } = nextPull(last, isExpedited);
        assert.ok(pauseMs >= 0 && pauseMs <= (isExpedited || last.pending > 0 ? 0 : batchPeriodMs));
        assert.ok(2 * pull.heartbeatMs <= pull.timeoutMs);
      }),
    );
  });
});
