// Announcing events, on a simulated cluster with two control partitions.

import assert from "node:assert/strict";
import type { ExpectedLoad } from "../../../actors/router/expected-load.js";
import { faultIn } from "../../../actors/router/faults.js";
import type { ProfileLine } from "../../../actors/router/profile-lines.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("announcing an event", () => {
  let cluster: SimulatedCluster;
  const launch = { tenant: "acme", at: "+21d", for: "2h", rate: 600 };
  const admin = (op: string, body: Fields = {}): Fields => cluster.ok("_cluster", op, body);
  const expect = (changes: Fields = {}) => admin("expect", { ...launch, ...changes }) as unknown as ExpectedLoad;
  const listed = () => admin("profiles").profiles as readonly ProfileLine[];
  const rejection = (op: string, body: Fields): string => {
    const why = faultIn(cluster.send("_cluster", op, body)());
    return `${why?.code}: ${why?.message}`;
  };

  before(() => {
    cluster = new SimulatedCluster(undefined, { partitions: 2, ceilingQps: 200, sampleIntervalMs: 1000 });
    for (const name of ["orders", "notes"])
      admin("createTable", { name, partitioning: "range", tenantKey: "prefix:/" });
    admin("createTable", { name: "plain", fragments: 1 });
    cluster.ok("orders", "put", { key: "acme/1", doc: {} });
  });
  afterEach(() => {
    for (const { name } of listed()) admin("removeProfile", { name });
  });

  it("stores it for the tables in which the tenant has rows, lists it and cancels it", () => {
    const { name, isStored, group, tables, fromMs, toMs, rate, warnings } = expect({ writes: 0.25 });
    assert.deepEqual([isStored, group, tables, toMs - fromMs, rate], [true, "tenant:acme", ["orders"], 7_200_000, 600]);
    assert.deepEqual(
      warnings.filter((text) => text.includes("no rows")),
      [],
    );
    assert.equal(admin("outlook", { name }).fromMs, fromMs);
    assert.deepEqual(
      listed().map(({ name, atMs, nextMs, rates }) => ({ name, atMs, nextMs, rates })),
      [{ name, atMs: fromMs, nextMs: fromMs, rates: { get: 450, put: 150 } }],
    );
    admin("removeProfile", { name });
    assert.match(rejection("outlook", { name }), /^UNKNOWN_PROFILE/);
  });

  it("stores nothing in a dry run", () => {
    assert.equal(expect({ dryRun: true }).isStored, false);
    assert.deepEqual(listed(), []);
  });

  it("accepts a repetition, and rejects an overlap months ahead even in a dry run", () => {
    const { name, fromMs } = expect({ at: "+100d" });
    const at = new Date(fromMs).toISOString();
    assert.equal(expect({ at }).name, name);
    for (const dryRun of [false, true])
      assert.match(rejection("expect", { ...launch, at, rate: 700, dryRun }), RegExp(`^BAD_PROFILE.*cancel ${name}$`));
    expect({ at: new Date(fromMs + 7_200_000) });
    assert.equal(listed().length, 2);
  });

  it("warns about a tenant without rows, and about a group that names nothing", () => {
    assert.match(expect({ tenant: "acne" }).warnings.join(), /"acne".* no rows in notes, orders/);
    assert.match(expect({ table: ["orders", "notes"] }).warnings.join(), /"acme".* no rows in notes;/);
    const nightly = { name: "typo", group: "acme", tables: ["orders"], schedule: "0 2 * * *", duration: "1h" };
    admin("putProfile", { ...nightly, rates: { get: 5 }, expires: "2100-01-01" });
    assert.match(String(admin("outlook", { name: "typo" }).warnings), /its group is "tenant:acme"/);
  });

  it("names the quotas that would reject the load", () => {
    const conflicts = (rate: number) => expect({ rate, dryRun: true }).quotas.map(({ group, limit }) => [group, limit]);
    admin("setQuota", { group: "tenant:other", perSecond: 1 });
    admin("setQuota", { group: "tenant:*", perSecond: 100 });
    assert.deepEqual(conflicts(600), [["tenant:*", 100]]);
    admin("setQuota", { group: "tenant:acme", perSecond: 500 });
    assert.deepEqual(conflicts(600), [["tenant:acme", 500]]);
    assert.deepEqual(conflicts(400), []);
    admin("setQuota", { group: "shop", perSecond: 300, rows: 1000, keys: ["orders:acme/*"] });
    assert.deepEqual(conflicts(400), [["shop", 300]]);
    const [rows] = expect({ rate: 10, writes: 0.5, dryRun: true }).quotas;
    assert.match(rows?.text ?? "", /quota of shop.* 1000 rows.* 3600\d/);
  });

  it("explains bad input, and stores nothing", () => {
    const cases: readonly (readonly [Fields, RegExp])[] = [
      [{ at: "2001-01-01 09:00" }, /^BAD_PROFILE.*in the past/],
      [{ table: "plain" }, /^BAD_PROFILE.*has no tenant key/],
      [{ table: "missing" }, /^UNKNOWN_TABLE/],
      [{ rate: -1 }, /^BAD_REQUEST.*rate: must be the additional requests/],
      [{ duration: "2h" }, /^BAD_REQUEST.*no field "duration"/],
    ];
    for (const [changes, message] of cases) assert.match(rejection("expect", { ...launch, ...changes }), message);
    assert.deepEqual(listed(), []);
  });
});
