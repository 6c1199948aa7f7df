// Operates a cluster of several machines with nothing but its address and an operator's login. The machines are
// processes on loopback, and share one NATS server with the accounts that `foreshard machines` generates.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, connect } from "../../cluster/client/index.js";
import { machineFiles } from "../../cluster/nats-server/machines.js";
import { until } from "../../cluster/nats-server/until.js";
import { currentBuild, scriptOf } from "../../tools/lab/upgrade/release.js";
import { Bench } from "../cluster/nats-server/support.js";
import { hangMs } from "../hang.js";
import { commandsIn, type Ran, runLine } from "../project/docs/commands.js";
import { logTail, type Running, startProcess } from "./kubernetes/processes.js";

const token = "a-token-for-the-dashboards-of-this-test";
/** The last one is like a data pod of the Helm chart. */
const layouts = {
  east: ["--control=1", "--page=127.0.0.1:0"],
  west: ["--control=1", "--page=off"],
  north: ["--control=0", "--routers=0", "--page=off"],
};

describe("several machines", function () {
  this.timeout(300_000);
  const bench = new Bench();
  const machines = new Map<string, Running>();
  let folder: string;
  let url: string;
  let client: Client;
  const run = (line: string): Promise<Ran> => runLine(line, folder, url);

  before(async () => {
    folder = await bench.folder();
    const { credentials, clientUrl, coreServers } = await bench.engine();
    const ports = { port: 0, routePort: 0, monitorPort: 0, maxFileBytes: 0 };
    const files = machineFiles(
      { ...ports, machines: [{ name: "east", address: "127.0.0.1" }], folder, durability: "always" },
      credentials,
    );
    const creds = join(folder, "creds.json");
    await writeFile(creds, files.find(({ path }) => path.endsWith("creds.json"))?.text ?? "", { mode: 0o600 });
    const common = [
      `--nats=${coreServers[0]}`,
      `--creds=${creds}`,
      "--stream-copies=1",
      "--nodes=1",
      "--forecasters=0",
    ];
    for (const [name, layout] of Object.entries(layouts)) {
      const [data, log] = [join(folder, name), join(folder, `${name}.log`)];
      const args = [...common, ...layout, `--machine=${name}`, `--data-dir=${data}`];
      const machine = startProcess([process.execPath, scriptOf(currentBuild, "start"), ...args], log, {
        FORESHARD_PAGE_TOKEN: token,
      });
      machines.set(name, machine);
      bench.last(() => machine.stop());
      await until(() => existsSync(join(data, "connection.json")) || !machine.isRunning(), 2 * hangMs);
      assert.ok(machine.isRunning(), logTail(log));
    }
    url = clientUrl;
    client = await connect(url);
    bench.last(() => client.close());
    await client.admin.createTable({ name: "rows", fragments: 3, key: "number" });
  });
  after(() => bench.close());

  it("pass the checks of the production checklist", async () => {
    const [doctor = "", nodes = "", ...more] = commandsIn("docs/operate/checklist.md", "Check the result");
    assert.deepEqual(more, []);
    const { text } = await run(doctor);
    assert.match(text, /^ok +machines +east, north, west$/m);
    assert.match(text, /^ok +processes +all 7 respond$/m);
    // A busy computer may fail these, but must make them.
    for (const name of ["disks", "heartbeats", "leases", "event loops", "clock", "nats-server"])
      assert.match(text, new RegExp(`^(ok|NOTE|WARN|BAD) +${name} `, "m"));
    assert.doesNotMatch(text, /Nothing is wrong/, "the durability of external servers is unknown");
    const listed = (await run(nodes)).text;
    for (const name of machines.keys()) assert.match(listed, new RegExp(`^${name}-n1 .*\\b${name}\\b`, "m"));
  });

  it("write no password or token to their output", async () => {
    const output = await readFile(join(folder, "east.log"), "utf8");
    assert.match(output, /serves queries.*\n {2}page +http/s);
    assert.ok(!output.includes(new URL(url).password) && !output.includes(token), output);
  });

  it("are restarted one host at a time, and no write fails", async () => {
    const rows = client.table("rows");
    let written = 0;
    let isWriting = true;
    const writer = (async () => {
      for (; isWriting; await pause(20)) await rows.put(written++, {}, { deadlineMs: hangMs });
    })();
    writer.catch(() => undefined);
    const runs = async () => (await client.cluster.nodes()).nodes.map((node) => Reflect.get(node, "incarnation"));
    const before = await runs();
    const { hasPassed, text } = await run("foreshard restart --rolling");
    isWriting = false;
    await writer;
    assert.ok(hasPassed, text);
    assert.match(text, /^restarted: east-r1 west-r1 east-n1 north-n1 west-n1 west-c1 east-c1$/m);
    assert.equal(new Set([...before, ...(await runs())]).size, 6);
    assert.ok(written > 10);
    assert.equal((await rows.aggregate({ aggregates: [{ fn: "count" }] })).rowsSeen, written);
  });

  it("are not called healthy while one of them is frozen", async () => {
    machines.get("north")?.signal("SIGSTOP");
    const { hasPassed, text } = await run("foreshard doctor");
    assert.ok(!hasPassed, text);
    assert.match(text, /^WARN +machines .* from north,.* disks/m);
    assert.match(text, /^(ok|BAD) +disks /m, "the others are still checked");
  });
});
