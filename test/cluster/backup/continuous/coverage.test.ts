import assert from "node:assert/strict";
import { type Catalog, emptyCatalog, fileNames, type Span } from "../../../../cluster/backup/continuous/catalog.js";
import {
  backupTimeOf,
  baseAt,
  coverageOf,
  needsBase,
  prune,
  spansAt,
} from "../../../../cluster/backup/continuous/coverage.js";
import { backupChecks } from "../../../../cluster/monitoring/health/backups.js";
import { pastTime } from "../../../../scripts/cli/time-argument.js";
import { isRestorable } from "../../../../src/control/ledger/backup-reports.js";

const base = (number: number, fromMs: number) => ({ fromMs, folder: `${number}.rows`, files: [] });
const file = (number: number) => ({ name: `${number}.changes`, fromMs: 0, records: 1, bytes: 1, sha256: "" });
const span = (fields: Partial<Span>): Span => ({
  ...{ table: "t", source: 1, origin: "start", beganMs: 0, lastLsn: 0, definitions: [], bases: [], changes: [] },
  ...fields,
});

/** The table has a gap from 300 to 400, and is dropped between 800 and 810. */
function catalogOf(retentionMs: number): Catalog {
  const spans = [
    span({ bases: [base(1, 100)], changes: [file(2)], end: { coveredMs: 300, atMs: 300 } }),
    span({
      ...{ origin: "gap", beganMs: 300, end: { coveredMs: 800, atMs: 810 } },
      ...{ bases: [base(3, 400), base(5, 600)], changes: [file(4), file(6)] },
    }),
  ];
  const empty = emptyCatalog({ name: "b", clusterCreatedMs: 0, tables: null, retentionMs });
  return { ...empty, oldestMs: 50, coveredMs: 1000, spans };
}

const copiesAt = (catalog: Catalog, atMs: number) =>
  spansAt(catalog, backupTimeOf(catalog, atMs)).map((one) => baseAt(catalog, one, atMs).folder);

describe("the coverage of a continuous backup", () => {
  it("names the copy for each time, or says why there is none", () => {
    const catalog = catalogOf(1000);
    assert.deepEqual(coverageOf(catalog), { oldestMs: 100, coveredUntilMs: 1000, gaps: [{ fromMs: 300, toMs: 400 }] });
    const found = [100, 300, 400, 599, 600, 800, 811].map((atMs) => copiesAt(catalog, atMs).join());
    assert.deepEqual(found, ["1.rows", "1.rows", "3.rows", "3.rows", "5.rows", "5.rows", ""]);
    const refused = {
      49: /retention/,
      99: /first copy/,
      301: /gap/,
      399: /gap/,
      801: /dropped/,
      1001: /after the end/,
    };
    for (const [atMs, why] of Object.entries(refused)) assert.throws(() => copiesAt(catalog, Number(atMs)), why);
  });

  it("begins at a time that can be restored, even if a gap or a drop prevented the first copy", () => {
    const uncopied = span({ end: { coveredMs: 300, atMs: 300 } });
    const catalogs = [
      { ...catalogOf(1000), spans: catalogOf(1000).spans.with(0, uncopied) },
      { ...catalogOf(1000), spans: [uncopied, span({ table: "u", bases: [base(1, 100)] })] },
      { ...catalogOf(1000), oldestMs: 350 },
    ];
    assert.deepEqual(
      catalogs.map((catalog) =>
        [coverageOf(catalog).oldestMs, ...copiesAt(catalog, coverageOf(catalog).oldestMs)].join(),
      ),
      ["400,3.rows", "301,1.rows", "400,3.rows"],
    );
  });

  it("prunes only what the retention period does not need", () => {
    const kept = [700, 699, 401, 400, 189].map((retentionMs) => {
      const catalog = catalogOf(retentionMs);
      prune(catalog);
      return [...fileNames(catalog)].map((name) => Number.parseInt(name, 10)).sort();
    });
    assert.deepEqual(kept, [[1, 2, 3, 4, 5, 6], [3, 4, 5, 6], [3, 4, 5, 6], [5, 6], []]);
  });

  it("keeps the last copy before a gap until the next one is complete, however old it is", () => {
    const catalog = catalogOf(100);
    const resumed = span({ origin: "gap", beganMs: 300 });
    catalog.spans[1] = resumed;
    prune(catalog);
    assert.deepEqual([copiesAt(catalog, 300), coverageOf(catalog).coveredUntilMs], [["1.rows"], 300]);
    resumed.bases.push(base(3, 990));
    prune(catalog);
    assert.deepEqual([...fileNames(catalog)], ["3.rows"]);
  });

  it("keeps the last state of a table that stays unavailable", () => {
    const catalog = { ...catalogOf(100), spans: [span({ bases: [base(1, 100)], lateFromMs: 300 })] };
    prune(catalog);
    assert.deepEqual([copiesAt(catalog, 300), coverageOf(catalog).coveredUntilMs], [["1.rows"], 300]);
    assert.equal(isRestorable(coverageOf(catalog)), true);
  });

  it("copies a table again after half the retention period, unless it has not changed", () => {
    const changed = span({ bases: [base(1, 400)], changes: [file(2)] });
    assert.deepEqual(
      [1000, 1300].map(catalogOf).map((catalog) => needsBase(changed, catalog)),
      [true, false],
    );
    assert.equal(needsBase(span({ bases: [base(1, 400)] }), catalogOf(1000)), false);
  });

  it("ends where a table still lacks its copy", () => {
    const catalog = { ...catalogOf(1000), spans: [span({ origin: "gap", beganMs: 700 })] };
    assert.deepEqual(coverageOf(catalog), { oldestMs: 50, coveredUntilMs: 700, gaps: [{ fromMs: 700, toMs: 1000 }] });
  });

  it("offers no time to restore until every table has its first copy", () => {
    const catalog = { ...catalogOf(1000), spans: [span({ bases: [base(1, 100)] }), span({ table: "u" })] };
    const coverage = coverageOf(catalog);
    assert.equal(isRestorable(coverage), false);
    assert.throws(() => copiesAt(catalog, 49), /copied every table/);
    const [check] = backupChecks([{ name: "b", ...coverage, lagMs: 1000, reportAgeMs: 0 }]);
    assert.deepEqual([check?.state, check?.evidence], ["warning", ["not every table has a copy"]]);
    assert.match(check?.found ?? "", /^b cannot be restored yet/);
  });

  it("is reported by doctor, also after the process has died", () => {
    const fresh = { name: "b", oldestMs: 0, coveredUntilMs: 9, gaps: [], lagMs: 9000, reportAgeMs: 8000 };
    const states = (change: object) => backupChecks([{ ...fresh, ...change }]).map(({ state }) => state);
    assert.deepEqual(states({}), ["well"]);
    assert.deepEqual(states({ lagMs: 41_000, reportAgeMs: 40_000 }), ["warning"]);
    assert.deepEqual(states({ lagMs: 601_000, reportAgeMs: 600_000 }), ["wrong"]);
    assert.deepEqual(states({ problem: "the disk is full" }), ["warning"]);
    assert.deepEqual(states({ gaps: [{ fromMs: 1, toMs: 2 }] }), ["well", "warning"]);
  });
});

describe("--at", () => {
  const read = pastTime("--at");

  it("accepts times with a zone, milliseconds and durations", () => {
    const timeMs = Date.UTC(2026, 2, 1, 9, 30);
    for (const text of ["2026-03-01T09:30:00.000Z", "2026-03-01 10:30+01", "2026-03-01T04:30:00-0500", `${timeMs}`])
      assert.equal(read(text), timeMs, text);
    assert.equal(read("2026-03-01 09:30"), new Date(2026, 2, 1, 9, 30).getTime());
    assert.ok(read("10m ago") <= Date.now() - 600_000);
  });

  it("accepts a named zone, the basic format and seconds", () => {
    const timeMs = Date.UTC(2027, 0, 2, 1, 59, 27);
    for (const text of ["2027-01-02 01:59:27 UTC", "20270102T015927Z", "20270102T025927+0100", `${timeMs / 1000}`])
      assert.equal(read(text), timeMs, text);
    for (const text of [`${timeMs / 1000}.123987654`, "20270102T015927.123Z", "2027-01-02T01:59:27,123987654+00:00"])
      assert.equal(read(text), timeMs + 123, text);
  });

  it("rejects what is ambiguous or does not exist", () => {
    for (const text of [
      "yesterday",
      "10m",
      "2026",
      "20260301",
      "20260230T000000Z",
      "20260301T09301Z",
      "2026-03-01",
      "2026-02-30T00:00Z",
      "2026-03-01T25:00Z",
    ])
      assert.throws(() => read(text), /--at must be a time/, text);
  });
});
