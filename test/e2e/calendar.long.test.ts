// The calendar of special days and the roll-ups of the load history on a real cluster, and the calendar of a trace.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../../cluster/nats-server/until.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions } from "../../cluster/supervisor/options.js";
import { streams } from "../../src/base/names/subjects.js";
import { decodeRollup } from "../../src/prediction/load/rollup.js";
import { must } from "../results.js";
import { GuardedCluster } from "./guarded-cluster.js";

const program = fileURLToPath(new URL("../../scripts/foreshard.js", import.meta.url));
const limitMs = 120_000;
const yearly = (date: string): string =>
  `BEGIN:VCALENDAR\r\nBEGIN:VEVENT\r\nDTSTART;VALUE=DATE:${date}\r\nRRULE:FREQ=YEARLY\r\nSUMMARY:Yule\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n`;

describe("special days and long history", function () {
  this.timeout(300_000);
  const siege = new GuardedCluster();
  let folder = "";
  const file = async (name: string, text: string): Promise<string> => {
    await writeFile(join(folder, name), text);
    return join(folder, name);
  };
  /** Resolves to the output, or the error message. */
  const run = (...args: string[]): Promise<string> =>
    new Promise((resolve) => {
      const env = { ...process.env, FORESHARD_URL: siege.cluster.natsUrl };
      execFile(process.execPath, [program, ...args], { env }, (error, out, err) => resolve(error ? err : out));
    });

  before(async () => {
    folder = await siege.folder();
    const calendar = await file("start.txt", "2026-12-24 eve\n");
    await siege.begin({ nodes: 1, control: 2, sampleInterval: "100ms", calendar, timeZone: "Europe/Oslo" });
  });
  after(() => siege.close());

  it("keeps the calendar of the start through a change of leader and a restart", async () => {
    const expected = { timeZone: "Europe/Oslo", days: [{ from: "2026-12-24", kind: "eve" }] };
    assert.deepEqual(await siege.client.cluster.calendar(), expected);
    for (const { id } of siege.cluster.control()) assert.ok(siege.cluster.kill(id));
    await siege.client.admin.createTable({ name: "later", fragments: 1, deadlineMs: 60_000 });
    await siege.restart({ calendar: undefined, timeZone: undefined });
    assert.deepEqual(await siege.client.cluster.calendar(), expected);
  });

  it("does not start with a malformed calendar", async () => {
    const options = { dataDir: join(folder, "unused"), calendar: await file("bad.txt", "2026-02-30") };
    const started = await startCluster(must(decodeOptions(options)));
    assert.match(started.ok ? "" : started.fault.message, /bad.txt: line 1: "2026-02-30"/);
  });

  it("sets, shows and clears the calendar by command, library and plain request", async () => {
    const { client } = siege;
    const shows = (pattern: RegExp) =>
      until(async () => pattern.test(await run("calendar", "show", "--json")), limitMs);
    assert.match(
      await run("calendar", "set", await file("a.ics", yearly("20001225")), "--time-zone", "Asia/Tokyo"),
      /1[12] special days from .*Asia\/Tokyo/,
    );
    assert.ok(await shows(/-12-25/));
    assert.match(await run("calendar", "show"), /time zone: Asia\/Tokyo\nFROM.*\n\d{4}-12-25 +Yule/);
    await client.admin.setCalendar({ text: yearly("20000517") });
    assert.ok(await shows(/-05-17/));
    await assert.rejects(
      client.admin.setCalendar({ days: ["2026-01-01"], timeZone: "Mars" }),
      /unknown time zone "Mars"/,
    );
    const days = Array.from({ length: 2000 }, (_, at) => ({
      from: new Date(at * 86_400_000).toISOString().slice(0, 10),
      kind: "語".repeat(64),
    }));
    await client.admin.setCalendar({ days });
    assert.equal((await client.cluster.calendar())?.days.length, 2000);
    const set = (body: object) => siege.json("foreshard.query._cluster.setCalendar", body);
    assert.deepEqual(await set({ days: [{ from: "2027-01-01", to: "2027-01-02" }] }), { timeZone: "UTC", days: 2 });
    assert.match(JSON.stringify(await set({ days: [7] })), /BAD_REQUEST.*must be a date/);
    assert.match(await run("calendar", "clear"), /cleared/);
    assert.ok(await shows(/null/));
  });

  it("writes roll-ups, also to a lost stream, and a restarted forecaster reads them", async () => {
    const manager = await (await siege.insider()).jetstreamManager();
    await manager.streams.delete(streams.history);
    // The first roll-ups may predate this polling, and hold only the set-up's single write.
    const hasLoad = async (): Promise<boolean> => {
      await siege.client.table("kept").get("witness");
      const last = await manager.streams
        .getMessage(streams.history, { last_by_subj: "foreshard.history" })
        .catch(() => undefined);
      return last !== undefined && must(decodeRollup(last.data)).totals.some((rate) => (rate ?? 0) > 5);
    };
    assert.ok(await until(hasLoad, limitMs));
    await manager.streams.purge(streams.load);
    assert.ok(siege.cluster.kill("f1"));
    const killedMs = Date.now();
    const remembers = async (): Promise<boolean> => {
      const answer = await siege.client.cluster.forecast({ table: "kept", horizon: "long" }).catch(() => undefined);
      return (
        answer?.series.some(
          ({ atMs, recent }) => atMs > killedMs + 3000 && recent.some((value) => (value ?? 0) > 1),
        ) === true
      );
    };
    assert.ok(await until(remembers, limitMs));
  });

  it("applies a calendar to the forecast and the backtest of a trace", async () => {
    const rows = Array.from({ length: 16 * 24 + 4 }, (_, at) => {
      const [day, hour] = [Math.floor(at / 24), at % 24];
      const load = 50 + (day === 9 || day === 14 ? 3000 : 900) * Math.exp(-(((hour - 12) / 4) ** 4)) + (at % 5);
      return `${new Date(Date.UTC(2026, 5, 1, at)).toISOString()},a,${load}`;
    });
    const trace = ["--trace", await file("trace.csv", `timestamp,series,value\n${rows.join("\n")}\n`), "--json"];
    const calendar = ["--calendar", await file("sales.csv", "2026-06-10\n2026-06-15\n2026-06-17\n")];
    const noon = async (...more: string[]): Promise<number> =>
      JSON.parse(await run("forecast", ...trace, ...more)).series[0].steps[8][3];
    assert.ok((await noon()) < 2000 && Math.abs((await noon(...calendar)) - 3050) < 200);
    const backtest = ["backtest", ...trace, "--interval", "1800", "--fragments", "8", "--lag", "0", "--window", "1800"];
    const [without, withDays] = [JSON.parse(await run(...backtest)), JSON.parse(await run(...backtest, ...calendar))];
    assert.notDeepEqual(withDays.scaling, without.scaling);
    assert.match(await run(...backtest, ...calendar, "--shuffle-days"), /other dates/);
  });
});
