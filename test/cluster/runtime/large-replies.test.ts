import assert from "node:assert/strict";
import { headers } from "nats";
import { faultIn } from "../../../actors/router/faults.js";
import { createRequests, type Requests } from "../../../cluster/runtime/requests.js";
import { hangMs } from "../../hang.js";
import { WorldBench } from "./support.js";

describe("a reply that exceeds a message as JSON", () => {
  const bench = new WorldBench();
  after(() => bench.close());

  it("is TOO_LARGE for a read, but does not deny an applied write", async () => {
    const connection = await bench.link(await bench.engine());
    const row = { version: 1, doc: { text: "\u0001".repeat(200_000) } };
    const requests: Requests = createRequests({
      connection,
      inbox: bench.inbox(connection),
      request: (_actor, { from, subject }) => requests.reply(from, subject.endsWith(".get") ? { row } : row),
    });
    requests.openEndpoint({ subject: "foreshard.query.rows.*", actor: "router" });
    const options = { headers: headers(), timeout: hangMs };
    options.headers.set("Content-Type", "application/json");
    const codeOf = async (op: string) =>
      faultIn((await connection.nats.request(`foreshard.query.rows.${op}`, "{}", options)).json())?.code;
    assert.deepEqual([await codeOf("get"), await codeOf("update")], ["TOO_LARGE", "UNKNOWN_OUTCOME"]);
  });
});
