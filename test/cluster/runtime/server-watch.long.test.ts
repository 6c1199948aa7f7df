import assert from "node:assert/strict";
import { until } from "../../../cluster/nats-server/until.js";
import { connectNats } from "../../../cluster/runtime/nats-client.js";
import { hangMs } from "../../hang.js";
import { ServerGroup } from "../nats-server/server-group.js";
import { Bench } from "../nats-server/support.js";

describe("server watch on real servers", function () {
  this.timeout(2 * hangMs);
  const bench = new Bench();
  after(() => bench.close());

  it("moves a connection from a frozen server to one that it only heard of", async () => {
    const group = await ServerGroup.start(bench);
    // The library itself would neither notice the silence nor give up an attempt on the frozen server.
    const never = 10 * hangMs;
    const login = { user: "app", pass: "secret" };
    const nats = await connectNats({
      servers: group.addresses.slice(0, 1),
      ...login,
      pingInterval: never,
      timeout: never,
    });
    bench.last(() => nats.close());
    assert.ok(await until(async () => nats.info?.connect_urls?.length === 3, hangMs));
    nats.subscribe("echo", { callback: (_, msg) => void msg.respond(msg.data) });

    await group.freeze("s1");
    const isEchoed = (): Promise<boolean> =>
      nats.request("echo", "here", { timeout: 500 }).then(
        (reply) => reply.string() === "here",
        () => false,
      );
    assert.ok(await until(isEchoed, hangMs));
    assert.match(nats.info?.server_name ?? "", /^s[23]$/);
  });
});
