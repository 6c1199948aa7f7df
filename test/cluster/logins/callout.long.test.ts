// The auth callout on a real server, without a cluster.

import assert from "node:assert/strict";
import { connect as connectPlain } from "nats";
import { connect, type FaultError } from "../../../cluster/client/index.js";
import { type Login, serveCallout } from "../../../cluster/logins/callout.js";
import { openSessions } from "../../../cluster/logins/sessions.js";
import { monitorOf } from "../../../cluster/nats-server/credentials.js";
import type { Engine } from "../../../cluster/nats-server/nats-server.js";
import { authCallout } from "../../../cluster/nats-server/roles.js";
import { until } from "../../../cluster/nats-server/until.js";
import { seatAccount } from "../../../cluster/runtime/client-subjects.js";
import { type Connection, maxRejectedLogins, openConnection } from "../../../cluster/runtime/connection.js";
import { tenantUserOf } from "../../../src/api/tenant/credential.js";
import { hangMs } from "../../hang.js";
import { must, refused } from "../../results.js";
import { Bench } from "../nats-server/support.js";

describe("the auth callout", function () {
  this.timeout(2 * hangMs);
  const bench = new Bench();
  const connections: Connection[] = [];
  const admission = { account: seatAccount(0), name: "ann", publish: ["foreshard.query.>"], subscribe: [">"] };
  let engine: Engine;

  before(async () => {
    engine = await bench.engine();
  });
  afterEach(() => Promise.all(connections.splice(0).map((one) => one.close())));
  after(() => bench.close());

  /** Without `decide`, it receives its share of the logins and never answers, as if it were frozen. */
  async function supervisor(decide?: (login: Login) => Promise<void>): Promise<void> {
    const { keeper } = engine.credentials;
    const address = { servers: engine.coreServers, ...keeper };
    const connection = must(await openConnection({ address, name: "test", waitOnFirstConnect: false }));
    connections.push(connection);
    if (decide === undefined) connection.subscribe(authCallout.requests, () => undefined, "supervisors");
    else serveCallout(connection, keeper.pass, decide, assert.fail);
    await connection.nats.flush();
  }

  it("admits every login while one supervisor is frozen", async () => {
    await supervisor();
    for (const _ of [1, 2]) await supervisor((login) => login.answer(admission));
    const login = { servers: [...engine.coreServers], user: "ann", pass: "any" };
    for (let n = 0; n < 20; n++) await (await connectPlain(login)).close();
  });

  it("makes the library wait for a supervisor, but not after a wrong password", async () => {
    const login = { servers: engine.coreServers, user: "ann", pass: "any", waitMs: hangMs };
    let attempts = 0;
    await supervisor(async (one) => {
      if (++attempts > 3) await one.answer("wrong password");
    });
    await assert.rejects(connect(login), { code: "FORBIDDEN", message: /no supervisor runs/ });
    assert.ok(attempts >= 6 && attempts < 12, `${attempts} attempts`);
  });

  it("gives a tenant a retryable error while no supervisor answers, and FORBIDDEN once one refuses", async () => {
    const times = { issuedAtMs: 1, expiresAtMs: Date.now() + 3_600_000 };
    const user = tenantUserOf({ id: "0123456789ab", tenant: "acme", role: "writer", tables: [], ...times });
    let unanswered = 0;
    // The server closes this first connection when it expires.
    let decide = (one: Login) => one.answer({ ...admission, expiresAtMs: Date.now() + 2000 });
    await supervisor((one) => decide(one));
    const db = await connect({ servers: engine.coreServers, user, pass: "any" });
    decide = async () => void unanswered++;
    const errors: FaultError[] = [];
    const pingUntil = (isDone: () => boolean) =>
      until(async () => {
        await db.cluster.ping({ deadlineMs: 100 }).catch((error: FaultError) => errors.push(error));
        return isDone();
      }, hangMs);
    try {
      assert.ok(await pingUntil(() => unanswered > maxRejectedLogins));
      assert.ifError(errors.find(({ retry }) => retry === "no"));
      assert.equal(errors.at(-1)?.code, "UNAVAILABLE");
      assert.match(String(errors.at(-1)), /no supervisor answered/);
      decide = (one) => one.answer("revoked");
      assert.ok(await pingUntil(() => errors.at(-1)?.code === "FORBIDDEN"));
    } finally {
      await db.close();
    }
  });

  it("reports a configuration from an earlier release, which lacks the monitor", async () => {
    await supervisor((login) => login.answer("unknown"));
    const sessions = openSessions({ servers: engine.coreServers, ...monitorOf("another") });
    refused(await sessions.connect(), "NOT_POSSIBLE", /nats\.conf from this version/);
  });
});
