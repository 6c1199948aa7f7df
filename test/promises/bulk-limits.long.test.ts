// The thresholds that docs/develop/import-export.md and docs/operate/backtests.md give for large files.

import assert from "node:assert/strict";
import { readQuotas } from "../../cluster/backup/settings.js";
import { PutCharges } from "../../cluster/backup/tenants/quota-check.js";
import { createRowCheck } from "../../cluster/bulk/row-check.js";
import type { Client } from "../../cluster/client/index.js";
import { createDuplicateCheck, importTimeouts } from "../../scripts/cli/import.js";
import { maxRows } from "../../scripts/cli/trace-file.js";
import { fillBook } from "../../scripts/cli/trace-rows.js";
import { TraceBuilder } from "../../src/prediction/recorded/trace-builder.js";
import { simulate } from "../cluster/backup/simulated.js";
import { testHash } from "../hash.js";
import { pageText } from "../project/docs/pages.js";
import { sourceOf, textKey } from "../scripts/cli/import-support.js";
import { times } from "../src/data/query/costly.js";

const million = 1_000_000;
const check = createRowCheck(textKey, testHash, "f");

describe("the manual on imports", function () {
  this.timeout(240_000);

  it("stops after three minutes without progress, or after --deadline", () => {
    const timeouts = [undefined, 2000, 600_000].map((deadlineMs) => importTimeouts(deadlineMs).stallTimeoutMs);
    assert.deepEqual(timeouts, [180_000, 2000, 600_000]);
  });

  it("finds a duplicate of the millionth value in advance, and tracks no later one", () => {
    const visit = createDuplicateCheck({ name: "i", fields: ["v"], unique: "table" }, textKey, "f");
    let number = 0;
    const add = (v: unknown): void => visit(check({ number: ++number, key: `${number}`, doc: { v } }));
    for (let first = 1; first <= million; first += 50) add(times(50, (at) => first + at));
    assert.throws(() => add(million), { code: "EXISTS" });
    for (const later of [-1, -1]) add(later);
  });

  it("checks quotas for the first million keys", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: textKey.name, fragments: 1 });
      await db.admin.setQuota({ group: "small", rows: 10, keys: [textKey.name] });
      const charges = new PutCharges(textKey, (await readQuotas(db)) ?? []);
      for (let number = 0; number <= million; number++) charges.add(check({ number, key: `${number}`, doc: {} }));
      const empty = { table: () => ({ getMany: async () => [] }) } as unknown as Client;
      await assert.rejects(charges.verify(empty, check, "it"), { message: RegExp(`needs ${million}:`) });
    }));

  it("counts replaced rows once in a quota, although they exceed the size of a reply", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: textKey.name, fragments: 1 });
      const doc = { text: "x".repeat(250_000) };
      for (let key = 0; key < 9; key++) await db.table(textKey.name).put(`${key}`, doc);
      await db.admin.setQuota({ group: "small", rows: 9, keys: [textKey.name] });
      const verify = async (rows: number): Promise<void> => {
        const charges = new PutCharges(textKey, (await readQuotas(db)) ?? []);
        for (let number = 0; number < rows; number++) charges.add(check({ number, key: `${number}`, doc }));
        await charges.verify(db, check, "it");
      };
      await verify(9);
      await assert.rejects(verify(10), { code: "NOT_POSSIBLE", message: /needs 10:/ });
    }));
});

describe("the manual on recorded loads", function () {
  this.timeout(120_000);
  const read = (lines: readonly string[], maxRows = million) =>
    fillBook(new TraceBuilder({ maxRows }), sourceOf(`timestamp,series,value\n${lines.join("\n")}\n`).open(), "f", {});

  it("limits the rows of a file", async () => {
    assert.ok(pageText("docs/operate/backtests.md").includes(`at most ${maxRows / million} million rows`));
    const rows = (count: number): string[] => times(count, (at) => `${1_780_000_000 + 60 * at},a,1`);
    await read(rows(100), 100);
    await assert.rejects(read(rows(101), 100), /more than 100 rows: select series/);
  });

  it("limits a file to 50,000 series", async () => {
    const rows = (count: number): string[] => times(count, (at) => `1780000000,s${at},1`);
    await read(rows(50_000));
    await assert.rejects(read(rows(50_001)), /more than 50000 series: remove columns/);
  });

  it("rejects an ambiguous date, and suggests a format", () =>
    assert.rejects(read(["3/4/2026,a,1", "4/4/2026,a,1"]), /3\/4\/2026.*\d{4}-\d\d-\d\d/));
});
