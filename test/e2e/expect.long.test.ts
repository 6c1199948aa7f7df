// Announces events to a real cluster, with the commands of the manual, the library and plain NATS.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { until } from "../../cluster/nats-server/until.js";
import { commandsIn, runLine } from "../project/docs/commands.js";
import { GuardedCluster } from "./guarded-cluster.js";

describe("announcing events to a running cluster", function () {
  this.timeout(300_000);
  const siege = new GuardedCluster();
  let folder = "";
  const run = async (line: string, passes = true): Promise<string> => {
    const { hasPassed, text } = await runLine(line, folder, siege.cluster.natsUrl);
    assert.equal(hasPassed, passes, text);
    return text;
  };

  before(async () => {
    folder = await siege.folder();
    await siege.begin({ nodes: 3, capacity: 400, sampleInterval: "200ms" });
    await siege.client.admin.createTable({ name: "orders", partitioning: "range", tenantKey: "prefix:/" });
    const orders = siege.client.table("orders");
    await Promise.all(Array.from({ length: 200 }, (_, at) => orders.put(`acme/${at}`, { at })));
  });
  after(() => siege.close());

  it("works by command", async () => {
    const [announce = "", ...others] = commandsIn("docs/operate/forecasts.md", "Announce load");
    const year = new Date().getUTCFullYear() + 1;
    const text = await run(announce.replace("2027", String(year)));
    assert.match(text, RegExp(`^tenant:acme on orders: 600 more requests/s from ${year}-03-01 09:00:00 .* for 2 h\n`));
    const name = /expect cancel (\S+)/.exec(text)?.[1] ?? assert.fail(text);
    const outputs: string[] = [];
    for (const line of others) outputs.push(await run(line.replace("NAME", name)));
    assert.match(outputs.join(""), RegExp(`Nothing was announced.*${name} +tenant:acme.*is cancelled`, "s"));
    assert.match(await run("foreshard expect --tenant acme --at 2020-01-01 --for 1h --rate 1", false), /in the past/);
    assert.match(await run("foreshard expect --tenant acme --rate 1", false), /say when the event starts/);
    assert.match(await run("foreshard expect lsit", false), /lsit|too many arguments/);
  });

  it("works in the library and over plain NATS, and shows in the forecast", async () => {
    const { admin, cluster } = siege.client;
    const event = { tenant: "acme", for: "1h", rate: 300 };
    const { name } = await admin.expect({ ...event, at: new Date(Date.now() + 2000) });
    const isForecast = async (): Promise<boolean> => {
      const { total } = await cluster.forecast({ table: "orders", group: "tenant:acme" });
      return (total.steps.at(-1)?.at(-1) ?? 0) >= 300;
    };
    assert.ok(await until(() => isForecast().catch(() => false), 60_000));
    const reply = await siege.json("foreshard.query._cluster.expect", { ...event, at: "+30m" });
    assert.match(JSON.stringify(reply), RegExp(`BAD_PROFILE.*${name}`));
    await admin.removeProfile(name);
  });

  it("tells 'profile put' about a group that names nothing", async () => {
    const times = { schedule: "0 2 * * *", duration: "1h", expires: "2100-01-01" };
    const profile = { name: "typo", group: "acme", tables: ["orders"], rates: { get: 5 }, ...times };
    await writeFile(join(folder, "typo.json"), JSON.stringify(profile));
    assert.match(await run("foreshard profile put typo.json"), /is declared\n.*warning: .*"tenant:acme"/s);
  });
});
