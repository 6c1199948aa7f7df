import assert from "node:assert/strict";
import * as fc from "fast-check";
import { profileSchema } from "../../../../src/control/ledger/event.js";
import { profileWire } from "../../../../src/control/ledger/record.js";
import type { TableDef } from "../../../../src/data/table/table.js";
import { decodeEvent, type EventForm } from "../../../../src/prediction/forecast/event-form.js";
import { overlapOf, type Profile, tenantOfProfile, windowsOf } from "../../../../src/prediction/forecast/profile.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";

const nowMs = Date.parse("2027-01-04T12:00:00Z");
const plain: TableDef = { id: 1, name: "plain", partitioning: "hash", key: { partition: "string" }, replicas: 1 };
const tables: readonly TableDef[] = [plain, { ...plain, id: 2, name: "orders", tenantKey: "partition" }];
const launch = { tenant: "acme", at: "2027-03-01 09:00", for: "2h", rate: 600 };

const decode = (changes: Partial<EventForm>) => decodeEvent({ ...launch, ...changes }, tables, testHash, nowMs);
const event = (changes: Partial<EventForm> = {}): Profile => must(decode(changes));

describe("an announced event", () => {
  it("has one window", () => {
    const fromMs = Date.parse("2027-03-01T09:00:00Z");
    const toMs = fromMs + 7_200_000;
    assert.deepEqual(windowsOf(event(), nowMs, 2 * nowMs), [{ fromMs, toMs }]);
    assert.deepEqual([...windowsOf(event(), nowMs, fromMs), ...windowsOf(event(), toMs, 2 * nowMs)], []);
  });

  it("starts at a local time, a time with an offset, or after a delay", () => {
    const starts: readonly (readonly [Partial<EventForm>, string])[] = [
      [{ timeZone: "Europe/Oslo" }, "2027-03-01T08:00Z"],
      [{ at: "2027-07-01 09:00", timeZone: "Europe/Oslo" }, "2027-07-01T07:00Z"],
      [{ at: "2027-03-01", timeZone: "Asia/Tokyo" }, "2027-02-28T15:00Z"],
      [{ at: "2027-03-01T09:00-05:00", timeZone: "Asia/Tokyo" }, "2027-03-01T14:00Z"],
      [{ at: new Date("2027-02-01T01:02:03Z") }, "2027-02-01T01:02:03Z"],
      [{ at: "+1h30m" }, "2027-01-04T13:30Z"],
      [{ at: "now" }, "2027-01-04T12:00Z"],
    ];
    for (const [changes, start] of starts) assert.equal(event(changes).atMs, Date.parse(start), start);
  });

  it("can be stored for a tenant of any name", async () => {
    await fc.assert(
      fc.property(fc.string({ unit: "grapheme", minLength: 1, maxLength: 80, size: "max" }), (tenant) => {
        assert.equal(tenantOfProfile(profileSchema.parse(profileWire(event({ tenant })))), tenant);
      }),
    );
  });

  it("applies a factor without a tenant or group to all tables and groups", () => {
    const { group, targets } = event({ tenant: undefined, rate: undefined, factor: 2 });
    assert.deepEqual([group, targets.map(({ table }) => table)], ["*", ["orders", "plain"]]);
  });

  it("overlaps a recurring profile at any distance", () => {
    const daily = { ...event(), atMs: undefined, schedule: "30 10 * * *", expiresMs: 2 * nowMs };
    const late = event({ at: "2027-12-01 09:00" });
    assert.equal(overlapOf(daily, late, nowMs), Date.parse("2027-12-01T10:30Z"));
    assert.equal(overlapOf(late, { ...daily, schedule: "0 11 * * *" }, nowMs), undefined);
  });

  it("is rejected with the cause", () => {
    const mistakes: readonly (readonly [Partial<EventForm>, RegExp])[] = [
      [{ at: "2027-01-04 11:58" }, /in the past \(it is 2027-01-04T12:00/],
      [{ at: "2207-03-01 09:00" }, /more than two years ahead/],
      [{ at: `+${"9".repeat(400)}d` }, /more than two years ahead/],
      [{ at: "2027-02-30 09:00" }, /"at" must be a time/],
      [{ at: "+5" }, /"at" must be a time/],
      [{ at: "2027-03-28 02:30", timeZone: "Europe/Oslo" }, /clocks of Europe\/Oslo skip/],
      [{ timeZone: "Mars" }, /time zone must be/],
      [{ for: "120" }, /"for" must be a duration/],
      [{ for: "8d" }, /from 1s to 7d/],
      [{ factor: 2 }, /either a "rate"/],
      [{ rate: undefined }, /either a "rate"/],
      [{ rate: undefined, factor: 2, writes: 0.5 }, /"writes" only with a "rate"/],
      [{ group: "shop" }, /not both/],
      [{ tenant: undefined }, /whose load/],
      [{ tenant: undefined, group: "tenant:*" }, /one tenant/],
      [{ tenant: undefined, group: "shop" }, /which "table".* 2/],
    ];
    for (const [changes, cause] of mistakes) {
      const decoded = decode(changes);
      assert.match(decoded.ok ? "accepted" : decoded.fault.message, cause);
    }
  });
});
