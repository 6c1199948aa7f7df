// Forecasts on a real cluster: load is attributed to the authenticated user, and forecasting survives invalid messages
// and a forecaster crash.

import assert from "node:assert/strict";
import { connect, headers, type NatsConnection } from "nats";
import type { ForecastResult } from "../../cluster/client/index.js";
import { loadCredentials } from "../../cluster/nats-server/credentials.js";
import { until } from "../../cluster/nats-server/until.js";
import { unwrap } from "../cluster/nats-server/support.js";
import { GuardedCluster } from "./guarded-cluster.js";

const clerk = { user: "ada", pass: "a-long-password" };
const limitMs = 30_000;

describe("forecasts of a running cluster", () => {
  const siege = new GuardedCluster();
  let load: NodeJS.Timeout;
  let ada: NatsConnection;

  before(async function () {
    this.timeout(60_000);
    await siege.begin({
      nodes: 2,
      forecasters: 2,
      sampleInterval: "100ms",
      users: [{ ...clerk, publish: ["foreshard.query.kept.get"], group: "office" }],
    });
    ada = await siege.user(clerk);
    const forged = headers();
    forged.set("Content-Type", "application/json");
    forged.set("Nats-Request-Info", JSON.stringify({ user: "somebody-else" }));
    const kept = siege.client.table("kept");
    load = setInterval(() => {
      for (let key = 0; key < 8; key++) kept.get(`k${key}`).catch(() => undefined);
      ada
        .request("foreshard.query.kept.get", '{"key": "k1"}', { headers: forged, timeout: 2000 })
        .catch(() => undefined);
    }, 40);
  });
  after(async () => {
    clearInterval(load);
    await siege.close();
  });

  const ask = (more: { readonly group?: string } = {}): Promise<ForecastResult | undefined> =>
    siege.client.cluster.forecast({ table: "kept", ...more }).catch(() => undefined);

  async function eventually(what: string, holds: (answer: ForecastResult) => boolean): Promise<ForecastResult> {
    let last: ForecastResult | undefined;
    const found = async (): Promise<boolean> => {
      last = await ask();
      return last !== undefined && holds(last);
    };
    const met = await until(found, limitMs);
    assert.ok(met && last !== undefined, `${what}: ${JSON.stringify(last)?.slice(0, 2000)}`);
    return last;
  }

  it("use the authenticated client groups, and approximate their request rates", async () => {
    const answer = await eventually("both groups are forecast", ({ series, total }) => {
      const groups = new Set(series.map(({ group }) => group));
      return groups.has("client") && groups.has("office") && total.record.matured > 20;
    });
    assert.deepEqual([...new Set(answer.series.map(({ group }) => group))].sort(), ["client", "office"]);
    assert.equal(answer.total.steps.length, 12);
    const median = answer.total.steps[0]?.[3] ?? 0;
    assert.ok(median > 50 && median < 400, `the load is 225 queries/s, but the forecast is ${median}`);
    assert.ok(answer.series.filter(({ group }) => group === "office").every(({ fragment }) => fragment >= 0));
    assert.equal((await ask({ group: "office" }))?.total.series, 1);
  });

  it("continue after invalid messages in the load stream and a forecaster crash", async function () {
    this.timeout(60_000);
    const before = await eventually("all series are there", ({ forecasters }) => forecasters.length === 2);
    const { core } = unwrap(await loadCredentials(siege.cluster.dataDir));
    const inside = await connect({ servers: new URL(siege.cluster.natsUrl).host, ...core, reconnect: false });
    inside.publish("foreshard.load.nobody", "no sample at all");
    await inside.flush();
    await inside.close();
    await eventually("the foreign message is counted", ({ forecasters }) =>
      forecasters.some(({ foreign }) => foreign > 0),
    );
    assert.ok(siege.cluster.kill("f1"));
    const killedMs = Date.now();
    // The surviving forecaster takes over the history and produces new forecasts for every series.
    const after = await eventually(
      "every series is forecast on",
      ({ series }) => series.length >= before.series.length && series.every(({ atMs }) => atMs > killedMs + 3000),
    );
    assert.ok(after.series.every(({ recent }) => recent.filter((value) => value !== null).length > 5));
  });

  it("include declared load that was never observed, and reject invalid profiles", async () => {
    const profile = {
      name: "soon",
      group: "night",
      tables: ["kept"],
      schedule: "*/10 * * * * *",
      duration: "10s",
      rates: { get: 1000 },
      expires: new Date(Date.now() + 86_400_000).toISOString(),
    };
    await siege.client.admin.putProfile(profile);
    const answer = await eventually("the declared group is forecast", ({ series }) =>
      series.some(({ group, profiles }) => group === "night" && profiles.length > 0),
    );
    const night = answer.series.find(({ group }) => group === "night");
    assert.equal(night?.profiles[0]?.name, "soon");
    assert.ok((night?.max[6] ?? 0) > 150, "a quarter of a thousand falls to a fragment of four");
    assert.deepEqual(
      (await siege.client.cluster.profiles()).map(({ name }) => name),
      ["soon"],
    );
    const clash = siege.client.admin.putProfile({ ...profile, name: "also" });
    await assert.rejects(clash, { code: "BAD_PROFILE", message: /profile soon.* group night/ });
    await assert.rejects(siege.client.admin.putProfile({ ...profile, tables: ["none"] }), { code: "UNKNOWN_TABLE" });
    await siege.client.admin.removeProfile("soon");
    await assert.rejects(siege.client.admin.removeProfile("soon"), { code: "UNKNOWN_PROFILE" });
  });
});
