// No request is lost while a router closes its query endpoint.

import assert from "node:assert/strict";
import { ErrorCode, type NatsError } from "nats";
import { openService } from "../../../cluster/host/api/service.js";
import { createRequests } from "../../../cluster/runtime/requests.js";
import { hangMs } from "../../hang.js";
import { WorldBench } from "../runtime/support.js";

const ann = { user: "ann", pass: "ann-secret", publish: ["foreshard.query.>"] };
const asked = 200;
const heldMs = 300;

describe("query endpoint", () => {
  const bench = new WorldBench();
  after(() => bench.close());

  for (const login of ["core", ann] as const)
    it(`drains the requests of ${login === ann ? "an added user" : "a host"} on close; later ones get no responders`, async () => {
      const engine = await bench.engine({ seats: [ann] });
      const connection = await bench.link(engine);
      const inbox = bench.inbox(connection);
      const caller = await bench.connection(engine, login);
      const requests = createRequests({ connection, inbox, request: (_actor, { from }) => requests.reply(from, {}) });
      const ports = { connection, inbox, requests, actor: "router", id: "r1", version: "0.0.1" };
      const service = openService({ ...ports, log: () => undefined });
      await connection.nats.flush();

      const told = Array.from({ length: asked }, () =>
        caller.request("foreshard.query.users.get", "", { timeout: hangMs }).then(
          () => "answered",
          (error: NatsError) => error.code,
        ),
      );
      await new Promise((resolve) => setImmediate(resolve));
      // The server delivers the requests while this process is not reading.
      for (const until = performance.now() + heldMs; performance.now() < until;);
      await service.close();

      const ends = await Promise.all(told);
      assert.deepEqual(
        ends.filter((end) => end !== "answered" && end !== ErrorCode.NoResponders),
        [],
      );
      assert.ok(ends.includes("answered"), "some had been sent");
    });
});
