import { deepStrictEqual, ok, strictEqual } from "node:assert";
import { join } from "node:path";
import { tableOperations } from "../../../cluster/host/api/operations.js";
import { configText } from "../../../cluster/nats-server/config.js";
import { loadCredentials, writePrivate } from "../../../cluster/nats-server/credentials.js";
import { permissionsOf } from "../../../cluster/nats-server/roles.js";
import { publishOf } from "../../../cluster/nats-server/users.js";
import { isOperation, operations } from "../../../src/api/protocol/operations.js";
import { innerUsers } from "../../../src/base/names/users.js";
import { Bench, unwrap } from "./support.js";

const userWish = operations.addUser.body;
const wishOf = (given: object) => userWish.parse(given);

describe("NATS users", () => {
  const bench = new Bench();
  after(() => bench.close());

  it("lets a reader locate and read its tables, but not write", () => {
    const granted = publishOf(wishOf({ user: "ann", role: "reader", tables: ["orders"] }));
    ok(granted.includes("foreshard.query.orders.get") && granted.includes("foreshard.query.orders.read.*"));
    ok(granted.includes("foreshard.query._cluster.view"));
    strictEqual(
      granted.filter((subject) => /\.(put|insert|update|delete|deleteRange|batch|write|transact$)\b|>/.test(subject))
        .length,
      0,
    );
    ok(granted.every((subject) => /^foreshard\.query\.(orders|_cluster)\./.test(subject)));
  });

  it("grants a follower the published changes of its tables, and no query", () => {
    const granted = publishOf(wishOf({ user: "f", role: "follower", tables: ["orders"] }));
    ok(granted.includes("$JS.changes.API.CONSUMER.MSG.NEXT.CHANGES_orders.*"));
    const general = ["INFO", "STREAM.NAMES", "STREAM.LIST"].map((call) => `$JS.changes.API.${call}`);
    ok(
      granted.every(
        (subject) =>
          general.includes(subject) || /^\$JS\.(changes\.API\..+|ACK|ACK\._\.\*)\.CHANGES_orders(\.|$)/.test(subject),
      ),
    );
  });

  it("grants a writer its tables, and only reading on the others", () => {
    const granted = publishOf(wishOf({ user: "w", role: "writer", tables: ["orders"], reads: ["prices"] }));
    ok(granted.includes("foreshard.query.orders.put") && granted.includes("foreshard.query.orders.write.*"));
    ok(granted.includes("foreshard.query.prices.scan"));
    deepStrictEqual(
      granted.filter((subject) => /transact|deleteRange/.test(subject)),
      [
        "foreshard.query._cluster.transact:orders:prices",
        "foreshard.query.orders.deleteRange",
        "foreshard.query.orders.transact",
      ],
    );
    ok(!granted.some((subject) => subject.startsWith("foreshard.query.prices.") && /put|write/.test(subject)));
  });

  it("names table and cluster operations differently, so that a grant on all tables excludes the cluster", () => {
    const both = Object.keys(tableOperations).filter((op) => isOperation(op));
    deepStrictEqual(both, []);
  });

  it("rejects reserved and invalid names", () => {
    for (const user of [...innerUsers, "client", "a b", "", "a.b", ">", "x".repeat(65)])
      ok(!userWish.safeParse({ user, role: "reader" }).success, user);
    ok(!userWish.safeParse({ user: "ann", role: "reader", tables: ["a.>"] }).success);
    ok(!userWish.safeParse({ user: "ann", role: "admin" }).success);
  });

  it("generates the users that an older folder lacks, and keeps the others", async () => {
    const folder = await bench.folder();
    const one = (user: string) => ({ user, pass: `${user}-pass`, inboxPrefix: `_INBOX_${user}` });
    const held = { core: one("core"), client: one("client"), sys: one("sys"), route: one("route") };
    await writePrivate(join(folder, "credentials.json"), JSON.stringify(held));
    const found = unwrap(await loadCredentials(folder));
    strictEqual(found.client.pass, "client-pass");
    ok(found.node.pass.length > 20 && found.node.pass !== found.router.pass);
    deepStrictEqual(unwrap(await loadCredentials(folder)), found);
  });

  it("gives no internal user unrestricted subjects or the right to delete a stream", async () => {
    const credentials = unwrap(await loadCredentials(await bench.folder()));
    const text = configText({
      streamImports: "all",
      name: "n",
      port: 1,
      monitorPort: 2,
      folder: "/x",
      durability: "always",
      maxFileBytes: 1,
      credentials,
      seats: [],
    });
    const { accounts } = JSON.parse(text);
    const inner: { user: string; permissions: { publish: string[]; subscribe: string[] } }[] = accounts.CORE.users;
    strictEqual(inner.length, innerUsers.length);
    for (const { user, permissions } of inner) {
      ok(![...permissions.publish, ...permissions.subscribe].includes(">"), user);
      ok(!permissions.subscribe.includes("_INBOX.>"), user);
    }
    for (const [user, { publish }] of Object.entries(permissionsOf))
      if (user !== "core")
        ok(
          !publish.some((one) => /DELETE\.\*$|^\$JS\.API\.>|^foreshard\.>/.test(one) && !one.includes("CONSUMER")),
          user,
        );
  });
});
