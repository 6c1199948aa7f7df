// Runs the demo on a real cluster: it must show a move and its reason before the launch, and clean up.

import { strict as assert } from "node:assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../../cluster/nats-server/until.js";
import { processTreeOf } from "../../tools/lab/live/processes.js";
import { hangMs } from "../hang.js";

const script = fileURLToPath(new URL("../../tools/lab/demo.js", import.meta.url));

describe("demo", () => {
  let folder = "";
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-demo-test-"));
  });
  after(() => rm(folder, { recursive: true, force: true }));

  it("shows a move before the launch and why, in plain text, and leaves nothing behind", async function () {
    this.timeout(240_000);
    assert.match(await shown("6"), /--> \d+ s before.* fragment \d+ .*from n\d to n\d: \S/);
  });

  /** Collects the output up to the first move that precedes the launch. */
  async function shown(nodes: string): Promise<string> {
    const child = spawn(process.execPath, [script, "--nodes", nodes, "--seconds", "5", "--enough", "1"], {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, TMPDIR: folder },
    });
    let text = "";
    let family: readonly number[] = [];
    child.stdout.on("data", (bytes: Buffer) => {
      const isFirst = !text.includes("Dashboard");
      text += bytes.toString();
      if (isFirst && text.includes("Dashboard") && child.pid !== undefined)
        void processTreeOf(child.pid).then((lines) => {
          family = lines.map(({ pid }) => pid);
        });
    });
    child.stderr.on("data", (bytes: Buffer) => {
      text += bytes.toString();
    });
    const [code] = await once(child, "exit");
    assert.equal(code, 0, text);
    assert.match(text, /Dashboard: http:\/\/127\.0\.0\.1:\d+/);
    assert.match(text, /\d+ s +120\/s {2}\[#+ *\] +\d+\/s, t05 on /);
    const escapeSign = String.fromCharCode(27);
    assert.ok(!text.includes(escapeSign), "no colours, no cursor");
    assert.ok(family.length > 2, "its processes were seen");
    const left = () =>
      family.filter((pid) => {
        try {
          return process.kill(pid, 0);
        } catch {
          return false;
        }
      });
    // A process killed with its parent keeps its pid until it is reaped.
    await until(() => left().length === 0, hangMs);
    assert.deepEqual(left(), []);
    assert.deepEqual(await readdir(folder), []);
    return text;
  }
});
