import assert from "node:assert/strict";
import type { Msg, Subscription } from "nats";
import { withLeaderChanges } from "../../../cluster/runtime/leader-changes.js";
import type { AppendRequest, LogStreams } from "../../../cluster/runtime/log.js";
import type { AppendOutcome } from "../../../src/base/kernel/effect.js";
import { streams } from "../../../src/base/names/subjects.js";

describe("a new stream leader", () => {
  it("ends the waiting appends of its stream once, with an unknown outcome", () => {
    const replies: ((outcome: AppendOutcome) => void)[] = [];
    const listeners: ((message: Msg) => void)[] = [];
    const silent = { append: (_request, done) => void replies.push(done) } as LogStreams;
    const log = withLeaderChanges(silent, {
      subscribe: (_subject, take) => ({ id: listeners.push(take) }) as unknown as Subscription,
    });
    const outcomes: string[] = [];
    for (const [at, group] of [0, 0, 1].entries())
      log.append({ log: { stream: streams.log(group) } } as AppendRequest, ({ kind }) =>
        outcomes.push(`${at} ${kind}`),
      );
    replies[0]?.({ kind: "stored", seq: 1 });
    assert.equal(listeners.length, 1);
    listeners[0]?.({ subject: `$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.${streams.log(0)}` } as Msg);
    for (const reply of replies.slice(1)) reply({ kind: "stored", seq: 2 });
    assert.deepEqual(outcomes, ["0 stored", "1 unknown", "2 stored"]);
  });
});
