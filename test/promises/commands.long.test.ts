// The promises that need the programs and a real NATS server: sizes of messages, streams, credentials and imports.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { AckPolicy } from "nats";
import { connect } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { limits } from "../../src/base/config/limits.js";
import { streams } from "../../src/base/names/subjects.js";
import { root, runCommand } from "../compat/releases/releases.js";
import { GuardedCluster } from "../e2e/guarded-cluster.js";
import { hangMs } from "../hang.js";
import { codeIn, pageText, tableIn } from "../project/docs/pages.js";
import { times } from "../src/data/query/costly.js";

const MiB = 2 ** 20;

describe("the manual on a real cluster", function () {
  this.timeout(240_000);
  const guarded = new GuardedCluster();
  let cwd = "";
  before(async () => {
    await guarded.begin({ nodes: 1 });
    cwd = await guarded.folder();
  });
  after(() => guarded.close());

  const run = (...words: string[]) => runCommand(root, guarded.cluster.natsUrl, words, cwd);

  it("requestBytes, which an aggregate may exceed", async () => {
    const faultOf = async (op: string, body: object, bytes: number) =>
      Object(
        (await guarded.raw(`foreshard.query.kept.${op}`, JSON.stringify(body).padEnd(bytes), "application/json")).fault,
      );
    assert.deepEqual(await faultOf("get", { key: "a" }, limits.requestBytes), {});
    const { code, message } = await faultOf("get", { key: "a" }, limits.requestBytes + 1);
    assert.equal(code, "TOO_LARGE");
    assert.match(message, RegExp(`limit is ${limits.requestBytes}; split`));
    // NATS counts the headers too.
    assert.deepEqual(await faultOf("aggregate", { aggregates: [{ fn: "count" }] }, 2 * limits.requestBytes - 4096), {});
  });

  it("tenantUserLength", async () => {
    const { admin } = guarded.client;
    await admin.createTable({ name: "shared", tenantKey: "partition", fragments: 1 });
    const issue = (letters: number) =>
      admin.addTenantCredential({
        tenant: "t".repeat(letters),
        tables: ["shared", ...times(7, (at) => `t${at}`.padEnd(60, "t"))],
      });
    let longest = await issue(1);
    const lengthen = async (): Promise<void> => {
      for (let letters = 2; letters < 100; letters++) longest = await issue(letters);
    };
    await assert.rejects(lengthen(), { code: "TOO_LARGE", message: /fewer tables/ });
    // One more byte takes one or two more characters.
    assert.ok([0, 1].includes(limits.tenantUserLength - longest.user.length), `${longest.user.length}`);
    const db = await connect(longest);
    guarded.last(() => db.close());
    await db.table("shared").put(longest.tenant, {});
  });

  it("keeps a deleted tenant's credentials, and audits the deletion", async () => {
    const { admin } = guarded.client;
    await admin.createTable({ name: "tickets", tenantKey: "prefix:/", fragments: 1 });
    const db = await connect(await admin.addTenantCredential({ tenant: "acme" }));
    guarded.last(() => db.close());
    await db.table("tickets").put("acme/1", { secret: "in a document" });
    await run("tenant", "delete", "acme", "--yes", "--tables", "tickets");
    assert.equal(await db.table("tickets").get("acme/1"), null);
    await db.table("tickets").put("acme/2", {});
    await guarded.client.table("tickets").updateRange({ patch: { secret: "in a patch" } });
    const audit = await run("audit", "--json");
    for (const op of ["deleteRange", "updateRange"]) assert.ok(audit.includes(op), op);
    assert.doesNotMatch(audit, /in a (document|patch)/);
  });

  it("audits no delete of a single row, and no request that NATS has denied", async () => {
    const { admin, cluster } = guarded.client;
    await admin.createTable({ name: "plain", fragments: 1 });
    const reader = await connect(await admin.addUser({ user: "ann", role: "reader" }));
    guarded.last(() => reader.close());
    await guarded.client.table("plain").put("a", {});
    await guarded.json("foreshard.query.plain.delete", { key: "a" });
    await assert.rejects(reader.admin.dropTable("plain"), { code: "FORBIDDEN" });
    await guarded.client.table("plain").deleteRange({});
    const entries = (await cluster.audit()).entries.filter((entry) => JSON.stringify(entry).includes('"plain"'));
    assert.deepEqual(new Set(entries.map(({ op }) => op)), new Set(["createTable", "deleteRange"]));
  });

  it("keeps the last million entries of the audit log, which cannot be removed", async () => {
    const manager = await (await guarded.insider()).jetstreamManager({ checkAPI: false });
    const { max_msgs, discard, deny_delete, deny_purge } = (await manager.streams.info(streams.audit)).config;
    assert.deepEqual([max_msgs, discard, deny_delete, deny_purge], [1_000_000, "old", true, true]);
  });

  it("restores a publication with the table's rows, but not its messages or consumers", async () => {
    const { admin } = guarded.client;
    await admin.createTable({ name: "orders", fragments: 1 });
    await admin.publishChanges({ table: "orders" });
    for (const n of [1, 2, 3]) await guarded.client.table("orders").put("k", { n });
    const options = { domain: "changes", checkAPI: false };
    const manager = await guarded.nats.jetstreamManager(options);
    await manager.consumers.add("CHANGES_orders", { durable_name: "mine", ack_policy: AckPolicy.Explicit });
    await run("backup", "--tables", "orders", "--out", "saved");
    await run("restore", "--from", "saved", "--as", "orders=copy");
    const stateOf = async (table: string) => (await manager.streams.info(`CHANGES_${table}`)).state;
    assert.ok(await until(async () => (await stateOf("copy")).messages >= 3, hangMs));
    const messages = await Promise.all([1, 2, 3].map((seq) => manager.streams.getMessage("CHANGES_copy", { seq })));
    const bodies = messages.map((message) => message.json<{ note?: string; doc?: object }>());
    assert.deepEqual(
      bodies.map(({ note, doc }) => note ?? doc),
      ["begin", { n: 3 }, "ready"],
    );
    assert.deepEqual([(await stateOf("orders")).consumer_count, (await stateOf("copy")).consumer_count], [1, 0]);
  });

  it("runs each command that the page on monitoring lists", async () => {
    await guarded.client.admin.createTable({ name: "watched", fragments: 1 });
    await guarded.client.admin.createIndex({ table: "watched", name: "by-n", fields: "n" });
    await guarded.client.admin.publishChanges({ table: "watched" });
    await guarded.client.table("watched").page();
    const shown: Readonly<Record<string, RegExp>> = {
      health: /n1/,
      top: /n1/,
      queries: /watched.*scan/s,
      transactions: /"rows"/,
      "index list TABLE": /by-n.*ready/s,
      "changes list": /watched/,
    };
    const tools = tableIn(pageText("docs/operate/monitoring.md")).flatMap(([cell]) => codeIn(cell));
    const commands = tools.flatMap((tool) => /^foreshard (.*)/.exec(tool)?.[1] ?? []);
    assert.deepEqual(commands, Object.keys(shown));
    for (const [command, expected] of Object.entries(shown))
      assert.match(await run(...command.replace("TABLE", "watched").split(" "), "--json"), expected, command);
  });

  it("sorts a file only with --sort, which a unique index rules out", async () => {
    let tables = 0;
    async function isSorted(bytes: number, flags: readonly string[], unique = false): Promise<boolean> {
      const name = `sorted${++tables}`;
      await guarded.client.admin.createTable({ name, partitioning: "range" });
      if (unique) await guarded.client.admin.createIndex({ table: name, name: "i", fields: "id", unique });
      await writeFile(
        join(cwd, "rows.ndjson"),
        '{"id":"c"}\n{"id":"b"}\n{"id":"a"}\n'.padEnd(bytes, `${" ".repeat(999)}\n`),
      );
      await run("import", name, "rows.ndjson", "--key", "id", ...flags);
      const [a, b] = (await guarded.client.table(name).page()).rows.map(({ version }) => version);
      return Number(a) < Number(b);
    }
    assert.deepEqual([await isSorted(16 * MiB, []), await isSorted(100, ["--no-sort"])], [false, false]);
    assert.equal(await isSorted(100, ["--sort"]), true);
    await assert.rejects(isSorted(100, ["--sort"], true), /without unique indexes/);
  });

  it("imports and exports with a --deadline beyond that of a request", async () => {
    await guarded.client.admin.createTable({ name: "patient", fragments: 1 });
    await writeFile(join(cwd, "one.csv"), "id,n\na,7\n");
    await run("import", "patient", "one.csv", "--key", "id", "--deadline", "10m");
    assert.match(await run("export", "patient", "--deadline", "10m"), /"n":7/);
  });
});
