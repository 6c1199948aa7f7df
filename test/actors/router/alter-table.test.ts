import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import type { FragmentInfo } from "../../../cluster/client/index.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "./simulated-cluster.js";

const hourMs = 3_600_000;

describe("alterTable", function () {
  this.timeout(60_000);
  let cluster: SimulatedCluster;
  before(() => {
    cluster = new SimulatedCluster();
  });
  after(() => cluster.world.close());

  const ask = (op: string, body: Fields = {}): Fields => cluster.ok("_cluster", op, body);
  const refusal = (op: string, body: Fields, table = "_cluster"): string => {
    const why = faultIn(cluster.send(table, op, body)());
    return `${why?.code}: ${why?.message}`;
  };
  const fragments = (prefix: string) =>
    (ask("fragments").fragments as FragmentInfo[]).filter(({ table }) => table.startsWith(prefix));
  const expiryOf = (table: string, key: string): number | undefined =>
    ((cluster.ok(table, "get", { key }).row as Fields).expiresAt as Date | undefined)?.getTime();

  it("applies a TTL to later writes only", () => {
    cluster.create("sessions", ["m"]);
    const put = (key: string) => cluster.ok("sessions", "put", { key, doc: {} });
    put("a");
    assert.equal(ask("alterTable", { name: "sessions", ttlMs: hourMs }).ttlMs, hourMs);
    put("b");
    ask("alterTable", { name: "sessions", ttlMs: 3 * hourMs });
    cluster.ok("_cluster", "transact", {
      ops: ["c", "x"].map((key) => ({ table: "sessions", op: "put", key, doc: {} })),
    });
    cluster.ok("sessions", "update", { key: "b", patch: { n: 1 } });
    assert.equal(ask("alterTable", { name: "sessions", tenantKey: "partition" }).ttlMs, 3 * hourMs);
    assert.equal(ask("alterTable", { name: "sessions", ttlMs: null }).ttlMs, undefined);
    put("y");
    const [a, b = 0, c = 0, x = 0, y] = ["a", "b", "c", "x", "y"].map((key) => expiryOf("sessions", key));
    assert.deepEqual([a, Math.round((c - b) / hourMs), Math.round((x - b) / hourMs), y], [undefined, 2, 2, undefined]);
  });

  it("changes the tenant of existing rows", () => {
    cluster.create("notes", ["m"]);
    for (const key of ["a/1", "a/2", "b/1"]) cluster.ok("notes", "put", { key, doc: {} });
    const keysOf = ($tenant: string) =>
      (cluster.ok("notes", "scan", { filter: { $tenant } }).rows as Fields[]).map(({ key }) => key);
    ask("alterTable", { name: "notes", tenantKey: "prefix:/" });
    assert.deepEqual([keysOf("a"), keysOf("a/1")], [["a/1", "a/2"], []]);
    ask("alterTable", { name: "notes", tenantKey: "partition" });
    assert.deepEqual([keysOf("a"), keysOf("a/1")], [[], ["a/1"]]);
    ask("setQuota", { group: "tenant:slow", perSecond: 1 });
    cluster.pass(2000);
    const isThrottled = (): boolean =>
      Array.from({ length: 20 }, () => cluster.send("notes", "get", { key: "slow/1", deadlineMs: 100 }))
        .map((answer) => faultIn(answer())?.code)
        .includes("OVERLOADED");
    assert.equal(isThrottled(), false);
    ask("alterTable", { name: "notes", tenantKey: "prefix:/" });
    assert.equal(isThrottled(), true);
    ask("alterTable", { name: "notes", tenantKey: null });
    assert.equal(isThrottled(), false);
  });

  it("lowers and raises the replica count, also of unique indexes, and keeps overrides", () => {
    const [first] = cluster.create("users", ["m"]);
    ask("createIndex", { table: "users", name: "mail", fields: "mail", unique: true });
    cluster.ok("users", "put", { key: "x", doc: { mail: "x@example.com" } });
    ask("replicas", { table: "users", fragment: first, replicas: 2 });
    const counts = () =>
      fragments("users").map(({ replicas }) => replicas.filter((one) => one.state === "ready").length);
    assert.deepEqual(ask("alterTable", { name: "users", replicas: 1 }).overridden, [first]);
    cluster.pass(4000);
    assert.deepEqual(counts(), [2, 1, 1, 1]);
    assert.equal(ask("alterTable", { name: "users", replicas: 3 }).copies, 1);
    cluster.pass(4000);
    assert.deepEqual(counts(), [2, 3, 3, 3]);
    assert.match(refusal("put", { key: "a", doc: { mail: "x@example.com" } }, "users"), /^EXISTS/);
  });

  it("keeps a fragment's own replica count in both halves of a split", () => {
    const [first] = cluster.create("halves", ["m"]);
    ask("replicas", { table: "halves", fragment: first, replicas: 2 });
    cluster.pass(4000);
    const { child } = ask("split", { table: "halves", fragment: first, at: "f" });
    assert.deepEqual(ask("alterTable", { name: "halves", replicas: 1 }).overridden, [first, child]);
    cluster.pass(4000);
    assert.deepEqual(
      fragments("halves")
        .map(({ replicas }) => replicas.length)
        .sort(),
      [1, 2, 2],
    );
  });

  it("rejects what cannot be changed, with the remedy", () => {
    ask("createTable", { name: "counts", key: "number", fragments: 1 });
    const alter = (body: Fields): string => refusal("alterTable", { name: "counts", ...body });
    assert.match(alter({}), /^BAD_REQUEST.*at least one of/);
    assert.match(alter({ key: "string", ttlMs: 5 }), /^BAD_REQUEST.*cannot change key; create another table/);
    assert.match(alter({ fragments: 4 }), /^BAD_REQUEST.*split and merge/);
    assert.match(alter({ tenantKey: "prefix:/" }), /^BAD_REQUEST.*has no prefix/);
    for (const body of [{ replicas: 0 }, { replicas: 10 }, { replicas: null }, { ttlMs: 0 }, { ttlMs: "1h" }])
      assert.match(alter(body), /^BAD_REQUEST/);
    for (const name of ["absent", "users--mail"]) assert.match(alter({ name, replicas: 2 }), /^UNKNOWN_TABLE/);
    const again = { name: "counts", key: "number", ifAbsent: true };
    assert.match(refusal("createTable", { ...again, replicas: 2 }), /replicas 3 instead of 2; .*alterTable/);
    assert.match(refusal("createTable", { ...again, key: "date" }), /key number.* date.*another name/);
  });

  it("does not succeed while a primary that has not confirmed the change can still write", () => {
    ask("createTable", { name: "single", fragments: 1, replicas: 1 });
    const { network } = cluster.world;
    network.block(fragments("single")[0]?.primary ?? "", "c1");
    const request = { name: "single", ttlMs: hourMs, deadlineMs: 4000 };
    assert.match(refusal("alterTable", request), /^DEADLINE_EXCEEDED.*is recorded.* n\d.* primary/);
    network.heal();
    assert.equal(ask("alterTable", request).ttlMs, hourMs);
  });
});
