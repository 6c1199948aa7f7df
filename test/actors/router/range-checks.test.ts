// Range conditions and reservations in plain requests, with lost messages and failures at chosen steps of the commit.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { type Fields, fieldsOf } from "../../../src/base/kernel/fields.js";
import { maxHoldMs } from "../../../src/data/query/reservation-phase.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("range conditions and reservations", () => {
  let cluster: SimulatedCluster;
  let [table, tables] = ["", 0];
  let fragments: readonly number[] = [];

  before(() => {
    cluster = new SimulatedCluster();
  });
  beforeEach(() => {
    Object.assign(cluster, { loses: () => false, lost: 0 });
    table = `t${++tables}`;
    fragments = cluster.create(table, ["m"]);
    cluster.ok(table, "put", { key: "b", doc: { open: true } });
  });

  const put = (key: string): Fields => ({ table, op: "put", key, doc: { open: true } });
  /** Depends on the rows that a scan returns now, and writes one row in each fragment. */
  function scanAndWrite(scan: Fields = {}): Fields {
    const { rows } = cluster.ok(table, "scan", scan);
    return { ops: [put("c"), put("x"), { table, op: "checkRange", ...scan, rows }] };
  }
  const transact = (body: Fields) => cluster.send("_cluster", "transact", body);
  const written = (): boolean[] => ["c", "x"].map((key) => cluster.get(table, key) !== null);
  const stallAt = (kind: string): void => {
    cluster.loses = (phase) => phase.kind === kind;
  };
  function resume(): void {
    assert.ok(cluster.lost > 0, "no message was lost");
    cluster.loses = () => false;
  }

  for (const [op, fields] of [
    ["put", { key: "a", doc: { open: true } }],
    ["put", { key: "z", doc: { open: true } }],
    ["update", { key: "b", patch: { open: false } }],
    ["delete", { key: "b" }],
  ] as const)
    it(`fails after ${op} ${fields.key}, and names that row`, () => {
      const body = scanAndWrite({ filter: { open: true } });
      cluster.ok(table, op, fields);
      const why = faultIn(transact(body)());
      assert.deepEqual(
        [why?.code, why?.detail],
        ["CONFLICT", { table, key: `"${fields.key}"`, rowKey: fields.key, step: 2 }],
      );
      assert.match(why?.message ?? "", new RegExp(`row "${fields.key}" of table ${table}`));
      assert.deepEqual(written(), [false, false]);
    });

  it("ignores rows outside the filter, and recognises a retry although the commit changed the range", () => {
    const body = { ...scanAndWrite({ filter: { open: true } }), requestId: "once" };
    cluster.ok(table, "put", { key: "a", doc: { open: false } });
    assert.deepEqual(transact(body)(), { committed: true });
    const { version } = cluster.get(table, "x") ?? {};
    assert.deepEqual([transact(body)(), cluster.get(table, "x")?.version], [{ committed: true }, version]);
  });

  it("commits one of thirty rivals, and takes no locks for the others", () => {
    const check = { table, op: "checkRange", rows: cluster.ok(table, "scan", {}).rows };
    const prepared = new Set<string>();
    cluster.loses = ({ kind, id }) => kind === "prepare" && prepared.add(id) === undefined;
    const replies = Array.from({ length: 30 }, (_, at) => transact({ ops: [check, put(`rival${at}`)] }));
    const codes = replies.map((reply) => faultIn(reply())?.code);
    assert.deepEqual([codes.filter((code) => code !== "CONFLICT"), prepared.size], [[undefined], 1]);
  });

  it("commits one of two rivals that send the same reservation", () => {
    const { reservation } = cluster.ok(table, "reserve", { ranges: [{}] });
    const check = { table, op: "checkRange", rows: cluster.ok(table, "scan", {}).rows };
    const replies = ["c", "x"].map((key) => transact({ ops: [check, put(key)], reservation }));
    assert.deepEqual(replies.map((reply) => faultIn(reply())?.code).sort(), ["CONFLICT", undefined]);
    assert.deepEqual(written().sort(), [false, true]);
  });

  it("starts again long before its deadline if its scans get no reply", () => {
    const body = scanAndWrite();
    cluster.scansToLose = 2;
    const reply = transact(body);
    cluster.pass(3 * maxHoldMs);
    assert.deepEqual([written(), reply(), cluster.lost], [[true, true], { committed: true }, 2]);
  });

  it("delays matching plain writes between the check and the commit, but no others", () => {
    stallAt("prepare");
    const reply = transact(scanAndWrite({ filter: { open: true } }));
    cluster.pass(100);
    const phantom = cluster.send(table, "put", { key: "d", doc: { open: true } });
    cluster.ok(table, "put", { key: "e", doc: { open: false } });
    cluster.pass(300);
    assert.equal(cluster.get(table, "d"), null);
    resume();
    // The lost prepare is repeated only after the reservation has ended, so the plain write comes first.
    assert.deepEqual([faultIn(phantom()), faultIn(reply())?.detail?.rowKey], [undefined, "d"]);
    assert.deepEqual(written(), [false, false]);
  });

  const interruptions: Readonly<Record<string, () => void>> = {
    "a split": () => cluster.ok("_cluster", "split", { table, fragment: fragments[1], at: "y" }),
    "a merge": () => cluster.ok("_cluster", "merge", { table, left: fragments[0], right: fragments[1] }),
  };
  for (const [name, interrupt] of Object.entries(interruptions))
    it(`notices a row that was added after ${name} ended its reservation`, () => {
      stallAt("confirm");
      const reply = transact(scanAndWrite());
      cluster.pass(100);
      interrupt();
      cluster.ok(table, "put", { key: "z", doc: {} });
      resume();
      assert.deepEqual([faultIn(reply())?.detail?.rowKey, written()], ["z", [false, false]]);
    });

  it("fails if a row of the range expires before the commit", () => {
    // The attempt checks its range, and then waits half a second for a row whose commit is repeated late.
    cluster.loses = ({ kind }) => kind === "end";
    transact({ ops: [put("d"), { table, op: "check", key: "x", ifVersion: 0 }] })();
    cluster.pass(500);
    cluster.ok(table, "put", { key: "a", doc: {}, ttlMs: 300 });
    const reply = transact(scanAndWrite({ to: "c" }));
    resume();
    assert.deepEqual([faultIn(reply())?.detail?.rowKey, written()], ["a", [false, false]]);
  });

  it("is aborted by recovery if the router fails with all rows locked", () => {
    stallAt("confirm");
    transact(scanAndWrite());
    cluster.killRouter();
    assert.equal((cluster.ok("_cluster", "transactions", {}).rows as unknown[]).length, 2);
    assert.deepEqual(written(), [false, false]);
    cluster.ok(table, "put", { key: "d", doc: {} });
  });

  it("is completed by recovery if the router fails after the decision", () => {
    cluster.loses = ({ kind }, fragment) => kind === "end" && fragment === fragments[1];
    assert.deepEqual(transact(scanAndWrite())(), { committed: true });
    cluster.killRouter();
    assert.deepEqual(written(), [true, true]);
  });

  it("does not commit after recovery has aborted it", () => {
    cluster.loses = (phase) => phase.kind === "end" && phase.isProposal === true;
    const reply = transact(scanAndWrite());
    cluster.pass(100);
    assert.deepEqual(written(), [false, false]);
    cluster.ok(table, "put", { key: "z", doc: {} });
    resume();
    assert.deepEqual([faultIn(reply())?.detail?.rowKey, written()], ["z", [false, false]]);
  });

  it("lets only the owner write a reserved row, until the reservation ends by itself", () => {
    const { reservation } = cluster.ok(table, "reserve", { keys: ["c"], holdMs: maxHoldMs });
    const startMs = cluster.world.clock.nowMs;
    const other = faultIn(transact({ ops: [put("c"), put("x")], deadlineMs: 500 })());
    assert.deepEqual([other?.code, other?.detail?.table, other?.detail?.rowKey], ["DEADLINE_EXCEEDED", table, "c"]);
    assert.deepEqual(transact({ ops: [put("c")], reservation, deadlineMs: 500 })(), { committed: true });
    cluster.ok(table, "put", { key: "c", doc: {} });
    const waitedMs = cluster.world.clock.nowMs - startMs;
    assert.ok(waitedMs > maxHoldMs - 100 && waitedMs < maxHoldMs + 300, `${waitedMs} ms`);
  });

  it("lets a plain write through although the owner keeps renewing its reservation", () => {
    const { reservation } = cluster.ok(table, "reserve", { keys: ["c"], holdMs: maxHoldMs });
    const write = cluster.send(table, "put", { key: "c", doc: {} });
    for (let renewals = 0; renewals < 8; renewals++) {
      cluster.pass(maxHoldMs / 6);
      cluster.send(table, "reserve", { keys: ["c"], holdMs: maxHoldMs, reservation });
    }
    assert.notEqual(cluster.get(table, "c"), null);
    assert.equal(faultIn(write()), undefined);
  });

  for (const [step, message] of [
    [{ op: "insert" }, /already exists.* uncommitted/],
    [{ op: "put", ifVersion: 7 }, /version 7.* uncommitted/],
  ] as const)
    it(`does not print a placeholder version when a previewed ${step.op} conflicts with an earlier step`, () => {
      const ops = [{ op: "put" }, step].map((op) => ({ ...op, key: "a", doc: {} }));
      assert.match(String(fieldsOf(cluster.ok(table, "preview", { ops, key: "a" }).error).message), message);
    });

  it("does not blame other transactions if the deadline passes during a scan", () => {
    const body = { ...scanAndWrite(), deadlineMs: 500 };
    cluster.scansToLose = Number.POSITIVE_INFINITY;
    const reply = transact(body);
    cluster.pass(400);
    // The request then times out together with its scan, instead of after it.
    for (const seat of cluster.world.seatsOf("router")) seat.host?.pause(200);
    const why = faultIn(reply());
    cluster.scansToLose = 0;
    assert.match(why?.message ?? "", /still being scanned/);
  });

  for (const [version, expected] of [
    [5, { chargedScans: 1, otherScans: 5, chargedLocks: 1 }],
    [4, { chargedScans: 6, otherScans: 0, chargedLocks: 1 }],
  ] as const)
    it(`charges ${expected.chargedScans} of its scans and one lock to rates at cluster version ${version}`, () => {
      const own = new SimulatedCluster(undefined, { holdVersion: version === 4 });
      try {
        own.create(table, ["g", "m"]);
        const counts = { chargedScans: 0, otherScans: 0, chargedLocks: 0 };
        own.onSent = (op) => {
          if (op.op === "scan") counts[op.isPart ? "otherScans" : "chargedScans"]++;
          if (op.op === "write" && op.phase?.kind === "prepare" && op.phase.others) counts.chargedLocks++;
        };
        const check = { table, op: "checkRange", rows: [] };
        own.ok("_cluster", "transact", { ops: [check, check, put("c"), put("x")] });
        assert.deepEqual(counts, expected);
      } finally {
        own.world.close();
      }
    });

  describe("under a rate quota", () => {
    /** Returns the scan of a new tenant with a row in each of 12 fragments, and the condition that it is unchanged. */
    function throttledTenant(order: Fields): { readonly name: string; readonly check: Fields } {
      const name = `${table}-tenants`;
      const keys = Array.from({ length: 12 }, (_, at) => `${table}/${100 + at}`);
      cluster.ok("_cluster", "createTable", { name, partitioning: "range", tenantKey: "prefix:/", splitAt: keys });
      for (const key of keys) cluster.ok(name, "put", { key, doc: { n: 1 } });
      const scan = { filter: { $tenant: table }, ...order };
      const { rows } = cluster.ok(name, "scan", scan);
      cluster.ok("_cluster", "setQuota", { group: `tenant:${table}`, perSecond: 2 });
      cluster.pass(3000);
      return { name, check: { table: name, op: "checkRange", ...scan, rows } };
    }

    for (const order of [{}, { orderBy: { field: "n" } }])
      it(`commits although the rate allows fewer scans during a reservation, with ${JSON.stringify(order)}`, () => {
        const { name, check } = throttledTenant(order);
        const ops = [check, check, { ...put(`${table}/new`), table: name }];
        assert.deepEqual(transact({ ops })(), { committed: true });
      });

    it("is throttled although its condition fails", () => {
      const { name, check } = throttledTenant({});
      const body = {
        ops: [
          { ...check, rows: [] },
          { ...put(`${table}/new`), table: name },
        ],
        deadlineMs: 200,
      };
      const codes = new Set(Array.from({ length: 10 }, () => faultIn(transact(body)())?.code));
      assert.deepEqual(codes, new Set(["CONFLICT", "OVERLOADED"]));
    });
  });

  it("rejects invalid requests", () => {
    const check = { table, op: "checkRange" };
    for (const [subject, op, body, message] of [
      ["_cluster", "transact", { ops: [put("c"), check] }, /needs rows/],
      ["_cluster", "transact", { ops: [put("c"), { ...check, rows: ["b"] }] }, /\{key, version\}/],
      ["_cluster", "transact", { ops: [put("c"), { ...check, rows: [], limit: 1 }] }, /no field "limit"/],
      ["_cluster", "transact", { ops: [{ ...check, rows: [] }] }, /must write/],
      ["_cluster", "transact", { ops: [put("c")], reservation: "mine" }, /reply to a reserve/],
      [table, "reserve", {}, /1 to 1000 keys and ranges/],
      [table, "reserve", { keys: ["a"], holdMs: maxHoldMs + 1 }, /holdMs/],
      [table, "preview", { ops: [{ op: "delete", key: "a" }], key: "a", scan: {} }, /either key or scan/],
    ] as const) {
      const why = faultIn(cluster.send(subject, op, body)());
      assert.equal(why?.code, "BAD_REQUEST");
      assert.match(why.message, message);
    }
  });
});
