// Tests that trace files are normalised where possible, and that errors give the line.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { FaultError } from "../../../cluster/client/index.js";
import { readOrigins } from "../../../scripts/cli/origins-file.js";
import { readTrace } from "../../../scripts/cli/trace-file.js";

describe("trace files", () => {
  let folder = "";
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-trace-"));
  });
  after(() => rm(folder, { recursive: true }));

  async function file(text: string | Uint8Array): Promise<string> {
    const path = join(folder, "trace.csv");
    await writeFile(path, text);
    return path;
  }

  async function refused(text: string, why: RegExp): Promise<void> {
    const path = await file(text);
    await assert.rejects(readTrace(path), (error: unknown) => {
      assert.ok(error instanceof FaultError && error.code === "BAD_DOCUMENT");
      assert.match(error.message, why);
      return true;
    });
  }

  it("are sorted and deduplicated, and keep their gaps", async () => {
    const path = await file(
      "value,timestamp_iso,series\n5,2026-01-01T00:00:00Z,a\n7,2026-01-01T00:02:00Z,a\n6,2026-01-01 00:01:00,a\n9,2026-01-01T00:02:00Z,a\n,2026-01-01T01:03:00+01:00,a\n1,2026-01-01T00:00:00Z,b\n",
    );
    const { samples, unsortedRows, repeatedRows } = (await readTrace(path)).get("a") ?? assert.fail("no series");
    assert.deepEqual([...samples.values], [5, 6, 7, Number.NaN]);
    assert.deepEqual({ unsortedRows, repeatedRows }, { unsortedRows: 1, repeatedRows: 1 });
  });

  it("are parsed exactly, with or without thousands separators", async () => {
    const values = Array.from({ length: 10 }, (_, digit) => 20_462 + 1000 * digit);
    const spelt = ["23 811", "23\u00a0811", "23\u202f811", "23\u2009811", "23_811", "23'811", "23’811"];
    const rows = [...values.map(String), ...spelt].map((text, at) => `${1_700_000_000 + 60 * at},a,${text}\n`);
    const { samples } =
      (await readTrace(await file(`timestamp_iso,series,value\n${rows.join("")}`))).get("a") ?? assert.fail();
    assert.deepEqual([...samples.values], [...values, ...spelt.map(() => 23_811)]);
  });

  it("may be gzipped", async () => {
    const trace = await readTrace(await file(gzipSync("time,a\n1780000000,7\n1780000060,5\n")));
    assert.deepEqual([...(trace.get("a")?.samples.values ?? [])], [7, 5]);
  });

  it("are rejected with the line number and the expected format", async () => {
    const head = "timestamp_iso,series,value\n";
    await refused("series,value\na,5\n", /no timestamp column.* "series,value"/);
    await refused(head, /no rows/);
    await refused(`${head}2026-01-01T00:00:00Z,a,many\n`, /line 2: "many" is not a number/);
    await refused(`${head}2026-01-01T00:00:00Z,a,1\n2026-01-01T00:01:00Z,a,-5\n`, /line 3: -5 is negative/);
    await refused(`${head}yesterday,a,1\n`, /line 2: "yesterday" is not a timestamp/);
    await assert.rejects(readTrace(join(folder, "absent.csv")), /cannot be read/);
  });

  it("are matched to origins by name", async () => {
    const path = await file(
      "trace,series,origin_index,timestamp_iso\nx,a,1,2026-01-01T00:01:00Z\ny,a,2,2026-01-01T00:02:00Z\n",
    );
    assert.deepEqual(
      (await readOrigins(path, "/some/y.csv")).map(({ index }) => index),
      ["2"],
    );
    await assert.rejects(readOrigins(path, "/some/z.csv"), /none of "z"/);
  });
});
