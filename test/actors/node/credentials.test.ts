// Tenant credentials in a simulated cluster. The cases are generated from the lists of operations.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { dataOperationNames, dataOperations } from "../../../src/api/protocol/data-operations.js";
import { decodeExecReply, encodeExec } from "../../../src/api/protocol/exec-codec.js";
import { operationNames } from "../../../src/api/protocol/operations.js";
import { type TenantCredential, tenantUserOf } from "../../../src/api/tenant/credential.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import { positionOf } from "../../../src/data/table/key.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import { type Body, requestsOn } from "../../src/api/tenant/requests.js";
import { SmallCluster } from "./small-cluster.js";

const key = { partition: "string", sort: "string" } as const;
const layouts = {
  hashed: { tenantKey: "prefix:/", fragments: 3 },
  ranged: { tenantKey: "prefix:/", partitioning: "range", splitAt: ["acme/2", "rival"] },
  single: { tenantKey: "prefix:/", fragments: 1 },
} as const;
const tables = Object.keys(layouts);
const forever = 4e12;

function userOf(changes: Partial<TenantCredential> = {}): string {
  const usual = { tenant: "acme", id: "c1", issuedAtMs: 1, expiresAtMs: forever, role: "writer", tables: [] } as const;
  return tenantUserOf({ ...usual, ...changes });
}

describe("tenant credentials", () => {
  let cluster: SmallCluster;
  const [acme, expired, revoked] = [userOf(), userOf({ expiresAtMs: 1 }), userOf({ id: "gone" })];

  function ask(user: string, table: string, op: string, body: Body): Body {
    cluster.world.network.users.set("u0", user);
    const reply = cluster.request(`foreshard.query.${table}.${op}`, body);
    if (user !== "client") assert.doesNotMatch(JSON.stringify(reply), /rival|acmeco|loose/, `${op} on ${table}`);
    cluster.world.network.users.set("u0", "client");
    return reply;
  }
  const codeOf = (reply: Body): string => faultIn(reply)?.code ?? "ok";
  const rowsOf = (table: string): unknown => ask("client", table, "scan", {}).rows;
  const keysIn = (rows: unknown): string[] => (rows as { key: string[] }[]).map((row) => row.key.join(" ")).sort();

  before(() => {
    cluster = new SmallCluster();
    for (const [name, layout] of Object.entries(layouts)) {
      cluster.admin("createTable", { name, key, ...layout, schema: {} });
      cluster.admin("createIndex", { table: name, name: "by-mail", fields: ["mail"], unique: true });
      // `acmeco` begins like `acme`, and `loose` has no tenant.
      for (const partition of ["acme/1", "acme/3", "acmeco/1", "rival/1", "loose"]) {
        const doc = { secret: `of ${partition}`, mail: `m${partition.length}${partition.at(-1)}` };
        assert.equal(codeOf(ask("client", name, "put", { key: [partition, "row"], doc })), "ok");
      }
    }
    cluster.admin("createTable", { name: "shared", key, fragments: 1 });
    cluster.admin("revokeTenantCredentials", { tenant: "acme", id: "gone" });
    const isReady = (table: string) => (cluster.admin("indexes", { table }).indexes as Body[])[0]?.state === "ready";
    for (let tries = 0; tries < 100 && !tables.every(isReady); tries++) cluster.pass(200);
    assert.ok(tables.every(isReady));
  });
  after(() => cluster.close());

  for (const op of dataOperationNames) {
    it(`reject ${op} for another tenant, an expired or revoked credential, and other tables`, () => {
      for (const table of tables) {
        const before = rowsOf(table);
        const own = requestsOn(table, "acme/1", "acme")[op];
        const attempts: (readonly [string, string, Body])[] = [
          [acme, table, requestsOn(table, "rival/1", "rival")[op]],
          [acme, table, requestsOn(table, "acmeco/1", "acmeco")[op]],
          [acme, table, requestsOn(table, "loose", "loose")[op]],
          [expired, table, own],
          [revoked, table, own],
          [userOf({ tables: ["shared"] }), table, own],
          [acme, "shared", requestsOn("shared", "acme/1", "acme")[op]],
          ["tenant~damaged", table, own],
        ];
        // A schema check names no rows.
        if (op === "checkSchema") attempts.splice(0, 3);
        if (op === "transact") attempts.push(...attempts.map(([user, , body]) => [user, "_cluster", body] as const));
        if (dataOperations[op].access === "write") attempts.push([userOf({ role: "reader" }), table, own]);
        for (const [at, [user, name, body]] of attempts.entries())
          assert.equal(codeOf(ask(user, name, op, body)), "FORBIDDEN", `attempt ${at} on ${table}`);
        assert.deepEqual(rowsOf(table), before);
      }
    });

    it(`allow ${op} on the tenant's own rows`, () => {
      for (const table of tables) {
        ask("client", table, "put", { key: ["acme/9", "row"], doc: {} });
        const reply = ask(acme, table, op, requestsOn(table, "acme/9", "acme")[op]);
        assert.equal(reply.fault, undefined, JSON.stringify(reply));
        if (op === "checkSchema") assert.equal(reply.examined, 3);
        assert.equal(codeOf(ask("client", table, "deleteRange", { partition: "acme/9" })), "ok");
      }
    });
  }

  it("reject every operation on the cluster except ping", () => {
    for (const op of operationNames)
      for (const user of op === "ping" ? [expired, revoked] : [acme, expired, revoked])
        assert.equal(codeOf(ask(user, "_cluster", op, {})), "FORBIDDEN", op);
    assert.equal(codeOf(ask(acme, "_transactions", "settle", {})), "UNKNOWN_OPERATION");
  });

  it("limit whole-table reads, their cursors and range deletes to the tenant", () => {
    for (const table of tables) {
      const found: string[] = [];
      let cursor: unknown = null;
      do {
        const page = ask(acme, table, "scan", { limit: 1, cursor });
        found.push(...keysIn(page.rows));
        cursor = page.cursor;
        assert.doesNotMatch(Buffer.from(String(cursor), "base64url").toString("latin1"), /rival|acmeco|loose/);
      } while (cursor !== null);
      assert.deepEqual(found.sort(), ["acme/1 row", "acme/3 row"]);
      const counted = ask(acme, table, "aggregate", { aggregates: [{ fn: "count" }], groupBy: ["secret"] });
      assert.deepEqual([(counted.groups as Body[]).length, counted.rowsSeen], [2, 2]);
      assert.deepEqual(ask(acme, table, "scan", { filter: { mail: "m71" } }).rows, [], "a lookup by unique value");
      for (const partition of ["acme/5", "rival/5"])
        ask("client", table, "put", { key: [partition, "x"], doc: { old: true } });
      assert.equal(ask(acme, table, "deleteRange", { filter: { old: true }, all: true }).deleted, 1);
      assert.equal(ask("client", table, "deleteRange", { filter: { old: true }, all: true }).deleted, 1);
    }
  });

  it("report only the tenant's changes and deletions, also as unmatched", () => {
    for (const options of [{}, { filter: { n: 7 }, unmatched: true }]) {
      const { cursor } = ask(acme, "single", "watch", options);
      for (const partition of ["rival/7", "acme/7"]) {
        ask("client", "single", "put", { key: [partition, "x"], doc: { n: 1 } });
        ask("client", "single", "delete", { key: [partition, "x"] });
      }
      assert.deepEqual(keysIn(ask(acme, "single", "watch", { ...options, cursor }).changes), ["acme/7 x", "acme/7 x"]);
    }
  });

  it("name the row that has a unique value only if it is the tenant's own", () => {
    for (const table of tables)
      for (const op of ["put", "transact"]) {
        const put = (mail: string): Body => ({ key: ["acme/8", "x"], doc: { mail } });
        const attempt = (mail: string) =>
          faultIn(ask(acme, table, op, op === "put" ? put(mail) : { ops: [{ table, op: "put", ...put(mail) }] }));
        assert.deepEqual([attempt("m71")?.code, attempt("m71")?.detail?.index], ["EXISTS", "by-mail"]);
        assert.deepEqual(attempt("m63")?.detail?.rowKey, ["acme/3", "row"]);
      }
  });

  it("take over a unique value from another tenant's expired row", () => {
    ask("client", "hashed", "put", { key: ["rival/2", "x"], doc: { mail: "brief" }, ttlMs: 100 });
    cluster.pass(300);
    assert.equal(codeOf(ask(acme, "hashed", "put", { key: ["acme/4", "x"], doc: { mail: "brief" } })), "ok");
    ask(acme, "hashed", "delete", { key: ["acme/4", "x"] });
  });

  it("give each tenant its own request ids", () => {
    const add = (user: string, partition: string): Body =>
      ask(user, "single", "change", {
        key: [partition, "n"],
        change: { n: { add: 1 } },
        upsert: true,
        requestId: "r1",
      });
    const [first, other, again] = [add(acme, "acme/6"), add(userOf({ tenant: "zeta" }), "zeta/6"), add(acme, "acme/6")];
    assert.deepEqual([codeOf(first), codeOf(other), again.version], ["ok", "ok", first.version]);
    for (const partition of ["acme/6", "zeta/6"]) ask("client", "single", "delete", { key: [partition, "n"] });
  });

  it("are enforced by a node, whatever a router sends", () => {
    const { id, primary } = cluster.fragment("single");
    const at = (partition: string) => must(positionOf({ partitioning: "hash", key }, [partition, "row"], testHash));
    const read = { level: "strong" } as const;
    const range = { from: emptyBytes, to: undefined, filter: undefined, read };
    const opsOn = (partition: string): { readonly [K in Op["op"]]: Op } => ({
      get: { op: "get", position: at(partition), read },
      write: {
        op: "write",
        requestId: "direct",
        steps: [{ act: "update", position: at(partition), document: must(encodeDocument({})) }],
      },
      scan: { op: "scan", ...range, reverse: false, limit: 100, maxBytes: 10_000, fields: undefined },
      aggregate: { op: "aggregate", ...range, groupBy: [], aggregates: [{ fn: "count", as: "n" }] },
      changes: { op: "changes", afterLsn: 0, afterSeq: 0, waitMs: 0, limit: 1000, filter: undefined },
    });
    const execute = (credential: string, op: Op): OpResult | undefined => {
      const request = encodeExec({ timeLeftMs: 5000, parts: [{ fragment: id, epoch: 0, ops: [op], credential }] });
      return must(decodeExecReply(cluster.request(subjects.exec(primary), request as Body))).results[0]?.[0];
    };
    const isDenied = (result: OpResult | undefined) => result?.op === "fault" && result.fault.code === "FORBIDDEN";
    for (const op of Object.values(opsOn("acme/1"))) {
      for (const user of [expired, revoked, "tenant~damaged"]) assert.ok(isDenied(execute(user, op)), op.op);
      const text = JSON.stringify(execute(acme, op), (_, value) =>
        value instanceof Uint8Array
          ? Buffer.from(value).toString("latin1")
          : value?.data
            ? Buffer.from(value.data).toString("latin1")
            : value,
      );
      assert.match(text, new RegExp(`^{"op":"${op.op}"`));
      assert.doesNotMatch(text, /rival|acmeco|loose/, op.op);
    }
    const { get, write } = opsOn("rival/1");
    assert.ok(isDenied(execute(acme, get)) && isDenied(execute(acme, write)));
  });

  it("give a waiting watch no row that is written after it has lost access", () => {
    const losses = {
      revoked: () => cluster.admin("revokeTenantCredentials", { tenant: "acme", id: "revoked" }),
      altered: () => cluster.admin("alterTable", { name: "altered", tenantKey: "partition" }),
    };
    for (const [name, lose] of Object.entries(losses)) {
      cluster.admin("createTable", { name, key, ...layouts.single });
      const { id: fragment, primary } = cluster.fragment(name);
      const op = { op: "changes", afterLsn: -1, afterSeq: 0, waitMs: 9000, limit: 10, filter: undefined } as const;
      const parts = [{ fragment, epoch: 0, ops: [op], credential: userOf({ id: name }) }];
      const results: (OpResult | undefined)[] = [];
      ask("client", name, "put", { key: ["acme/1", "before"], doc: {} });
      cluster.world.network.ask("u0", subjects.exec(primary), encodeExec({ timeLeftMs: 1e4, parts }), 1e4, (reply) => {
        if (reply.kind === "answer") results.push(must(decodeExecReply(reply.body)).results[0]?.[0]);
      });
      cluster.pass(50);
      lose();
      assert.equal(results.length, 0, "the watch is waiting");
      ask("client", name, "put", { key: ["acme/1", "after"], doc: {} });
      cluster.until("the watch ends", () => results.length > 0);
      assert.equal(results[0]?.op, "fault", name);
    }
  });

  it("end when the whole tenant is revoked, unless they are issued afterwards", () => {
    const get = (user: string) => codeOf(ask(user, "hashed", "get", { key: ["zeta/1", "row"] }));
    const issue = () => {
      const { revokedAtMs } = cluster.admin("tenantRevocation", { tenant: "zeta" });
      return userOf({ tenant: "zeta", issuedAtMs: Number(revokedAtMs) + 1 });
    };
    for (let round = 0; round < 2; round++) {
      const user = issue();
      assert.equal(get(user), "ok");
      cluster.admin("revokeTenantCredentials", { tenant: "zeta" });
      assert.equal(get(user), "FORBIDDEN");
    }
    assert.equal(codeOf(ask(acme, "hashed", "get", { key: ["acme/1", "row"] })), "ok");
  });
});
