// Runs one short round of the comparison, with the systems that need no other server than NATS.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import * as z from "zod";
import { Bench } from "../../../cluster/nats-server/support.js";

const script = fileURLToPath(new URL("../../../../tools/lab/bench/peers.js", import.meta.url));
const names = ["foreshard-1", "foreshard-1-plain", "kv"];
const measurement = z.object({ perSecond: z.number(), failed: z.number() });
const saved = z.object({
  systems: z.array(z.object({ name: z.string(), rounds: z.array(z.record(z.string(), measurement)) })),
});

describe("npm run bench -- peers", function () {
  this.timeout(300_000);
  const bench = new Bench();
  after(() => bench.close());

  it("measures gets and puts of each system, without a failed request", async () => {
    const file = join(await bench.folder(), "peers.json");
    await promisify(execFile)(process.execPath, [script, "--smoke", "--systems", names.join(), "--json", file]);
    const { systems } = saved.parse(JSON.parse(await readFile(file, "utf8")));
    assert.deepEqual(
      systems.map(({ name }) => name),
      names,
    );
    for (const { name, rounds } of systems)
      for (const what of ["peak get", "peak put"]) {
        const { perSecond = 0, failed } = rounds[0]?.[what] ?? {};
        assert.ok(perSecond > 0 && failed === 0, `${name}, ${what}: ${perSecond}/s, ${failed} failed`);
      }
  });
});
