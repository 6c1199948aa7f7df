import assert from "node:assert/strict";
import { headers } from "nats";
import { limits } from "../../src/base/config/limits.js";
import { answerOf, type Fields, GuardedCluster, told } from "./guarded-cluster.js";

const crowd = 10_000;
const MiB = 1024 * 1024;

describe("overload", () => {
  const siege = new GuardedCluster();
  before(async function () {
    this.timeout(60_000);
    // With ample memory, V8 leaves several hundred MiB of garbage uncollected, which says nothing about the queues.
    process.env.FORESHARD_MEMORY_MIB = "1024";
    await siege.begin().finally(() => delete process.env.FORESHARD_MEMORY_MIB);
    await siege.client.admin.createTable({ name: "busy", fragments: 2 });
  });
  afterEach(() => siege.assertUnharmed());
  after(() => siege.close());

  interface Toll {
    readonly answers: readonly Fields[];
    readonly grownBytes: number;
  }

  /** Sends `crowd` requests before reading any reply. Memory is measured for cluster and clients together. */
  async function storm(op: string, bodyOf: (n: number) => object): Promise<Toll> {
    const typed = headers();
    typed.set("Content-Type", "application/json");
    const beforeBytes = process.memoryUsage().rss;
    let mostBytes = beforeBytes;
    const gauge = setInterval(() => {
      mostBytes = Math.max(mostBytes, process.memoryUsage().rss);
    }, 50);
    try {
      const asked = Array.from({ length: crowd }, (_, n) =>
        siege.nats.request(`foreshard.query.busy.${op}`, JSON.stringify(bodyOf(n)), {
          headers: typed,
          timeout: 30_000,
        }),
      );
      const answers = (await Promise.all(asked)).map(answerOf);
      return { answers, grownBytes: mostBytes - beforeBytes };
    } finally {
      clearInterval(gauge);
    }
  }

  function refusals(answers: readonly Fields[]): readonly Fields[] {
    return answers.filter((answer) => "fault" in answer);
  }

  /** Checks that each rejection is OVERLOADED with a retry delay, and returns their number. */
  function turnedAway(answers: readonly Fields[]): number {
    let count = 0;
    for (const answer of refusals(answers)) {
      const { code, message, detail } = told(answer);
      // An admitted request may still time out.
      if (code === "DEADLINE_EXCEEDED") continue;
      count++;
      assert.equal(code, "OVERLOADED", message);
      assert.match(message, /try again later/);
      assert.ok(Number(detail?.retryAfterMs) > 0, "says when to try again");
    }
    return count;
  }

  it("10,000 concurrent long polls: those over the router's limit get OVERLOADED immediately", async function () {
    this.timeout(60_000);
    const { answers, grownBytes } = await storm("watch", () => ({ waitMs: 3000 }));
    const refused = turnedAway(answers);
    assert.ok(refused >= crowd - limits.routerRequests * 2, `${refused} of ${crowd} turned away`);
    assert.ok(refusals(answers).length < crowd, "some are served");
    assert.ok(grownBytes < 512 * MiB, `grew by ${Math.round(grownBytes / MiB)} MiB`);
  });

  it("10,000 concurrent writes: each is either stored, or OVERLOADED and not stored", async function () {
    this.timeout(60_000);
    const text = "x".repeat(1500);
    const { answers, grownBytes } = await storm("put", (n) => ({ key: `w${n}`, doc: { n, text }, deadlineMs: 20_000 }));
    for (const answer of refusals(answers)) assert.equal(told(answer).code, "OVERLOADED");
    turnedAway(answers);
    const stored = answers.flatMap((answer, n) => ("fault" in answer ? [] : [n]));
    assert.ok(stored.length >= 1000, `only ${stored.length} were served`);
    assert.ok(grownBytes < 512 * MiB, `grew by ${Math.round(grownBytes / MiB)} MiB`);
    const found = new Set<number>();
    for await (const { doc } of siege.client.table("busy").scan({ fields: ["n"] })) found.add(Number(doc.n));
    assert.deepEqual(
      [...found].sort((a, b) => a - b),
      stored,
    );
  });

  it("10,000 writes through the library, which retries: all are stored", async function () {
    this.timeout(60_000);
    const table = siege.client.table("busy");
    await Promise.all(Array.from({ length: crowd }, (_, n) => table.put(`l${n}`, { n }, { deadlineMs: 30_000 })));
    const { groups } = await table.aggregate({ aggregates: [{ fn: "count" }], filter: { text: { exists: false } } });
    assert.equal(Number(groups[0]?.count), crowd);
  });

  it("the cluster serves normally afterwards", async () => {
    for (let n = 0; n < 100; n++) {
      const { row } = await siege.json("foreshard.query.kept.get", { key: "witness" });
      assert.ok(typeof row === "object" && row !== null, "refused after the storm");
    }
  });
});
