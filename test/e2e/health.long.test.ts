// Tests that the command line, the client library and the metrics report the same verdict for a real cluster.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { until } from "../../cluster/nats-server/until.js";
import { hangMs } from "../hang.js";
import { GuardedCluster } from "./guarded-cluster.js";

const program = fileURLToPath(new URL("../../scripts/foreshard.js", import.meta.url));

describe("the health verdict of a running cluster", function () {
  this.timeout(4 * hangMs);
  const siege = new GuardedCluster();
  before(() => siege.begin({ nodes: 1, forecasters: 0, capacity: "50", sampleInterval: "500ms", page: "127.0.0.1:0" }));
  after(() => siege.close());

  const metrics = async (): Promise<string> => (await fetch(`${siege.cluster.pageUrl}/metrics`)).text();
  const command = (name: string) => (): Promise<string> =>
    new Promise((resolve) => {
      execFile(process.execPath, [program, name, "--data-dir", siege.cluster.dataDir], (_, out, err) =>
        resolve(out + err),
      );
    });
  async function shows(read: () => Promise<string>, expected: RegExp): Promise<void> {
    let text = "";
    await until(async () => {
      text = await read();
      return expected.test(text);
    }, hangMs);
    assert.match(text, expected);
  }
  /** Offers ten times the capacity while `check` runs. */
  async function overloaded(keyOf: (index: number) => string, check: () => Promise<void>): Promise<void> {
    const table = siege.client.table("kept");
    let sent = 0;
    const timer = setInterval(() => {
      for (let i = 0; i < 10; i++) table.get(keyOf(sent++), { deadlineMs: 500 }).catch(() => undefined);
    }, 20);
    await check().finally(() => clearInterval(timer));
  }

  it("does not warn after the start", async () => {
    assert.notEqual((await siege.client.cluster.health()).verdict.state, "saturated");
    await shows(metrics, /^foreshard_saturated 0$/m);
  });

  it("recognises a hot key", () =>
    overloaded(
      () => "witness",
      () => shows(command("health"), /hot key.* n1.* kept\/.*would not help/s),
    ));

  it("is the same in all tools, and clears after the overload", async () => {
    await overloaded(String, async () => {
      await shows(metrics, /^foreshard_bottleneck\{resource="limit"\} 1$/m);
      for (const name of ["doctor", "advise", "top"])
        await shows(command(name), /configured capacity of n1.*nodes would help/s);
    });
    await shows(metrics, /^foreshard_saturated 0$/m);
  });
});
