// What each view of docs/operate/outlook.md shows when two control partitions both expect an overload.

import assert from "node:assert/strict";
import { until } from "../../cluster/nats-server/until.js";
import { GuardedCluster } from "../e2e/guarded-cluster.js";
import { hangMs } from "../hang.js";
import { runLine } from "../project/docs/commands.js";
import { codeIn, pageText, tableIn } from "../project/docs/pages.js";

describe("the manual on the outlook, with two control partitions", function () {
  this.timeout(240_000);
  const guarded = new GuardedCluster();
  /** A table of each partition, and the event that overloads it. */
  const tables: string[] = [];
  const events = ["launch0", "launch1"];
  let folder = "";
  const run = (line: string) => runLine(`foreshard ${line}`, folder, guarded.cluster.natsUrl);
  const eventsIn = (text: string): string[] => events.filter((name) => text.includes(name));
  const jsonOf = async (line: string) => JSON.parse((await run(`${line} --json`)).text);
  const namesOf = (list: readonly { name?: string; event?: string }[]) => list.map((one) => one.event ?? one.name);

  before(async () => {
    folder = await guarded.folder();
    await guarded.begin({
      nodes: 1,
      controlPartitions: 2,
      capacity: 400,
      sampleInterval: "200ms",
      page: "127.0.0.1:0",
    });
    const { admin, cluster } = guarded.client;
    for (const name of ["a", "b", "c", "d"]) {
      await admin.createTable({ name, fragments: 1 });
      const { table } = await guarded.json("foreshard.query._cluster.table", { name });
      tables[Object(table).partition] ??= name;
    }
    for (const [partition, name] of events.entries()) {
      const table = tables[partition] ?? assert.fail(`no table in partition ${partition}`);
      await admin.expect({ name, table, group: "shop", at: "+2d", for: "1h", rate: 5000 });
    }
    const isAssessed = async (): Promise<boolean> => {
      for (const table of tables) await guarded.client.table(table).get("k");
      return (await cluster.plan()).filter(({ overloads = [], loads }) => overloads.length > 0 && loads).length === 2;
    };
    assert.ok(await until(isAssessed, hangMs, 100));
  });
  after(() => guarded.close());

  const views: Readonly<Record<string, () => Promise<void>>> = {
    async "foreshard plan"() {
      const sections = (await run("plan")).text.split(/^control partition \d+$/m).slice(1);
      assert.deepEqual(sections.map(eventsIn), [["launch0"], ["launch1"]]);
    },
    async "foreshard advise"() {
      assert.deepEqual(eventsIn((await run("advise")).text), events);
      assert.deepEqual(namesOf((await jsonOf("advise")).events), events);
    },
    async "foreshard health"() {
      assert.deepEqual(eventsIn((await run("health")).text), ["launch0"]);
    },
    async "foreshard doctor"() {
      const { hasPassed, text } = await run("doctor");
      const warnings = text.split("\n").filter((line) => /^WARN +outlook/.test(line));
      assert.deepEqual([hasPassed, warnings.map(eventsIn)], [false, [["launch0"], ["launch1"]]]);
    },
    async "foreshard forecast TABLE"() {
      for (const table of tables) {
        const isPlanned = async (): Promise<boolean> => {
          await guarded.client.table(table).get("k");
          const { hasPassed, text } = await run(`forecast ${table} --json`);
          return hasPassed && JSON.parse(text).planned.some((load: number | null) => load !== null);
        };
        assert.ok(await until(isPlanned, hangMs), table);
      }
    },
    async "the dashboard"() {
      const { body } = await fetch(`${guarded.cluster.pageUrl}/events`, { signal: AbortSignal.timeout(hangMs) });
      const missing = new Set(["health", "plan"]);
      let stream = "";
      for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
        stream += text;
        for (const [, topic = "", data = ""] of stream.matchAll(/^event: (\w+)\ndata: (.*)\n/gm))
          if (eventsIn(data).length === events.length) missing.delete(topic);
        if (missing.size === 0) break;
      }
      assert.deepEqual([...missing], []);
    },
  };

  it("has a test for each view", () => {
    const listed = tableIn(pageText("docs/operate/outlook.md")).map(([view = ""]) => codeIn(view)[0] ?? view);
    assert.deepEqual(listed, Object.keys(views));
  });
  for (const [view, check] of Object.entries(views)) it(view, check);
});
