import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { maxClosedConnections } from "../../../cluster/nats-server/config.js";
import { serverFolder } from "../../../cluster/nats-server/disks.js";
import { until } from "../../../cluster/nats-server/until.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { hangMs } from "../../hang.js";
import { Bench } from "./support.js";

describe("a managed NATS server", () => {
  const bench = new Bench();
  after(() => bench.close());

  it("remembers few closed connections, because each can retain a whole configuration", async () => {
    const dataDir = await bench.folder();
    const engine = await bench.engine({}, dataDir);
    const { http } = fieldsOf(JSON.parse(await readFile(join(serverFolder(dataDir, 0), "nats-server.conf"), "utf8")));
    const count = async (state: string): Promise<number> =>
      Number(fieldsOf(await (await fetch(`http://${http}/connz?state=${state}`)).json()).total);
    for (let made = 0; made < 2 * maxClosedConnections; made++)
      await (await bench.connection(engine, "client")).close();
    assert.ok(await until(async () => (await count("open")) === 0, hangMs));
    assert.equal(await count("closed"), maxClosedConnections);
  });
});
