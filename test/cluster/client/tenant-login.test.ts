import assert from "node:assert/strict";
import { connect } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { maxRejectedLogins } from "../../../cluster/runtime/connection.js";
import { tenantUserOf } from "../../../src/api/tenant/credential.js";
import { hangMs } from "../../hang.js";
import { ScriptedServer } from "../runtime/scripted-server.js";

describe("login with a tenant credential", () => {
  let server: ScriptedServer;
  let servers: string[];
  beforeEach(async () => {
    server = new ScriptedServer();
    servers = [await server.listen()];
  });
  afterEach(() => server.close());

  function login(expiresAtMs = Date.now() + 3_600_000) {
    const user = tenantUserOf({
      id: "0123456789ab",
      tenant: "acme",
      role: "writer",
      tables: [],
      issuedAtMs: 1,
      expiresAtMs,
    });
    return { servers, user, pass: "secret" };
  }
  const bothCauses = { code: "FORBIDDEN", message: /revoked, or no supervisor answered/ };

  it("is retried until waitMs", async () => {
    server.rejects = 2 * maxRejectedLogins;
    await (await connect({ ...login(), waitMs: hangMs })).close();
    assert.equal(server.rejects, 0);
  });

  it("names both causes of a rejection", async () => {
    server.rejects = maxRejectedLogins;
    await assert.rejects(connect(login()), bothCauses);
  });

  it("is not retried until waitMs if it has expired, and neither is another user's", async () => {
    for (const who of [login(2), { servers, user: "ann", pass: "wrong" }]) {
      server.rejects = maxRejectedLogins;
      await assert.rejects(connect({ ...who, waitMs: hangMs }), { code: "FORBIDDEN" });
    }
  });

  it("shares with other logins that errors name a rejected reconnect", async () => {
    const db = await connect({ servers, user: "ann", pass: "secret" });
    server.rejects = Number.POSITIVE_INFINITY;
    server.open()[0]?.destroy();
    const outcome = () => db.table("notes").get("a", { deadlineMs: 100 }).then(String, String);
    const isNamed = await until(async () => /rejected the user ann/.test(await outcome()), hangMs);
    await db.close();
    assert.ok(isNamed);
  });

  it("is reported as the cause while reconnects are rejected, and only then", async () => {
    const db = await connect(login());
    const ping = () => db.cluster.ping({ deadlineMs: 100 });
    const outcome = () =>
      ping().then(
        () => "ok",
        (error: { code: string }) => error.code,
      );
    try {
      server.rejects = Number.POSITIVE_INFINITY;
      server.open()[0]?.destroy();
      assert.ok(await until(async () => (await outcome()) === "FORBIDDEN", hangMs));
      await assert.rejects(ping(), bothCauses);
      server.rejects = 0;
      assert.ok(await until(async () => (await outcome()) === "ok", hangMs));
      server.close();
      assert.ok(await until(async () => (await outcome()) === "UNAVAILABLE", hangMs));
    } finally {
      await db.close();
    }
  });
});
