import assert from "node:assert/strict";
import { heartbeatIntervalMs, urgentTimer } from "../../../actors/node/heartbeat.js";
import { createNode, type NodeMessage } from "../../../actors/node.js";
import type { HeartbeatAnswer } from "../../../src/api/protocol/control.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import type { AskOutcome, Effects } from "../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import { testHash } from "../../hash.js";

const granted: HeartbeatAnswer = {
  term: 1,
  leaseMs: 1500,
  viewSeq: 0,
  wantAll: false,
  checkpoint: [],
  verify: [],
  drained: false,
};

/** A node whose heartbeats the test receives and answers. */
class Heart {
  private nowMs = 0;
  private seq = 0;
  private readonly node = createNode(
    {
      id: "n1",
      zone: "z",
      weight: 1,
      incarnation: "i",
      storeId: "s",
      bootCount: 1,
      partitions: 1,
      logGroups: 1,
      timing: defaultTiming,
    },
    { store: { get: () => undefined, range: () => [] }, hash: testHash },
  );

  constructor() {
    const read = this.send({ kind: "start" }).find((effect) => effect.kind === "readLog");
    assert.ok(read?.kind === "readLog");
    this.send({ kind: "logRead", ticket: read.ticket, outcome: { kind: "none" } });
  }

  /** Announces a new leader and returns the timers that the node sets. */
  elected(member: string): readonly string[] {
    this.seq++;
    const events: LedgerEvent[] = [{ kind: "leaderElected", term: this.seq, member }];
    const bytes = encodeLedgerRecord({ term: this.seq, member, nonce: `${this.seq}`, events });
    const record = { seq: this.seq, bytes, timeMs: 0 };
    const news = {
      kind: "followed",
      stream: streams.ledger(0),
      subject: subjects.ledger(0),
      record,
      pending: 0,
    } as const;
    return this.send(news).flatMap((effect) => (effect.kind === "wake" ? [effect.name] : []));
  }

  /** Completes the next heartbeat with `outcome` and returns its subject. */
  beat(outcome: AskOutcome): string {
    this.nowMs += defaultTiming.heartbeatMs;
    const asked = this.send({ kind: "woke", name: "beat" }).find(({ kind }) => kind === "ask");
    assert.ok(asked?.kind === "ask", "no heartbeat was sent");
    this.send({ kind: "answered", ticket: asked.ticket, outcome });
    return asked.subject;
  }

  private send(message: NodeMessage): Effects {
    return this.node.step(message, { nowMs: ++this.nowMs, wallMs: 0, random: seededRandom(1) });
  }
}

describe("a node's heartbeats", () => {
  it("are sent to a new leader immediately", () => {
    assert.deepEqual(new Heart().elected("c1"), [urgentTimer]);
  });

  it("are more frequent while the node exhausts a small CPU quota", () => {
    const intervalMs = (cpuUsed: number, cpuAvailable: number, cpuLimit?: number): number =>
      heartbeatIntervalMs(defaultTiming, { cpuUsed, cpuAvailable, cpuLimit });
    assert.deepEqual(
      [intervalMs(0.1, 0.1, 0.1), intervalMs(0.02, 0.1, 0.1), intervalMs(1, 1, 1), intervalMs(0.1, 0.1)],
      [200, 400, 400, 400],
    );
  });

  const answer: AskOutcome = { kind: "answer", body: granted };
  const everybody = subjects.heartbeat(0);

  it("go only to a leader that has replied, and to all candidates after a leader change or timeout", () => {
    const heart = new Heart();
    assert.equal(heart.beat({ kind: "nobody" }), everybody);
    heart.elected("c1");
    assert.equal(heart.beat(answer), everybody);
    assert.equal(heart.beat(answer), subjects.heartbeatTo(0, "c1"));
    heart.elected("c2");
    assert.equal(heart.beat(answer), everybody);
    assert.equal(heart.beat(answer), subjects.heartbeatTo(0, "c2"));
    for (const outcome of [{ kind: "nobody" }, { kind: "answer", body: { fault: {} } }] as const) {
      assert.equal(heart.beat(outcome), subjects.heartbeatTo(0, "c2"));
      assert.equal(heart.beat(answer), everybody);
    }
  });
});
