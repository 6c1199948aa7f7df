import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import type { TableDef } from "../../../../src/data/table/table.js";
import {
  addDeclared,
  createReliability,
  declaredPart,
  initialTrust,
  replayDeclared,
  scoreDeclared,
} from "../../../../src/prediction/forecast/declared-demand.js";
import {
  coveredShare,
  overlapOf,
  type Profile,
  rateOf,
  windowsOf,
} from "../../../../src/prediction/forecast/profile.js";
import { decodeProfile } from "../../../../src/prediction/forecast/profile-form.js";
import { quantileCount } from "../../../../src/prediction/forecast/quantiles.js";
import { testHash } from "../../../hash.js";

const orders: TableDef = { id: 1, name: "orders", partitioning: "hash", key: { partition: "string" }, replicas: 3 };
const nowMs = Date.parse("2026-03-01T12:00:00Z");
const good = {
  name: "nightly",
  group: "office",
  tables: ["orders"],
  schedule: "0 2 * * *",
  timeZone: "Europe/Oslo",
  duration: "30m",
  rates: { scan: 20, get: 200 },
  expires: "2027-01-01",
};

function decode(more: object = {}) {
  return decodeProfile({ ...good, ...more }, (name) => (name === "orders" ? orders : undefined), testHash, nowMs);
}

function profile(more: object = {}): Profile {
  const decoded = decode(more);
  ok(decoded.ok, decoded.ok ? "" : decoded.fault.message);
  return decoded.value;
}

describe("load profiles", () => {
  it("define time windows in their time zone, including daylight saving time", () => {
    const starts = (from: string, to: string) =>
      windowsOf(profile(), Date.parse(from), Date.parse(to)).map(({ fromMs }) => new Date(fromMs).toISOString());
    deepStrictEqual(starts("2026-03-02T00:00:00Z", "2026-03-04T00:00:00Z"), [
      "2026-03-02T01:00:00.000Z",
      "2026-03-03T01:00:00.000Z",
    ]);
    // A window that is already open counts; so does the change to summer time.
    deepStrictEqual(starts("2026-03-02T01:20:00Z", "2026-03-02T01:21:00Z"), ["2026-03-02T01:00:00.000Z"]);
    deepStrictEqual(starts("2026-04-02T00:00:00Z", "2026-04-02T12:00:00Z"), ["2026-04-02T00:00:00.000Z"]);
    deepStrictEqual(starts("2026-12-31T23:00:00Z", "2027-01-03T00:00:00Z"), []);
    strictEqual(rateOf(profile()), 220);
    strictEqual(profile({ tables: [{ table: "orders", keys: ["a", "b"] }] }).targets[0]?.positions.length, 2);
    strictEqual(profile({ group: "*", rates: undefined, factor: 3 }).factor, 3);
  });

  it("accept a partition key alone for tables with a sort key", () => {
    const tables = { tables: [{ table: "orders", keys: ["acme", ["acme"], ["acme", "s1"]] }] };
    const sorted: TableDef = { ...orders, key: { partition: "string", sort: "string" } };
    const decoded = decodeProfile({ ...good, ...tables }, () => sorted, testHash, nowMs);
    ok(decoded.ok, decoded.ok ? "" : decoded.fault.message);
    const [alone, boxed, whole] = (decoded.value.targets[0]?.positions ?? []).map((key) => Buffer.from(key));
    ok(alone !== undefined && boxed !== undefined && whole !== undefined);
    deepStrictEqual(alone, boxed);
    deepStrictEqual(whole.subarray(0, alone.length), alone);
  });

  it("compute the fraction of a slot that they cover", () => {
    const windows = [{ fromMs: 1000, toMs: 2000 }];
    strictEqual(coveredShare(windows, 0, 1000), 0);
    strictEqual(coveredShare(windows, 500, 1500), 0.5);
    strictEqual(coveredShare(windows, 1200, 1400), 1);
  });

  const wrong: readonly (readonly [object, string, RegExp])[] = [
    [{ schedule: "61 2 * * *" }, "BAD_PROFILE", /five cron fields.*61/],
    [{ schedule: "at night" }, "BAD_PROFILE", /five cron fields/],
    [{ schedule: "0 0 31 2 *" }, "BAD_PROFILE", /has no run before/],
    [{ timeZone: "Mars/Base" }, "BAD_PROFILE", /such as Europe\/Oslo or UTC, not "Mars\/Base"/],
    [{ tables: ["nowhere"] }, "UNKNOWN_TABLE", /names "nowhere"/],
    [{ tables: [] }, "BAD_PROFILE", /at least one table/],
    [{ tables: [{ table: "orders", keys: [7] }] }, "BAD_KEY", /a key of table orders/],
    [{ rates: { get: -5 } }, "BAD_PROFILE", /rates must not be negative/],
    [{ rates: { fetch: 5 } }, "BAD_PROFILE", /no operation "fetch".*get, put/],
    [{ rates: {} }, "BAD_PROFILE", /queries per second by operation/],
    [{ rates: { get: "many" } }, "BAD_PROFILE", /queries per second by operation/],
    [{ duration: "26h" }, "BAD_PROFILE", /begins again.* previous run/],
    [{ duration: "soon" }, "BAD_PROFILE", /such as "30m" or "2h"/],
    [{ expires: "2020-01-01" }, "BAD_PROFILE", /which is in the past/],
    ...["never", "01/06/2027", "2027/12/31", "2027-02-30", "2027-06-01T12:00:00", "Jun 1 2027"].map(
      (expires) => [{ expires }, "BAD_PROFILE", /such as "2027-01-01"/] as const,
    ),
    [{ name: "a b" }, "BAD_PROFILE", /name must be a letter/],
    [{ group: "*" }, "BAD_PROFILE", /calendar event/],
    [{ factor: 2 }, "BAD_PROFILE", /either "rates" or a "factor"/],
    [{ shedule: "x" }, "BAD_PROFILE", /shedule;.* name, group/],
  ];
  for (const [more, code, words] of wrong) {
    it(`explain the error in ${JSON.stringify(more)}`, () => {
      const decoded = decode(more);
      ok(!decoded.ok, "it was let in");
      strictEqual(decoded.fault.code, code);
      match(decoded.fault.message, words);
    });
  }

  it("may multiply the load of one tenant", () => {
    strictEqual(profile({ group: "tenant:acme", rates: undefined, factor: 35 }).factor, 35);
  });

  it("must be objects", () => {
    for (const body of [null, 7, "x", [], undefined])
      strictEqual(decodeProfile(body, () => orders, testHash, nowMs).ok, false);
  });

  it("overlap with another of the same group and table, and with no other", () => {
    const other = (more: object) => profile({ name: "other", schedule: "15 2 * * *", ...more });
    ok(overlapOf(profile(), other({}), nowMs) !== undefined);
    strictEqual(overlapOf(profile(), other({ schedule: "30 4 * * *" }), nowMs), undefined);
    strictEqual(overlapOf(profile(), other({ group: "shop" }), nowMs), undefined);
  });
});

describe("declared demand", () => {
  const row = fc
    .array(fc.double({ min: 0, max: 100, noNaN: true }), { minLength: quantileCount, maxLength: quantileCount })
    .map((steps) => {
      let sum = 0;
      return Float64Array.from(steps, (step) => {
        sum += step;
        return sum;
      });
    });

  it("shifts quantiles without making them cross or go negative", async () => {
    await fc.assert(
      fc.property(
        row,
        fc.double({ min: -500, max: 500, noNaN: true }),
        fc.double({ min: 0, max: 1, noNaN: true }),
        (before, promised, trust) => {
          const after = before.slice();
          addDeclared(after, 0, promised, trust);
          for (let q = 0; q < quantileCount; q++) {
            ok((after[q] ?? 0) >= (q === 0 ? 0 : (after[q - 1] ?? 0)), `${after}`);
            if (promised > 0) ok((after[q] ?? 0) >= (before[q] ?? 0));
          }
        },
      ),
    );
  });

  it("raises upper quantiles at once, and lower ones when trusted", () => {
    const shifted = (trust: number) => {
      const rows = new Float64Array(quantileCount).fill(10);
      addDeclared(rows, 0, 100, trust);
      return rows;
    };
    const fresh = shifted(initialTrust);
    strictEqual(fresh[0], 10);
    ok((fresh[3] ?? 0) > 90 && (fresh[7] ?? 0) > 110, `${fresh}`);
    const doubted = shifted(0.2);
    strictEqual(doubted[3], 10);
    ok((doubted[6] ?? 0) > 90, `${doubted}`);
    deepStrictEqual(
      [...shifted(0)],
      Array.from({ length: quantileCount }, () => 10),
    );
  });

  it("loses confidence when it fails to occur and regains it when it does, within bounds", async () => {
    const amount = fc.double({ min: -1e6, max: 1e6, noNaN: true });
    await fc.assert(
      fc.property(fc.double({ min: 0, max: 1, noNaN: true }), amount, amount, (trust, promised, extra) => {
        const next = scoreDeclared(trust, promised, extra);
        ok(next >= 0 && next <= 1);
      }),
    );
    let trust = initialTrust;
    for (let broken = 0; broken < 6; broken++) {
      const next = scoreDeclared(trust, 100, 0);
      ok(next < trust);
      trust = next;
    }
    ok(trust < 0.05, String(trust));
    const kept = scoreDeclared(trust, 100, 95);
    ok(kept > trust && kept - trust < 0.3, `${trust} then ${kept}`);
    // Three times the declared load also counts as inaccurate.
    ok(scoreDeclared(initialTrust, 100, 300) < initialTrust);
  });

  it("is subtracted from training data only as far as it occurred", () => {
    strictEqual(declaredPart(130, 30, 100), 100);
    strictEqual(declaredPart(80, 30, 100), 50);
    strictEqual(declaredPart(20, 30, 100), 0);
    strictEqual(declaredPart(500, 30, 100), 100);
    strictEqual(declaredPart(10, 30, -15), -15);
  });

  it("is scored and subtracted when history is replayed", () => {
    const promised = (slot: number) => (slot % 20 >= 15 ? [{ name: "p", rate: 100 }] : []);
    const values = Array.from({ length: 200 }, (_, slot) => (slot % 20 >= 15 ? 130 : 30));
    const honest = replayDeclared(0, values, promised);
    ok(honest.values.every((value) => Math.abs(value - 30) < 1e-3));
    ok((honest.trust.get("p") ?? 0) > 0.95);
    const flat = replayDeclared(
      0,
      values.map(() => 30),
      promised,
    );
    ok(flat.values.every((value) => value === 30));
    ok((flat.trust.get("p") ?? 1) < 0.01);
    deepStrictEqual(createReliability().see([], 5, 5), 0);
  });
});
