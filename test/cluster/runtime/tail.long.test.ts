import assert from "node:assert/strict";
import { until } from "../../../cluster/nats-server/until.js";
import { hangMs } from "../../hang.js";
import { WorldBench } from "./support.js";

describe("idle log tail, which checks its stream about twice a minute", () => {
  const bench = new WorldBench();
  after(() => bench.close());

  it("reports no truncation when a record overtakes the reply to a stream check", async () => {
    const { connection, inbox, log } = await bench.streams(await bench.engine());
    let isRunning = false;
    let delayed: (() => void) | undefined;
    const follower = bench.follower(connection, {
      ...inbox,
      ask(subject, payload, options, done) {
        const isPeriodicCheck = subject.includes("STREAM.INFO") && isRunning;
        inbox.ask(subject, payload, options, (answer) => {
          if (isPeriodicCheck) delayed = () => done(answer);
          else done(answer);
        });
      },
    });
    assert.ok(await until(() => follower.messages.length > 0, hangMs));
    isRunning = true;
    assert.ok(await until(() => delayed !== undefined, hangMs));
    await log.surely(1, "a", 0);
    assert.ok(await until(() => follower.records().length === 1, hangMs));
    isRunning = false;
    delayed?.();
    await log.stream();
    assert.ok(!follower.messages.some((message) => message.kind === "followNews" && message.news === "regressed"));
  });
});
