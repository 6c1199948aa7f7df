// The liveness and readiness probes in each situation that the page on monitoring lists.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "../../cluster/client/index.js";
import { freePorts } from "../../cluster/nats-server/ports.js";
import { until } from "../../cluster/nats-server/until.js";
import { startSmall } from "../cluster/nats-server/external-server.js";
import { Bench, unwrap } from "../cluster/nats-server/support.js";
import { hangMs } from "../hang.js";

describe("the probes", function () {
  this.timeout(5 * hangMs);
  const bench = new Bench();
  after(() => bench.close());

  it("follow the start, a frozen NATS server, and the loss of a node, the leader and the router", async () => {
    const page = `127.0.0.1:${await freePorts(1)}`;
    const answerOf = (probe: string): Promise<string> =>
      fetch(`http://${page}/${probe}`).then(async (reply) => `${reply.status} ${await reply.text()}`, String);
    async function awaitAnswer(probe: string, expected: RegExp): Promise<void> {
      let answer = "";
      await until(async () => {
        answer = await answerOf(probe);
        return expected.test(answer);
      }, hangMs);
      assert.match(answer, expected, `${probe}: ${answer}`);
    }

    const starting = startSmall(bench, { page, port: 0, nodes: 2, restart: "never" });
    await awaitAnswer("readyz", /^503 /);
    const cluster = unwrap(await starting);
    await awaitAnswer("readyz", /^200 ok$/m);
    await awaitAnswer("healthz", /^200 /);

    const pid = cluster.natsServers()[0]?.pid ?? assert.fail("no NATS server runs");
    const hasLogged = (event: string): Promise<boolean> =>
      until(async () => (await readFile(join(cluster.dataDir, "nodes/n1/host.log"), "utf8")).includes(event), hangMs);
    process.kill(pid, "SIGSTOP");
    try {
      for (const probe of ["healthz", "readyz"]) await awaitAnswer(probe, /^503 .*NATS is down/);
      assert.ok(await hasLogged("natsDisconnected"));
    } finally {
      process.kill(pid, "SIGCONT");
    }
    assert.ok(await hasLogged("natsReconnected"));
    await awaitAnswer("healthz", /^200 /);
    await awaitAnswer("readyz", /^200 ok$/m);

    cluster.kill("n2");
    await awaitAnswer("readyz", /^200 ok; down: n2/);
    const db = await connect(cluster.natsUrl);
    bench.last(() => db.close());
    cluster.kill("c1");
    await assert.rejects(db.admin.createTable({ name: "needs_leader" }));
    assert.match(await answerOf("readyz"), /^200 /);
    cluster.kill("r1");
    await awaitAnswer("readyz", /^503 no router answers/);
  });
});
