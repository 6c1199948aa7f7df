import assert from "node:assert/strict";
import { timeZoneNamed } from "../../../../src/base/text/time-zone.js";
import type { TimeUnit, Value } from "../../../../src/data/query/query.js";
import { bucketOf } from "../../../../src/data/query/time-bucket.js";

function start(value: Value, unit: TimeUnit, zone = "UTC"): string | undefined {
  return bucketOf(value, unit, timeZoneNamed(zone) ?? assert.fail(zone))?.toISOString();
}

describe("time buckets", () => {
  it("infer the unit of a Unix timestamp, and otherwise assume milliseconds", () => {
    const dayOf = (value: number) => bucketOf(value, "day", timeZoneNamed("UTC") ?? assert.fail())?.getTime();
    const seconds = Date.UTC(2026, 2, 1, 12) / 1000;
    for (const perSecond of [1, 1e3, 1e6, 1e9]) assert.equal(dayOf(seconds * perSecond), Date.UTC(2026, 2, 1));
    for (const year of [1900, 1970, 1971, 9999]) assert.equal(dayOf(Date.UTC(year, 0, 2)), Date.UTC(year, 0, 2));
  });

  const examples: readonly (readonly [string, TimeUnit, string, string])[] = [
    ["1969-12-31T23:59:30Z", "minute", "UTC", "1969-12-31T23:59Z"],
    ["2026-03-01T12:00Z", "hour", "Asia/Kathmandu", "2026-03-01T11:15Z"],
    ["2026-10-25T00:30Z", "hour", "Europe/Oslo", "2026-10-25T00:00Z"],
    ["2026-10-25T01:30Z", "hour", "Europe/Oslo", "2026-10-25T01:00Z"],
    ["2026-10-25T22:30Z", "day", "Europe/Oslo", "2026-10-24T22:00Z"],
    // This day has no midnight.
    ["2026-09-06T12:00Z", "day", "America/Santiago", "2026-09-06T04:00Z"],
    ["2026-03-01T12:00Z", "week", "UTC", "2026-02-23T00:00Z"],
    ["2026-03-31T22:30Z", "month", "Europe/Oslo", "2026-03-31T22:00Z"],
    ["2026-01-01T04:00Z", "year", "America/New_York", "2025-01-01T05:00Z"],
  ];
  for (const [time, unit, zone, expected] of examples)
    it(`the ${unit} of ${time} in ${zone} starts at ${expected}`, () => {
      for (const value of [time, new Date(time), Date.parse(time)])
        assert.equal(start(value, unit, zone), new Date(expected).toISOString());
    });

  it("leave out values that are not times", () => {
    for (const value of [null, true, "soon", "2026-03-01T12:00", 1e300, [0], new Date(8.64e15)])
      assert.equal(start(value, "year", "Europe/Oslo"), undefined);
  });
});
