// Seats on a real server with the production accounts. The test plays the supervisor.

import assert from "node:assert/strict";
import { serveCallout } from "../../../cluster/logins/callout.js";
import { until } from "../../../cluster/nats-server/until.js";
import { clientSubjects, seatAccount } from "../../../cluster/runtime/client-subjects.js";
import { type Connection, openConnection } from "../../../cluster/runtime/connection.js";
import { type Incoming, openClientImports } from "../../../cluster/runtime/incoming.js";
import type { SeatTable } from "../../../cluster/runtime/seat-users.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { hangMs } from "../../hang.js";
import { unwrap, WorldBench } from "./support.js";

describe("requests from a seat", function () {
  this.timeout(2 * hangMs);
  const bench = new WorldBench();
  const account = seatAccount(0);
  const get = subjects.query("rows", "get");
  const taken: Incoming[] = [];
  let keeper: Connection;
  let router: Connection;
  let client: Connection;

  before(async () => {
    const { coreServers: servers, credentials } = await bench.engine();
    const open = async (login: { user: string; pass: string; inboxPrefix: string }): Promise<Connection> => {
      const opened = unwrap(
        await openConnection({ address: { servers, ...login }, name: "t", waitOnFirstConnect: false }),
      );
      bench.last(opened.close);
      return opened;
    };
    keeper = await open(credentials.keeper);
    const admission = { account, name: "any", publish: [subjects.everyQuery], subscribe: ["_INBOX.>", "_INBOX_cat.>"] };
    serveCallout(keeper, credentials.keeper.pass, (login) => login.answer(admission), assert.fail);
    router = await open(credentials.router);
    const imports = openClientImports(router);
    imports.subscribe(subjects.queries, (request) => taken.push(request));
    bench.last(async () => imports.close());
    await Promise.all([keeper.nats.flush(), router.nats.flush()]);
    client = await open({ user: "any", pass: "any", inboxPrefix: "_INBOX" });
  });
  after(() => bench.close());

  async function announce(table: SeatTable): Promise<void> {
    keeper.publish(clientSubjects.seatTable, Buffer.from(JSON.stringify(table)));
    await keeper.nats.flush();
  }
  async function send(reply = "_INBOX.a"): Promise<Incoming> {
    client.publish(get, undefined, reply);
    await until(() => taken.length > 0, hangMs);
    return taken.shift() ?? assert.fail("no request arrived");
  }

  it("wait for the user's name, and ask again if a supervisor does not know it", async () => {
    const answers: SeatTable[] = [
      { revision: 1, seats: {} },
      { revision: 2, seats: { [account]: { user: "ann", mappings: { [get]: "mapped" }, maxBytes: 9 } } },
    ];
    keeper.subscribe(clientSubjects.seat(account), () => void announce(answers.shift() ?? { revision: 0, seats: {} }));
    await keeper.nats.flush();
    const { origin, subject } = await send();
    assert.deepEqual([origin, subject], [{ account, user: "ann", maxBytes: 9 }, "mapped"]);
  });

  it("belong to the user in the newest table", async () => {
    await announce({ revision: 4, seats: { [account]: { user: "cat" } } });
    await announce({ revision: 3, seats: { [account]: { user: "bob" } } });
    const { origin, subject } = await send();
    assert.deepEqual([origin?.user, subject], ["cat", get]);
  });

  it("are answered once, in the default inbox or in a private one", async () => {
    const inboxes = ["_INBOX_cat.a", "_INBOX_cat.a.b", "_INBOX.a", "_INBOX.a.b", "_INBOX.a.b.c", "_INBOX.a.b.c.d"];
    const received: string[] = [];
    for (const subject of ["_INBOX.>", "_INBOX_cat.>"]) client.subscribe(subject, (msg) => received.push(msg.subject));
    for (const inbox of inboxes) router.publish((await send(inbox)).reply ?? "");
    await router.nats.flush();
    await client.nats.flush();
    assert.deepEqual(received, inboxes);
  });

  it("cannot direct their reply to a service that the seat imports", async () => {
    assert.match((await send("$SRV.PING")).reply ?? "", /\._\.invalid$/);
  });
});
