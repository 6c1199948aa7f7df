// What docs/develop/change-feeds.md promises about the replicas of consumers when a cluster prepares to grow.

import assert from "node:assert/strict";
import { AckPolicy, connect } from "nats";
import { inheritReplicas } from "../../cluster/nats-server/stream-transfer.js";
import { until } from "../../cluster/nats-server/until.js";
import { openConnection } from "../../cluster/runtime/connection.js";
import { ServerGroup } from "../cluster/nats-server/server-group.js";
import { Bench, unwrap } from "../cluster/nats-server/support.js";
import { hangMs } from "../hang.js";

describe("the manual on consumers", function () {
  this.timeout(4 * hangMs);
  const bench = new Bench();
  after(() => bench.close());

  it("lets only those that ask for several replicas inherit their stream's count, before anything is copied", async () => {
    const { addresses } = await ServerGroup.start(bench);
    const address = { servers: addresses, user: "app", pass: "secret", inboxPrefix: "_INBOX" };
    const connection = unwrap(await openConnection({ address, name: "test", waitOnFirstConnect: false }));
    bench.last(() => connection.close());
    const nats = await connect(address);
    bench.last(() => nats.close());
    const { streams, consumers } = await nats.jetstreamManager({ checkAPI: false });
    const succeeds = (work: () => Promise<unknown>): Promise<boolean> =>
      until(
        () =>
          work().then(
            () => true,
            () => false,
          ),
        hangMs,
        200,
      );
    assert.ok(await succeeds(() => streams.add({ name: "CHANGES_t", subjects: ["t"], num_replicas: 3 })));
    const counts = [1, 2, 3];
    for (const num_replicas of counts) {
      const config = { durable_name: `c${num_replicas}`, ack_policy: AckPolicy.Explicit, num_replicas };
      assert.ok(await succeeds(() => consumers.add("CHANGES_t", config)));
    }
    assert.ok(await succeeds(() => inheritReplicas(connection)));
    const found: unknown[] = [];
    // The server reports an added replica only once that has joined the consumer's group.
    for (const [at, count] of counts.entries())
      await succeeds(async () => {
        const { config, cluster } = await consumers.info("CHANGES_t", `c${count}`);
        const replicas = 1 + (cluster?.replicas?.length ?? 0);
        found[at] = [config.num_replicas, replicas];
        assert.equal(replicas, count === 1 ? 1 : 3);
      });
    assert.deepEqual(found, [
      [1, 1],
      [0, 3],
      [0, 3],
    ]);
  });
});
