// Builds and rebuilds of unique indexes, and deletes of their rows, on a simulated cluster of real actors.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { decodeExec } from "../../../src/api/protocol/exec-codec.js";
import { type Fields, isFields } from "../../../src/base/kernel/fields.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { tableNamed } from "../../../src/control/ledger/lookup.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("unique indexes", function () {
  this.timeout(120_000);
  let cluster: SimulatedCluster;
  /** May answer a primary's request to claim values, in place of the router. */
  let answer: (request: Fields) => Fields | undefined;
  afterEach(() => cluster.world.close());

  function start(): void {
    cluster = new SimulatedCluster();
    cluster.create("t", ["m"]);
    answer = () => undefined;
    const { network, clock } = cluster.world;
    const { ask } = network;
    network.ask = (...args) => {
      const [, subject, request, , settle] = args;
      const body = subject === subjects.settle && isFields(request) && request.index ? answer(request) : undefined;
      if (body === undefined) ask(...args);
      else clock.after(1, () => settle({ kind: "answer", body }));
    };
  }

  function until(isDone: () => boolean): void {
    for (let polls = 0; !isDone(); polls++) {
      assert.ok(polls < 100, `still waiting for ${isDone}`);
      cluster.pass(500);
    }
  }

  const codeOf = (table: string, op: string, body: Fields) => faultIn(cluster.send(table, op, body)())?.code;
  const put = (key: string, doc: Fields) => codeOf("t", "put", { key, doc });
  const create = (field: string, table = "t") =>
    codeOf("_cluster", "createIndex", { table, name: "i", fields: [field], unique: true });
  const line = (table = "t") => (cluster.ok("_cluster", "indexes", { table }).indexes as Fields[])[0];
  const isReady = (table = "t") => line(table)?.state === "ready" && line(table)?.why === undefined;
  const noteOf = (kind: string) =>
    (cluster.ok("_cluster", "incidents", {}).incidents as Fields[]).find(({ what }) => what === kind)?.note;
  const failure = { fault: { code: "UNAVAILABLE", message: "the claims are out of reach" } };

  it("are built on fields that no filter can name or compare", () => {
    start();
    const names = ["$id", "$not", "$and", "$tenant", "eq", "0", "toString", "a[0]", "\uFEFF"];
    const cases: (readonly [string, Fields])[] = [
      ...names.map((name) => [name, { [name]: "x" }] as const),
      ["$ref.$id", { $ref: { $id: "x" } }],
      ["nulls", { nulls: ["x", ...Array(300).fill(null)] }],
    ];
    for (const [field, doc] of cases) {
      assert.deepEqual([put("a", doc), create(field)], [undefined, undefined], field);
      until(isReady);
      assert.equal(put("z", doc), "EXISTS", field);
      cluster.ok("_cluster", "dropIndex", { table: "t", name: "i" });
    }
  });

  it("are built while a node is down, or refused if it has the only replica", () => {
    start();
    cluster.create("local");
    cluster.ok("_cluster", "createTable", { name: "single", fragments: 12, replicas: 1 });
    for (const table of ["t", "local"]) cluster.ok(table, "put", { key: "a", doc: { v: 1 } });
    const seat = cluster.world.seatsOf("node")[0] ?? assert.fail();
    seat.rests = true;
    cluster.world.crash(seat, "by the test");
    cluster.pass(4000);
    const request = { table: "single", name: "i", fields: ["v"], unique: true, deadlineMs: 1000 };
    const refusal = faultIn(cluster.send("_cluster", "createIndex", request)());
    assert.match(String(refusal?.message), /start node n1/);
    assert.equal(line("single"), undefined);
    for (const table of ["t", "local"]) {
      assert.equal(create("v", table), undefined);
      until(() => isReady(table));
      assert.equal(codeOf(table, "put", { key: "z", doc: { v: 1 } }), "EXISTS");
    }
  });

  it("raise an incident with the reason if their build makes no progress", () => {
    start();
    put("a", { v: 1 });
    answer = () => failure;
    create("v");
    until(() => noteOf("indexStalled") !== undefined);
    for (const text of [noteOf("indexStalled"), line()?.why]) assert.match(String(text), /claims are out of reach/);
    answer = () => undefined;
    until(isReady);
  });

  const long = (text: unknown): string => String(text).padEnd(70, "-");

  /** Leaves the rows without claims, as an earlier release could. */
  function startWithUnclaimed(table: string, rows: readonly (readonly [string, unknown])[]): void {
    for (const [key, v] of rows) cluster.ok(table, "put", { key, doc: { v } });
    answer = () => ({ committed: true });
    create("v", table);
    until(() => isReady(table));
    answer = () => undefined;
  }

  /** Replaces the table's index by one that has the same claims, defined as an earlier release would. */
  function startRebuild(name: string): void {
    const view = cluster.views()[0] ?? assert.fail();
    const table = tableNamed(view, name) ?? assert.fail();
    const { unicode: _, ...index } = table.indexes?.[0] ?? assert.fail();
    const events: LedgerEvent[] = [
      { kind: "indexDropped", table: table.id, index: index.id },
      { kind: "indexCreated", table: table.id, index: { ...index, id: index.id + 1 } },
    ];
    const bytes = encodeLedgerRecord({ term: view.term, member: view.leader, nonce: "", events });
    let outcome = "";
    const ledger = { stream: streams.ledger(0), subject: subjects.ledger(0) };
    cluster.world.log.append("u0", ledger, bytes, view.seq, 1000, ({ kind }) => {
      outcome = kind;
    });
    for (let waitedMs = 0; outcome === "" && waitedMs <= 1000; waitedMs++) cluster.pass(1);
    assert.equal(outcome, "stored");
  }

  it("keep a value that a rebuild finds in several rows taken until all have given it up", () => {
    start();
    const v = long("same");
    startWithUnclaimed("t", [
      ["a", v],
      ["b", v],
      ["y", [v]],
      ["z", v],
    ]);
    const found = () => (cluster.ok("t", "scan", { filter: { v } }).rows as Fields[]).map(({ key }) => key);
    const logged: string[] = [];
    cluster.world.options.trace.say = (_nowMs, line) => void logged.push(line);
    answer = () => failure;
    startRebuild("t");
    until(() => !isReady());
    assert.deepEqual(found(), ["a", "b", "z"]);
    answer = () => undefined;
    until(() => noteOf("indexDuplicates") !== undefined);
    assert.match(logged.join("\n"), /warn: indexDuplicate /);
    for (const key of "abyz") assert.match(String(noteOf("indexDuplicates")), new RegExp(`"${key}"`));
    assert.deepEqual(found(), ["a", "b", "z"]);
    assert.deepEqual([put("y", { v }), put("b", { v: [v, "more"] })], [undefined, undefined]);
    const handOver = (key: string) =>
      codeOf("t", "batch", {
        ops: [
          { op: "delete", key },
          { op: "put", key: "new", doc: { v } },
        ],
      });
    for (const key of "ayb") {
      assert.equal(handOver(key), "EXISTS");
      assert.deepEqual([put(key, {}), put(key, { v })], [undefined, "EXISTS"]);
    }
    assert.equal(handOver("z"), undefined);
    assert.deepEqual(found(), ["new"]);
  });

  it("resume a rebuild after a restart, and remember its duplicates", () => {
    start();
    cluster.ok("_cluster", "createTable", { name: "one", partitioning: "range", splitAt: ["m"], replicas: 1 });
    startWithUnclaimed(
      "one",
      Array.from({ length: 150 }, (_, n) => [`k${100 + n}`, long(Math.max(n, 1))]),
    );
    let requests = 0;
    answer = () => (++requests > 2 ? failure : undefined);
    startRebuild("one");
    until(() => requests > 15);
    for (const seat of cluster.world.seatsOf("node")) cluster.world.crash(seat, "by the test");
    const repeated = new Set<string>();
    answer = ({ rows }) => {
      for (const row of rows as unknown[]) repeated.add(String(row));
      return undefined;
    };
    until(() => isReady("one"));
    assert.ok(repeated.size > 0 && repeated.size < 50, `${repeated.size} rows were read after the restart`);
    assert.match(String(noteOf("indexDuplicates")), /"k100" and "k101"/);
    for (const n of [1, 70, 149]) assert.equal(codeOf("one", "put", { key: "z", doc: { v: long(n) } }), "EXISTS");
  });

  it("let a range delete finish on nodes that release values slowly", () => {
    start();
    create("v");
    until(isReady);
    for (let row = 0; row < 60; row++) put(`k${row}`, { v: [`${row}a`, `${row}b`] });
    const { network, clock } = cluster.world;
    const { ask } = network;
    let idleAtMs = 0;
    network.ask = (...args) => {
      const exec = decodeExec(args[2]);
      const ops = exec.ok ? exec.value.parts.flatMap((part) => part.ops) : [];
      const steps = ops.flatMap((op) => (op.op === "write" && op.phase !== undefined ? op.steps : []));
      if (steps.length === 0) return ask(...args);
      idleAtMs = Math.max(idleAtMs, clock.nowMs) + 10 * steps.length;
      clock.after(idleAtMs - clock.nowMs, () => ask(...args));
    };
    let [cursor, deleted]: [unknown, number] = [null, 0];
    do {
      const reply = cluster.ok("t", "deleteRange", { all: true, deadlineMs: 2000, cursor });
      [cursor, deleted] = [reply.cursor, deleted + Number(reply.deleted)];
    } while (cursor !== null);
    assert.equal(deleted, 60);
  });
});
