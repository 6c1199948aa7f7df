// Counting, warnings about names, and printed index commands, through the library and the command line.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { connect } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { limits } from "../../src/base/config/limits.js";
import { exactPathText } from "../../src/data/query/path.js";
import { hangMs } from "../hang.js";
import { codeIn, pageText } from "../project/docs/pages.js";
import { times } from "../src/data/query/costly.js";
import { GuardedCluster } from "./guarded-cluster.js";

const cli = fileURLToPath(new URL("../../scripts/foreshard.js", import.meta.url));
const names = ["a,b", " padded ", "-dash", "tab\there", "it's $(x)", "имя", "город", "a.b", "$price", "n"];

describe("field names and counts", function () {
  this.timeout(300_000);
  const guarded = new GuardedCluster();
  const warnings: string[] = [];
  const onWarning = ({ message }: Error): number => warnings.push(message);
  const warned = async (text: RegExp) =>
    assert.ok(await until(async () => warnings.some((one) => text.test(one)), hangMs));
  const table = () => guarded.client.table("t");

  /** Runs a line as it would be pasted into a shell. */
  async function shell(line: string): Promise<string> {
    const env = { ...process.env, FORESHARD_URL: guarded.cluster.natsUrl, NODE: process.execPath, CLI: cli };
    const script = `foreshard() { "$NODE" "$CLI" "$@"; }; ${line}`;
    return (await promisify(execFile)("sh", ["-c", script], { env })).stdout;
  }

  before(async () => {
    process.on("warning", onWarning);
    await guarded.begin({ nodes: 1 });
    await guarded.client.admin.createTable({ name: "t", fragments: 2, schema: { type: "object" } });
    const docOf = (at: number) => ({ ...Object.fromEntries(names.map((name) => [name, at])), labels: ["x"] });
    await table().batch(times(50, (at) => ({ op: "put", key: `k${at}`, doc: docOf(at) })));
  });
  after(() => {
    process.off("warning", onWarning);
    return guarded.close();
  });

  it("count counts all rows, or those that match", async () => {
    const counts = [undefined, { filter: { n: { lt: 7 } } }, { partition: "k1" }, { filter: { n: -1 } }];
    assert.deepEqual(await Promise.all(counts.map((options) => table().count(options))), [50, 7, 1, 0]);
    assert.equal(await shell('foreshard count t --where "n < 7"; foreshard count t --json'), '7\n{"count":50}\n');
  });

  it("the library warns of a filter on a list, a dot in a patch, and a schema that is kept", async () => {
    assert.deepEqual((await table().page({ filter: { labels: "x" } })).rows, []);
    await warned(/labels is a list.*"some"/);
    await table().update("k0", { "requester.email": "n@x.org" });
    await warned(/literal name "requester.email".*\."requester.email"/);
    await guarded.client.admin.createTable({ name: "t", ifAbsent: true, schema: { required: ["old"] } });
    await warned(/table t keeps its schema/);
  });

  it("explain with a table points to scan --explain", async () => {
    await assert.rejects(shell("foreshard explain t"), { stderr: /foreshard scan t .*--explain/ });
  });

  it("every printed index command works, and ends the advice", async () => {
    await guarded.client.admin.createIndex({ table: "t", name: "by-n", fields: ["other"] });
    await guarded.client.cluster.queries({ reset: true });
    const filters = names.map((name) => ({ [exactPathText([name])]: 3 }));
    for (const filter of filters) await table().page({ filter });
    const commands = (await shell("foreshard queries t")).match(/foreshard index create .*/g) ?? [];
    assert.equal(commands.length, names.length);
    for (const command of commands) await shell(command);
    for (const filter of filters) {
      const { indexes, rowsExamined } = await table().explain({ filter });
      assert.deepEqual([indexes.length, rowsExamined], [1, 1], JSON.stringify(filter));
    }
    for (let at = names.length + 1; at < limits.indexes; at++)
      await guarded.client.admin.createIndex({ table: "t", name: `i${at}`, fields: [`f${at}`] });
    assert.doesNotMatch((await table().explain({ filter: { more: 1 } })).why, /index create/);
  });

  it("each option that the manual lists is refused if it is undefined", async () => {
    const { admin } = guarded.client;
    const calls: Readonly<Record<string, (options: never) => unknown>> = {
      deleteRange: (options) => table().deleteRange(options),
      updateRange: (options) => table().updateRange({ patch: {}, ...Object(options) }),
      page: (options) => table().page(options),
      scan: (options) => table().scan(options).next(),
      count: (options) => table().count(options),
      aggregate: (options) => table().aggregate({ aggregates: [{ fn: "count" }], ...Object(options) }),
      "admin.addUser": (options) => admin.addUser({ user: "ann", role: "reader", ...Object(options) }),
    };
    const rows = pageText("docs/develop/client.md").split("must not be `undefined` |")[1]?.split("\n\n")[0] ?? "";
    const cases = rows.split("\n").flatMap((row) => {
      const [, names, options] = row.split("|").map((cell) => codeIn(cell));
      return (names ?? []).flatMap((name) => (options ?? []).map((option) => [name, option] as const));
    });
    assert.ok(cases.length >= 19);
    for (const [name, option] of cases)
      await assert.rejects(
        async () => calls[name]?.({ [option]: undefined } as never),
        { code: "BAD_REQUEST", message: /undefined/ },
        `${name} ${option}`,
      );
  });

  it("close fails the writes that are not awaited, as unknown only if they may have been applied", async () => {
    const db = await connect(guarded.cluster.natsUrl);
    await db.table("t").get("k0");
    const write = db
      .table("t")
      .put("late", {})
      .then(
        () => "ok",
        ({ code }) => code,
      );
    await db.close();
    const outcome = await write;
    assert.match(outcome, /^(UNKNOWN_OUTCOME|UNAVAILABLE)$/);
    if (outcome === "UNAVAILABLE") assert.equal(await table().get("late"), null);
    await assert.rejects(db.table("t").put("later", {}), { code: "UNAVAILABLE" });
  });
});
