import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { ratiosOf } from "../../../../tools/lab/comparison/forecasts.js";
import { pageFiles, requireSections, savedResults, withTables } from "../../../../tools/lab/comparison/page.js";

const origin = { command: "run it", version: "1.0.0", commit: "abc123", date: "2026-01-01", hardware: "2 cores" };
const pageWith = (file: string, text: string): string =>
  `above\n<!-- results: ${file} -->${text}<!-- end of results -->\nbelow`;
const filled = (file: string, saved: object): string =>
  withTables(pageWith(file, "\nedited\n"), new Map([[file, { ...origin, ...saved }]]));
const rowsOf = (page: string): string[][] =>
  page
    .split("\n")
    .filter((line) => line.startsWith("| "))
    .slice(1)
    .map((line) => line.split(/ *\| */).slice(1, -1));

function trafficWith(passed: boolean, ...rows: string[][]): object {
  return { args: [], passed, tables: [{ head: ["nodes", "3", "9"], rows }] };
}

describe("benchmark page", () => {
  const puts = ["puts/s", "17703", "987"];
  const bytes = ["bytes received per byte written", "4.32", "4.4321"];

  it("agrees with the saved results", () => {
    const page = pageFiles.map((file) => readFileSync(file, "utf8")).join();
    const saved = savedResults();
    assert.ok(saved.size > 10, "results to judge");
    requireSections(page, saved);
    assert.equal(page, withTables(page, saved), "run `npm run bench -- tables`");
  });

  it("replaces only the marked section, with the figures and their origin", () => {
    const page = filled("traffic.json", trafficWith(true, puts, ["other", "1", "2"], bytes));
    assert.deepEqual(rowsOf(page), [
      ["3", "17,703", "4.32"],
      ["9", "987", "4.4321"],
    ]);
    assert.match(page, /^above\n<!-- results: traffic.json -->\n\n\| nodes /);
    assert.match(page, /\n\n`run it` on Foreshard 1.0.0: 2 cores.\n\n<!-- end of results -->\nbelow$/);
  });

  it("says that a run failed", () => {
    assert.match(filled("traffic.json", trafficWith(false, puts, bytes)), /The run failed/);
    const soak = { ...Object(savedResults().get("soak.json")), failures: ["lost a row"] };
    assert.match(filled("soak.json", soak), /The run failed/);
    assert.doesNotMatch(filled("soak.json", { ...soak, failures: [] }), /The run failed/);
  });

  it("removes the figures of a result that was deleted", () => {
    const page = withTables(filled("traffic.json", trafficWith(true, puts, bytes)), new Map());
    assert.equal(page, pageWith("traffic.json", "\n\nNo current result is saved.\n\n"));
  });

  it("rejects a missing figure, table, section or end marker", () => {
    assert.throws(() => filled("traffic.json", trafficWith(true, puts)), /traffic.json lacks.*bytes received/);
    assert.throws(() => filled("a.json", {}), /a.json has no table/);
    const page = pageFiles.map((file) => readFileSync(file, "utf8")).join();
    assert.throws(() => requireSections(page, new Map([["a.json", {}]])), /no section for a.json/);
    assert.throws(() => withTables(`<!-- results: soak.json -->${page}`, new Map()), /must end with/);
  });

  it("sums the backtests, and counts a tie for neither mode", () => {
    const trace = (reactive: number, predictive: number) => ({
      trace: "shop",
      policies: [
        { policy: "reactive", violations: reactive, bytes: 2 ** 31 },
        { policy: "predictive", violations: predictive, bytes: 2 ** 30 },
      ],
    });
    assert.deepEqual(rowsOf(filled("backtests.json", { traces: [trace(5, 1), trace(2, 2), trace(9, 8)] })), [
      ["reactive", "16", "6", "0 of 3"],
      ["predictive", "11", "3", "2 of 3"],
    ]);
  });

  it("compares each reference model only on the traces that it has", () => {
    const coverage = { cover90: 0.9, cover95: 0.95, cover99: 0.99, maxCover95: 0.9 };
    const ratios = ratiosOf([
      { trace: "a", pinball: 1, ...coverage, references: { naive: 8, rare: 0.5 } },
      { trace: "b", pinball: 3, ...coverage, references: { naive: 6 } },
    ]);
    assert.deepEqual(
      ratios.map(({ model, ratio, traces }) => [model, ratio.toFixed(2), traces]),
      [
        ["naive", "0.25", 2],
        ["rare", "2.00", 1],
      ],
    );
  });
});
