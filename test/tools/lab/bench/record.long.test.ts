// Runs `bench record` on a small benchmark.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { recordedSchema } from "../../../../tools/lab/comparison/recorded.js";
import { currentBuild, run } from "../../../../tools/lab/upgrade/release.js";

describe("npm run bench -- record", function () {
  this.timeout(180_000);
  let folder: string;
  let file: string;
  const record = (...args: string[]) =>
    run(process.execPath, [join(currentBuild, "tools", "lab", "run.mjs"), "bench", "record", file, ...args]);
  const saved = () => recordedSchema.parse(JSON.parse(readFileSync(file, "utf8")));

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "foreshard-record-"));
    file = join(folder, "result.json");
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it("saves the printed table, and repeats the saved command", async () => {
    const daily = Array.from({ length: 28 * 24 }, (_, hour) => {
      const load = Math.round(600 + 400 * Math.sin((hour * Math.PI) / 12));
      return `${new Date(Date.UTC(2026, 0, 1, hour)).toISOString()},${load}`;
    });
    writeFileSync(join(folder, "daily.csv"), ["time,value", ...daily].join("\n"));
    const options = [
      "--traces",
      folder,
      "--only",
      "daily",
      "--daily",
      "daily",
      "--resize",
      "3",
      "--ramps",
      "--no-rivals",
    ];
    const { stdout } = await record("bench", "node-counts", ...options);
    const first = saved();
    assert.equal(first.command, `npm run bench -- node-counts ${options.join(" ")}`);
    assert.equal(first.passed, true);
    const cells = first.tables.flatMap(({ rows }) => rows.flat());
    assert.ok(cells.includes("daily"));
    for (const cell of cells) assert.ok(stdout.includes(cell), cell);

    writeFileSync(file, JSON.stringify({ ...first, tables: [] }));
    await record();
    assert.equal(saved().tables.length, first.tables.length);
  });

  it("keeps the file if there is nothing to save", async () => {
    writeFileSync(file, "earlier");
    await assert.rejects(record(), /contains no command to repeat/);
    await assert.rejects(record("resize"), /must start with bench, check, chaos or replay/);
    await assert.rejects(record("bench", "resize", "--unknown"), /printed no table/);
    assert.equal(readFileSync(file, "utf8"), "earlier");
  });
});
