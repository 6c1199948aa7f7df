// Reading calendars of special days: lists of dates, iCalendar exports and malformed files.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readCalendarFile, readCalendarText } from "../../../../cluster/platform/calendar-file.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { dateTimeText, dayMs } from "../../../../src/base/text/time-zone.js";
import { calendarOf, daysOf } from "../../../../src/prediction/calendar/days.js";
import { must } from "../../../results.js";

const range = { fromMs: Date.UTC(2026, 0, 1), toMs: Date.UTC(2029, 0, 1) };

/** The days as text, or the error. */
async function read(text: string, timeZone?: string): Promise<string> {
  const calendar = await readCalendarText(text, timeZone, range);
  if (!calendar.ok) return calendar.why;
  return daysOf(calendar.value)
    .days.map(({ from, to, kind }) => [from, to, kind].filter(Boolean).join(" "))
    .join(", ");
}

async function noticesOf(text: string): Promise<string> {
  const notices: string[] = [];
  assert.ok((await readCalendarText(text, undefined, range, (notice) => notices.push(notice))).ok);
  return notices.join("\n");
}

const ics = (...lines: string[]): string =>
  ["BEGIN:VCALENDAR", "VERSION:2.0", ...lines, "END:VCALENDAR", ""].join("\r\n");
const event = (...lines: string[]): string => ["BEGIN:VEVENT", "UID:1", ...lines, "END:VEVENT"].join("\r\n");
const repeating = (rule: string): string => ics(event("DTSTART;VALUE=DATE:20260105", "SUMMARY:x", `RRULE:${rule}`));
const outlookZone = (rule: string): string[] => [
  ...["BEGIN:VTIMEZONE", "TZID:W. Europe Standard Time", "BEGIN:STANDARD", "DTSTART:16011028T030000"],
  ...["RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=10", "TZOFFSETFROM:+0200", "TZOFFSETTO:+0100", "END:STANDARD"],
  ...["BEGIN:DAYLIGHT", "DTSTART:16010325T020000", `RRULE:${rule}`, "TZOFFSETFROM:+0100", "TZOFFSETTO:+0200"],
  ...["END:DAYLIGHT", "END:VTIMEZONE"],
];
const outlookEvent = event(
  'DTSTART;TZID="W. Europe Standard Time":20260327T080000',
  'DTEND;TZID="W. Europe Standard Time":20260327T100000',
  ...["RRULE:FREQ=WEEKLY;COUNT=2;BYDAY=FR", "CATEGORIES:Sale,Shop", "SUMMARY;LANGUAGE=en-us:Spring sale"],
);

describe("a list of dates", () => {
  for (const [form, text] of Object.entries({
    "with commas": "2026-12-24,eve\n2026-12-25,2026-12-26,holiday\n",
    "with spaces and comments": "# days off\r\n2026-12-24 eve\r\n\r\n2026-12-25 holiday\r\n2026-12-26 holiday",
    "under a title and a header": "\uFEFFHolidays\nName;Date;End\neve;24.12.2026;\nholiday;25.12.2026;26.12.2026\n",
    "under an unknown header": "Datum\tAnlass\n2026-12-24 00:00:00\teve\n20261225\tholiday\n26 Dec 2026\tholiday\n",
    "with dates as midnights": "2026-12-24 00:00:00,,eve\n2026-12-25 00:00:00,2026-12-26 00:00:00,holiday\n",
    "with a range in words": "2026-12-24 eve\n2026-12-25 to 2026-12-26 holiday\n",
    "with a range with a dash": "24.12.2026;eve\n25.12.2026 - 26.12.2026;holiday\n",
    "with an unknown name for the kind": "Date,Last date,Description\n2026-12-24,,eve\n2026-12-25,2026-12-26,holiday\n",
    "with Prophet's windows":
      ",holiday,ds,lower_window,upper_window\n0,eve,2026-12-24,NA,0\n1,holiday,2026-12-26,-1.0,0\n",
    "with days after": "holiday,ds,upper_window\neve,2026-12-24,0\nholiday,2026-12-25,1\n",
    "with a length": "Date,Days,Name\n2026-12-24,1,eve\n2026-12-25,2,holiday\n",
    "with a flag":
      "date,is_holiday,note\n2026-12-23,False,\n2026-12-24,True,eve\n2026-12-25,True,holiday\n2026-12-26,True,holiday",
    "with a status":
      "from,to,kind,status\n2026-12-23,,x,Cancelled\n2026-12-24,,eve,\n2026-12-25,2026-12-26,holiday,Confirmed",
    "with whole days that have times":
      "Name,Start,End,All day\neve,2026-12-24 08:00,,yes\nholiday,2026-12-25T08:00,2026-12-27T00:00,yes",
    "from Outlook":
      '"Subject","Start Date","Start Time","End Date","End Time"\n"eve","12/24/2026","12:00:00 AM","12/25/2026","12:00:00 AM"\n"holiday","12/25/2026","12:00:00 AM","12/27/2026","12:00:00 AM"\n',
  }))
    it(`is read ${form}`, async () => {
      assert.equal(await read(text, "Europe/Oslo"), "2026-12-24 eve, 2026-12-25 holiday, 2026-12-26 holiday");
    });

  it("reports what it leaves out or guesses", async () => {
    assert.equal(await noticesOf(",holiday,ds,lower_window\n0,sale,2026-11-27,-1"), "");
    assert.match(await noticesOf("date,name,country\n2026-12-25,Yule,NO"), /ignored the column "country"/);
    assert.match(await noticesOf("date,country\n2026-12-25,Norway"), /"country" was read as the kind/);
    assert.match(await noticesOf("date,holiday\n2026-12-23,0\n2026-12-25,1"), /skipped 1 of 2 rows/);
    assert.match(await noticesOf("Actual,Observed\n2027-12-25,2027-12-27"), /header "Actual,Observed" is not known/);
  });

  it("has local days, even of 23 hours or without a midnight", async () => {
    for (const [date, zone, fromMs] of [
      ["2026-03-29", "Europe/Oslo", Date.UTC(2026, 2, 28, 23)],
      ["2026-09-06", "America/Santiago", Date.UTC(2026, 8, 6, 4)],
    ] as const) {
      const calendar = await readCalendarText(date, zone, range);
      assert.deepEqual(calendar.ok && calendar.value.periods, [
        { kind: "special", fromMs, toMs: fromMs + 23 * 3_600_000 },
      ]);
    }
  });

  it("prefers the shorter of two overlapping entries", async () => {
    assert.equal(
      await read("2026-11-27,a\n2026-11-27T20:00,2026-11-28T00:00Z,b", "Europe/Oslo"),
      "2026-11-27T00:00:00+01:00 2026-11-27T20:00:00+01:00 a, 2026-11-27T20:00:00+01:00 2026-11-28T00:00:00+01:00 b, 2026-11-28T00:00:00+01:00 2026-11-28T01:00:00+01:00 b",
    );
  });

  it("gives sorted, disjoint periods that survive being shown and set again", () => {
    for (let seed = 1; seed <= 40; seed++) {
      const random = seededRandom(seed);
      const timeZone = ["Europe/Oslo", "America/St_Johns", "Australia/Lord_Howe", "America/Santiago"][seed % 4] ?? "";
      const days = Array.from({ length: 60 }, () => {
        const fromMs = range.fromMs + random.below(365 * 24) * 3_600_000;
        const [from = "", to = ""] = [fromMs, fromMs + (2 + random.below(90)) * 3_600_000].map(dateTimeText);
        return { from: from.slice(0, random.next() < 0.5 ? 10 : 19), to, kind: `k${random.below(3)}` };
      });
      const calendar = calendarOf({ timeZone, days });
      assert.ok(calendar.ok, `seed ${seed}`);
      const { periods } = calendar.value;
      const isSound = periods.every(
        ({ fromMs, toMs }, at) =>
          fromMs >= (periods[at - 1]?.toMs ?? 0) && toMs > fromMs && toMs - fromMs < 1.1 * dayMs,
      );
      assert.ok(periods.length > 60 && isSound, `seed ${seed}`);
      assert.deepEqual(calendarOf(daysOf(calendar.value)), calendar, `seed ${seed}`);
    }
  });
});

describe("an iCalendar file", () => {
  const google = ics(
    "X-WR-TIMEZONE:America/New_York",
    event("DTSTART;VALUE=DATE:20261224", "DTEND;VALUE=DATE:20261226", "SUMMARY:Jul\\, No", " ël"),
    event("DTSTART:20261127T130000Z", "DURATION:PT2H", "SUMMARY:Sale"),
    event("DTSTART;VALUE=DATE:20260704", "STATUS:CANCELLED"),
  );

  it("is read in its own time zone, with folded lines and events of several days", async () => {
    assert.equal(
      await read(google),
      "2026-11-27T08:00:00-05:00 2026-11-27T10:00:00-05:00 Sale, 2026-12-24 Jul, Noël, 2026-12-25 Jul, Noël",
    );
  });

  it("is read in UTF-16, with a byte order mark, and with other line ends", async () => {
    const folder = await mkdtemp(join(tmpdir(), "foreshard-calendar-"));
    const readAs = async (bytes: Buffer) => {
      await writeFile(join(folder, "days.ics"), bytes);
      return must(await readCalendarFile(join(folder, "days.ics"), undefined, range));
    };
    try {
      const plain = await readAs(Buffer.from(google));
      assert.deepEqual(await readAs(Buffer.from(`\uFEFF${google}`, "utf16le")), plain);
      assert.deepEqual(await readAs(Buffer.from(`\uFEFF${google.replaceAll("\r\n", "\n")}`)), plain);
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  it("may define its time zone, as Outlook does", async () => {
    assert.equal(
      await read(ics(...outlookZone("FREQ=YEARLY;BYDAY=-1SU;BYMONTH=3"), outlookEvent), "UTC"),
      "2026-03-27T07:00:00+00:00 2026-03-27T09:00:00+00:00 Sale, 2026-04-03T06:00:00+00:00 2026-04-03T08:00:00+00:00 Sale",
    );
  });

  it("has its all-day events in the zone that Outlook names for them", async () => {
    const day = (zone: string): string =>
      ics(event(`DTSTART;TZID=${zone}:20261225T000000`, "X-MICROSOFT-CDO-ALLDAYEVENT:TRUE"));
    const calendar = await readCalendarText(day("America/Los_Angeles"), undefined, range);
    assert.equal(calendar.ok && calendar.value.periods[0]?.fromMs, Date.UTC(2026, 11, 25, 8));
    assert.match(await read(day("Pacific Standard Time")), /unknown time zone "Pacific Standard Time".* --time-zone/);
  });

  it("may give a day as its midnight", async () => {
    assert.equal(await read(ics(event("DTSTART:20261225T000000", "SUMMARY:x"))), "2026-12-25 x");
  });

  it("may have empty values and unfolded text", async () => {
    const lines = ["DTSTART:20270101", "DTEND:20270101", "RRULE:", "EXDATE;VALUE=DATE:", "DESCRIPTION:a", "b; c"];
    assert.equal(await read(ics(event(...lines, "SUMMARY:x"))), "2027-01-01 x");
  });

  it("warns about a yearly rule with a day of the month but no month", async () => {
    assert.match(await noticesOf(repeating("FREQ=YEARLY;BYMONTHDAY=5")), /^event 1 .*every month.*add BYMONTH/);
    for (const rule of ["YEARLY", "YEARLY;BYMONTH=1;BYMONTHDAY=5", "MONTHLY;BYMONTHDAY=5"])
      assert.equal(await noticesOf(repeating(`FREQ=${rule}`)), "");
  });

  it("has its observances skipped, unless they have a category", async () => {
    const feed = ics(
      event("DTSTART:20260214", "SUMMARY:Valentine", "DESCRIPTION:Observance\\nTo hide observances"),
      event("DTSTART:20261127", "DESCRIPTION:Observance", "CATEGORIES:sale"),
      event("DTSTART:20261225", "SUMMARY:Yule", "DESCRIPTION:Public holiday"),
    );
    assert.equal(await read(feed), "2026-11-27 sale, 2026-12-25 Yule");
    assert.match(await noticesOf(feed), /skipped 1 of 3 events.*"Valentine"/);
  });

  for (const [rule, dates] of Object.entries({
    "YEARLY;BYMONTH=6,12;BYMONTHDAY=-1;COUNT=4": "2026-06-30 2026-12-31 2027-06-30",
    "YEARLY;BYDAY=20MO": "2026-05-18 2027-05-17 2028-05-15",
    "YEARLY;BYYEARDAY=-307": "2026-02-28 2027-02-28 2028-02-29",
    "MONTHLY;BYMONTHDAY=28,29,30;BYSETPOS=-1;COUNT=3": "2026-01-30 2026-02-28",
    "WEEKLY;INTERVAL=2;BYDAY=SU,MO;WKST=SU;COUNT=3": "2026-01-18 2026-01-19",
    "weekly;interval=2;byday=SU, MO;count=3;": "2026-01-11 2026-01-19",
  }))
    it(`repeats an event ${rule}`, async () => {
      assert.equal((await read(repeating(`FREQ=${rule}`))).replace(/ x,?/g, ""), `2026-01-05 ${dates}`);
    });

  it("has its rules expanded within the range, with exceptions", async () => {
    const yearly = event(
      "DTSTART;VALUE=DATE:19701126",
      "RRULE:FREQ=YEARLY;BYMONTH=11;BYDAY=4TH",
      "EXDATE;VALUE=DATE:20271125",
      "SUMMARY:t",
    );
    assert.equal(await read(ics(yearly)), "2026-11-26 t, 2028-11-23 t");
    const moved = event("RECURRENCE-ID;VALUE=DATE:20261126", "DTSTART:20261127", "SUMMARY:t");
    assert.equal(await read(ics(yearly, moved)), "2026-11-27 t, 2028-11-23 t");
    assert.equal(
      await read(repeating("FREQ=DAILY;INTERVAL=2;UNTIL=20260109")),
      "2026-01-05 x, 2026-01-07 x, 2026-01-09 x",
    );
    assert.equal(
      await read(ics(event("DTSTART;VALUE=DATE:20240229", "RRULE:FREQ=YEARLY", "RDATE;VALUE=DATE:20260301"))),
      "2026-03-01 special, 2028-02-29 special",
    );
  });
});

describe("a malformed calendar", () => {
  const never = "FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30;COUNT=2";
  for (const [what, text, message, zone] of [
    ["an empty file", "", /no dates were found; give/],
    ["a date that does not exist", "2026-01-01\n2026-02-30", /line 2: "2026-02-30".* date/],
    ["a line without a date", "2026-01-01\ntomorrow", /line 2: "tomorrow".* date/],
    ["times in cells of their own", "2026-11-27,08:00,12:00,sale", /line 1 is ambiguous; write/],
    ["two possible kinds", "Datum;Tag;Anlass\n25.12.2026;Freitag;Weihnachten", /line 2 is ambiguous/],
    ["a date within the kind", "2026-12-24 bis 2026-12-26", /line 1 is ambiguous/],
    ["an unknown column of dates", "Date,Ende\n2026-12-24,2026-12-26", /"Ende" holds dates; name it End/],
    ["two unknown text columns", "Date,Weekday,Note\n2026-12-25,Fri,Yule", /"Weekday" or "Note"; name one/],
    ["ambiguous dates", "3/4/2026", /month first/],
    ["an end before the start", "2026-01-05,2026-01-01", /not after the start/],
    ["a range of centuries", "2026-01-01,9999-01-01", /more than 2000 special days; remove/],
    ["an unknown time zone", "2026-01-01", /time zone "Oslo"/, "Oslo"],
    ["an unknown TZID", ics(outlookEvent), /event 1 \("Spring sale"\): .*time zone "W. Europe Standard Time"/],
    ["a truncated file", ics(event("DTSTART:20260101")).slice(0, -20), /END:VCALENDAR/],
    ["a line that is no property", ics("nonsense"), /not a valid iCalendar file: .*nonsense/],
    ["an event without a start", ics(event("SUMMARY:x")), /no DTSTART; add/],
    ["an event on 30 February", ics(event("DTSTART;VALUE=DATE:20260230")), /not a valid date/],
    ["an endless daily rule", repeating("FREQ=DAILY"), /UNTIL or COUNT/],
    ["a rule for every second", repeating("FREQ=SECONDLY;COUNT=999999999"), /must have FREQ=DAILY/],
    ["a time without an end", ics(event("DTSTART:20260105T090000")), /no length; add a DTEND/],
    ["a lunar rule", repeating("RSCALE=CHINESE;FREQ=YEARLY"), /"RSCALE", which is not supported/],
    ["a rule for exceptions", ics(event("DTSTART:20260105", "EXRULE:FREQ=YEARLY")), /EXRULE and RANGE are not/],
    ["a changed range", ics(event("DTSTART:20260105", "RECURRENCE-ID;RANGE=THISANDFUTURE:20260105")), /and RANGE are/],
    ["an endless weekly rule", repeating("FREQ=WEEKLY"), /UNTIL or COUNT/],
    ["a window that is no number", "ds,upper_window\n2026-01-05,1.5", /line 2: "1.5".* days/],
    ["only ordinary days", "date,is_holiday\n2026-01-05,0", /every row is marked/],
    ["a week number", repeating("FREQ=YEARLY;BYWEEKNO=20;BYDAY=MO"), /not supported; list the dates/],
    ["a huge interval", repeating("FREQ=DAILY;INTERVAL=999999999;COUNT=2"), /INTERVAL above 1000/],
    ["a rule that never matches", repeating(never), /too long to expand/],
    ["such a rule in a time zone", ics(...outlookZone(never), outlookEvent), /takes too long to expand/],
    [
      "a huge rule",
      ics(event("DTSTART:20260101", "DTEND:20260201", "RRULE:FREQ=DAILY;COUNT=999999999")),
      /more than 2000/,
    ],
  ] as const)
    it(`is rejected for ${what}`, async () => {
      assert.match(await read(text, zone), message);
    });
});
