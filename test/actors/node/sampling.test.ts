import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { createSampling } from "../../../actors/node/sampling.js";
import { limits } from "../../../src/base/config/limits.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effect, Effects } from "../../../src/base/kernel/effect.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { countingTickets } from "../../../src/base/kernel/tickets.js";
import { createCapacityMeter } from "../../../src/prediction/load/capacity.js";
import { addTo } from "../../../src/prediction/load/counter.js";
import { type GaugeReading, silentGauges } from "../../../src/prediction/load/gauges.js";
import { unservedKind } from "../../../src/prediction/load/kinds.js";
import { decodeSample, type Sample } from "../../../src/prediction/load/sample.js";
import { estimatedWork } from "../../../src/prediction/load/work.js";

const epochMs = 1_700_000_000_000;

function at(ms: number): Context {
  return { nowMs: 500 + ms, wallMs: epochMs + ms, random: seededRandom(1) };
}

function asks(effects: Effects): Extract<Effect, { kind: "ask" }>[] {
  return effects.filter((effect) => effect.kind === "ask");
}

function samplesIn(effects: Effects): Sample[] {
  return asks(effects).map(({ subject, body }) => {
    strictEqual(subject, "foreshard.load.n1");
    const decoded = decodeSample(pack(body));
    ok(decoded.ok);
    return decoded.value;
  });
}

const config = { id: "n1", incarnation: "i1", intervalMs: 1000 };

describe("sampling on a node", () => {
  it("ends intervals at wall-clock boundaries and reports their number and duration, even if empty", () => {
    const sampling = createSampling(config, countingTickets());
    deepStrictEqual(sampling.start(at(250)), [{ kind: "wake", name: "sample", afterMs: 750 }]);
    addTo(sampling.counter.cell(16, 1, "shop"), 0, 10, 1);
    const [first] = samplesIn(sampling.tick(at(1000)));
    strictEqual(first?.interval, epochMs / 1000);
    strictEqual(first?.spanMs, 750);
    strictEqual(first?.cells[0]?.ops[0]?.count, 1);
    // The timer came early by the wall clock: the interval is not over.
    deepStrictEqual(sampling.tick(at(1999)), [{ kind: "wake", name: "sample", afterMs: 1 }]);
    // A stalled event loop results in one longer sample.
    const [second] = samplesIn(sampling.tick(at(4100)));
    strictEqual(second?.interval, epochMs / 1000 + 1);
    strictEqual(second?.spanMs, 3100);
    deepStrictEqual(second?.cells, []);
  });

  it("reports gauge increments and rejections", () => {
    let cpu = 100;
    const gauges = { read: (): GaugeReading => ({ ...silentGauges.read(), threadCpuMs: cpu, residentBytes: 7 }) };
    const sampling = createSampling(config, countingTickets(), gauges);
    sampling.start(at(0));
    cpu = 340;
    sampling.refused(3);
    const [sample] = samplesIn(sampling.tick(at(1000)));
    strictEqual(sample?.load.threadCpuMs, 240);
    strictEqual(sample?.load.residentBytes, 7);
    strictEqual(sample?.load.refused, 3);
    strictEqual(samplesIn(sampling.tick(at(2000)))[0]?.load.refused, 0);
  });

  it("counts rejected requests as load unless they were served later", () => {
    const capacity = createCapacityMeter({ kind: "queries", perSecond: 5 });
    const sampling = createSampling(config, countingTickets(), silentGauges, capacity);
    sampling.start(at(0));
    const cell = sampling.counter.cell(16, 1, "shop");
    for (const requestId of ["a", "b", "c"])
      sampling.unserved.refused({ op: "write", requestId, steps: [] }, cell, 50, at(10).nowMs);
    sampling.unserved.served({ op: "write", requestId: "b", steps: [] }, at(100).nowMs);
    addTo(cell, 1, 0, 1);
    strictEqual(samplesIn(sampling.tick(at(1000)))[0]?.cells[0]?.ops.length, 1);
    const [sample] = samplesIn(sampling.tick(at(2000)));
    const work = Math.round(2 * estimatedWork({ op: "write", requestId: "a", steps: [] }));
    deepStrictEqual(sample?.cells, [
      { fragment: 16, table: 1, group: "shop", ops: [{ kind: unservedKind, count: 2, bytes: 0, serviceMs: 0 }], work },
    ]);
    strictEqual(capacity.power.qps, 2);
  });

  it("resends undelivered samples with back-off from a bounded buffer, and reports how many were dropped", () => {
    const sampling = createSampling(config, countingTickets());
    sampling.start(at(0));
    const [lost] = asks(sampling.tick(at(1000)));
    ok(lost);
    sampling.answered(lost.ticket, { kind: "timeout" });
    const again = samplesIn(sampling.tick(at(2000)));
    deepStrictEqual(
      again.map(({ interval }) => interval - epochMs / 1000),
      [0, 1],
    );
    strictEqual(sampling.answered(999_999, { kind: "timeout" }), undefined);
    const unreachable = createSampling(config, countingTickets());
    unreachable.start(at(0));
    const resentAt: number[] = [];
    let dropped = 0;
    for (let second = 1; second < limits.samplesWaiting * 2; second++) {
      const effects = unreachable.tick(at(second * 1000));
      for (const _ of asks(effects).slice(1)) resentAt.push(second);
      dropped += samplesIn(effects).at(-1)?.load.lostSamples ?? 0;
      for (const { ticket } of asks(effects)) unreachable.answered(ticket, { kind: "nobody" });
    }
    deepStrictEqual(resentAt, [2, 4, 8, 16, 32, 64, 96]);
    ok(dropped > 0);
    const sent = Array.from({ length: 40 }, (_, after) => {
      const told = asks(unreachable.tick(at((200 + after) * 1000)));
      for (const { ticket } of told) unreachable.answered(ticket, { kind: "answer", body: { seq: 1 } });
      return told.length;
    });
    deepStrictEqual([Math.max(...sent), sent.reduce((sum, count) => sum + count)], [3, 40 + limits.samplesWaiting]);
  });

  it("treats a sample as stored only if the reply has a sequence number", () => {
    const sampling = createSampling(config, countingTickets());
    sampling.start(at(0));
    const refusal = { error: { code: 503, err_code: 10077, description: "maximum bytes exceeded" }, seq: 0 };
    let second = 1;
    for (const [body, waits] of [
      [refusal, true],
      [undefined, true],
      [{ stream: "FORESHARD_LOAD", seq: 7 }, false],
    ] as const) {
      const told = asks(sampling.tick(at(second++ * 1000)));
      for (const { ticket } of told) sampling.answered(ticket, { kind: "answer", body });
      const next = asks(sampling.tick(at(second++ * 1000)));
      strictEqual(next.length, waits ? 2 : 1, JSON.stringify(body));
      for (const { ticket } of next) sampling.answered(ticket, { kind: "answer", body: { seq: 1 } });
    }
  });

  it("splits a large sample into several messages", () => {
    const sampling = createSampling(config, countingTickets());
    sampling.start(at(0));
    for (let fragment = 0; fragment < limits.sampleCells + 1; fragment++)
      addTo(sampling.counter.cell(fragment, 1, "shop"), 0, 1, 1);
    const parts = samplesIn(sampling.tick(at(1000)));
    deepStrictEqual(
      parts.map(({ part, parts: count, cells }) => [part, count, cells.length]),
      [
        [0, 2, limits.sampleCells],
        [1, 2, 1],
      ],
    );
  });
});
