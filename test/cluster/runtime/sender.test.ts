// Tests the optimizations that depend on private parts of the NATS library, against a real server.

import assert from "node:assert/strict";
import { headers, type Msg } from "nats";
import { useDirectSocket } from "../../../cluster/runtime/direct-socket.js";
import { useAlignedPings, useFrameReader } from "../../../cluster/runtime/fast-paths.js";
import { Receivers } from "../../../cluster/runtime/receivers.js";
import { createSenderReader } from "../../../cluster/runtime/sender.js";
import { Bench, unwrap } from "../nats-server/support.js";

describe("NATS library fast paths", () => {
  const bench = new Bench();
  after(() => bench.close());

  it("keep subjects intact, and tell senders apart in any order", async () => {
    const nats = await bench.connection(await bench.engine(), "core");
    assert.ok(useAlignedPings(nats));
    assert.ok(useDirectSocket(nats, assert.ifError));
    const receivers = new Receivers(nats);
    assert.ok(useFrameReader(nats, (frame) => receivers.deliver(frame)));
    const messages: Msg[] = [];
    receivers.add(nats.subscribe("foreshard.größe.*"), (message) => void messages.push(message));
    const users = ["ann", "ann", "bob", "anna", "ann", "bob", "bob"];
    for (const user of users) {
      const named = headers();
      named.set("Nats-Request-Info", JSON.stringify({ user }));
      nats.publish(`foreshard.größe.${user}`, "body", { headers: named });
    }
    await nats.flush();
    const senders = messages.map(createSenderReader());
    assert.deepEqual(
      messages.map(({ subject }, at) => `${subject} ${unwrap(senders[at] ?? assert.fail()).user}`),
      users.map((user) => `foreshard.größe.${user} ${user}`),
    );
    assert.equal(senders[0], senders[4], "the result is cached");
  });

  it("keep messages intact while the socket has a backlog", async () => {
    const nats = await bench.connection(await bench.engine(), "core");
    assert.ok(useDirectSocket(nats, assert.ifError));
    await new Promise(setImmediate);
    const sent = Array.from({ length: 200 }, (_, at) => Buffer.alloc(150_000, at));
    let intact = 0;
    nats.subscribe("foreshard.bulk", { callback: (_error, { data }) => void (sent[intact]?.equals(data) && intact++) });
    for (const bytes of sent) nats.publish("foreshard.bulk", bytes);
    await nats.flush();
    assert.equal(intact, sent.length);
  });
});
