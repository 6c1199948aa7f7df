// Tests `--log-retention` on two streams, which get ten records and one record of 1 kB each second.

import assert from "node:assert/strict";
import type { Sessions } from "../../../actors/leader/sessions.js";
import { createTrimmer, type Trimmer } from "../../../actors/leader/trim.js";
import type { Retention } from "../../../src/api/options/value-types.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import type { Effect, WorldMessage } from "../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { countingTickets } from "../../../src/base/kernel/tickets.js";
import { streams } from "../../../src/base/names/subjects.js";
import type { LogCoverage } from "../../../src/control/health/report.js";
import { emptyView } from "../../../src/control/ledger/fold.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";

const replicas: FragmentView["replicas"] = [{ node: "n1", state: "ready" }];
const fragment = (id: number) => ({ id, group: id, primary: "n1", activatedEpoch: 1, replicas }) as FragmentView;
const view = { ...emptyView(0), fragments: new Map([0, 1].map((id) => [id, fragment(id)])) };
const shape = { member: "c1", partition: 0, partitions: 1, logGroups: 2, timing: defaultTiming, snapshotEvery: 100 };
const random = seededRandom(1);

class Logs {
  diskBytes = 1e12;
  durableSeq = 1e9;
  private nowMs = 0;
  private readonly logs = [100, 1000].map((everyMs, group) => ({ name: streams.log(group), everyMs, firstSeq: 1 }));

  constructor(private readonly logRetention: Retention) {}

  /** Runs a new leader. */
  lead(seconds: number): LogCoverage & { readonly coveredMs: number } {
    const config = { ...shape, logRetainBytes: 20_000, logTailKept: 5, logRetention: this.logRetention };
    const used = () => this.logs.reduce((sum, log) => sum + 1000 * (this.nowMs / log.everyMs - log.firstSeq), 0);
    const trimmer: Trimmer = createTrimmer(config, countingTickets(), () => this.diskBytes - used());
    const status = () => ({ state: "serving", durableSeq: this.durableSeq });
    const sessions = { status, get: () => undefined } as unknown as Sessions;
    for (let second = 0; second < seconds; second++) {
      this.nowMs += 1000;
      const context = { nowMs: this.nowMs, wallMs: this.nowMs, random };
      const effects = [...trimmer.poll(view, context)];
      for (const effect of effects) {
        const reply = this.perform(effect);
        if (reply !== undefined) effects.push(...(trimmer.on(reply, view, sessions, context) ?? []));
      }
    }
    const coverage = trimmer.coverage(this.nowMs) ?? assert.fail();
    return { ...coverage, coveredMs: coverage.coveredMs ?? this.nowMs };
  }

  private perform(effect: Effect): WorldMessage | undefined {
    const name = effect.kind === "readLog" ? effect.log.stream : "stream" in effect && effect.stream;
    const log = this.logs.find((one) => one.name === name) ?? assert.fail();
    if (effect.kind === "trimStream") log.firstSeq = effect.belowSeq;
    if (effect.kind === "readLog") {
      const record = { seq: effect.seq, bytes: new Uint8Array(), timeMs: effect.seq * log.everyMs };
      return { kind: "logRead", ticket: effect.ticket, outcome: { kind: "record", record } };
    }
    if (effect.kind !== "readStream") return undefined;
    const [{ firstSeq }, lastSeq] = [log, this.nowMs / log.everyMs];
    const messages = lastSeq - firstSeq + 1;
    const state = {
      firstSeq,
      lastSeq,
      messages,
      bytes: 1000 * messages,
      created: "a",
      firstMs: firstSeq * log.everyMs,
    };
    return { kind: "streamRead", ticket: effect.ticket, outcome: { kind: "state", state } };
  }
}

function assertWithin(value: number, min: number, max: number): void {
  assert.ok(value >= min && value <= max, `${value} is not from ${min} to ${max}`);
}

describe("log retention", () => {
  it("keeps the configured time and little more, although no leader lasts that long", () => {
    const logs = new Logs({ ms: 200_000 });
    logs.lead(200);
    for (let term = 0; term < 20; term++) assertWithin(logs.lead(30).coveredMs, 200_000, 220_000);
  });

  it("keeps the configured size over all streams, and reports that the time is not reached", () => {
    const { bytes, coveredMs, limitBytes } = new Logs({ bytes: 1e6, ms: 500_000 }).lead(300);
    assertWithin(bytes, 750_000, 1_030_000);
    assertWithin(coveredMs, 50_000, 100_000);
    assert.equal(limitBytes, 1e6);
  });

  it("gives way as other data fills the disk", () => {
    const logs = new Logs({ ms: 3_600_000 });
    assertWithin(logs.lead(300).bytes, 3.2e6, 3.3e6);
    logs.diskBytes = 4e6;
    assertWithin(logs.lead(20).bytes, 700_000, 1_030_000);
  });

  it("keeps expired records that a replica has not stored", () => {
    const logs = new Logs({ ms: 10_000 });
    logs.durableSeq = 20;
    assert.equal(logs.lead(300).coveredMs, 280_000);
  });
});
