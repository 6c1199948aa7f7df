import assert from "node:assert/strict";
import { headers, type Msg } from "nats";
import { createSenderReader } from "../../../cluster/runtime/sender.js";
import { unwrap, WorldBench } from "./support.js";

describe("sender reader", () => {
  const bench = new WorldBench();
  after(() => bench.close());

  it("keeps subjects intact, and tells senders apart in any order", async () => {
    const { nats, subscribe } = await bench.link(await bench.engine());
    const messages: Msg[] = [];
    subscribe("foreshard.größe.*", (message) => void messages.push(message));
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
});
