import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { createMembers } from "../../../actors/forecaster/members.js";
import { limits } from "../../../src/base/config/limits.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { joinCurves, type LoadCurves } from "../../../src/prediction/load/curves.js";
import { packSample } from "../../../src/prediction/load/sample.js";
import { testHash } from "../../hash.js";
import { Ensemble, threadDied } from "./ensemble.js";

const median = 3;
const steady = (): Record<string, number> => ({ "0/shop": 60, "16/shop": 30, "16/office": 10 });

function near(actual: number | undefined, wanted: number): void {
  ok(actual !== undefined && Math.abs(actual - wanted) <= 0.05 * wanted, `${actual}, wanted about ${wanted}`);
}

describe("forecasters", () => {
  it("forecast every active fragment and group, and the total", () => {
    const ensemble = new Ensemble().begin("f1");
    ensemble.live(90, steady);
    const answer = ensemble.member("f1").ask();
    deepStrictEqual(
      answer.series.map(({ fragment, group }) => `${fragment}/${group}`),
      ["0/shop", "16/office", "16/shop"],
    );
    near(answer.series[0]?.steps[0]?.[median], 60);
    near(answer.series[0]?.steps[11]?.[median], 60);
    near(answer.total.steps[0]?.[median], 100);
    strictEqual(answer.series[0]?.steps.length, 12);
    ok((answer.series[0]?.record.matured ?? 0) > 0);
    deepStrictEqual(ensemble.member("f1").ask({ group: "office" }).total.series, 1);
    deepStrictEqual(ensemble.member("f1").ask({ horizon: "long" }).series.length, 3);
  });

  it("partition the series, and each answers requests for all of them", () => {
    const ensemble = new Ensemble().begin("f1", "f2", "f3");
    ensemble.live(60, () => Object.fromEntries(Array.from({ length: 24 }, (_, group) => [`0/g${group}`, 10])));
    for (const id of ["f1", "f2", "f3"]) strictEqual(ensemble.member(id).ask().series.length, 24, id);
    const shares = ensemble
      .member("f1")
      .ask()
      .forecasters.map(({ series }) => series);
    strictEqual(shares.length, 3);
    strictEqual(
      shares.reduce((sum, share) => sum + share, 0),
      24,
    );
    ok(
      shares.every((share) => share > 0),
      String(shares),
    );
  });

  it("send few heartbeats while alone, but answer a newcomer at once", () => {
    const ensemble = new Ensemble().begin("f1");
    const heartbeatsIn = (ms: number): number => {
      const before = ensemble.heartbeats;
      ensemble.pass(ms);
      return ensemble.heartbeats - before;
    };
    ensemble.pass(3500);
    strictEqual(heartbeatsIn(12_000), 3);
    ensemble.begin("f2").pass(2500);
    strictEqual(heartbeatsIn(12_000), 24);
    // The newcomer knew its peer when it first chose its series.
    deepStrictEqual(
      ensemble.member("f2").logged.filter((line) => line.includes("forecastersChanged")),
      [],
    );
  });

  it("take over from a failed forecaster, reading history from the stream", () => {
    const ensemble = new Ensemble().begin("f1", "f2");
    const groups = (): Record<string, number> =>
      Object.fromEntries(Array.from({ length: 12 }, (_, group) => [`0/g${group}`, 10 + group]));
    ensemble.live(120, groups);
    const before = ensemble.member("f1").ask().series;
    ensemble.kill("f2");
    ensemble.live(20, groups);
    const after = ensemble.member("f1").ask().series;
    strictEqual(after.length, 12);
    for (const [index, { group, atMs, record, recent, steps }] of after.entries()) {
      ok(atMs > (before[index]?.atMs ?? 0), `${group} stands still`);
      ok(record.observed >= 9, `${group} observed ${record.observed} slots`);
      ok(recent.filter((value) => value !== null).length >= 19, `${group} knows its past`);
      near(steps[0]?.[median], 10 + Number(group.slice(1)));
    }
    deepStrictEqual(
      ensemble
        .member("f1")
        .ask()
        .forecasters.find(({ id }) => id === "f1")?.series,
      12,
    );
  });

  it("rebuild everything from the stream when they start late or start again", () => {
    const ensemble = new Ensemble();
    ensemble.live(120, steady);
    ensemble.begin("f1");
    ensemble.live(9, steady);
    const { series } = ensemble.member("f1").ask();
    strictEqual(series.length, 3);
    near(series[0]?.steps[0]?.[median], 60);
    ok((series[0]?.recent.filter((value) => value !== null).length ?? 0) >= 18);
  });

  it("accept backfilled history", () => {
    const ensemble = new Ensemble();
    const slots = 600;
    ensemble.pass(slots * 1000);
    ensemble.live(12, steady);
    const now = Math.floor(ensemble.wallMs / 1000);
    for (let ago = slots; ago > 12; ago--) {
      const counts = { "0/client": (now - ago) % 60 < 30 ? 20 : 100 };
      ensemble.store(packSample(ensemble.sample(counts, { node: "past", incarnation: "past", interval: now - ago })));
    }
    ensemble.begin("f1");
    ensemble.live(9, steady);
    const [series] = ensemble
      .member("f1")
      .ask()
      .series.filter(({ fragment, group }) => fragment === 0 && group === "client");
    ok((series?.record.matured ?? 0) > 100, `only ${series?.record.matured} forecasts were judged`);
    const past = (series?.recent ?? []).filter((value) => value === 20 || value === 100);
    ok(past.length > 40, `of the past it knows ${past.length} slots`);
  });

  it("initialize a new group from the table's other groups", () => {
    const load = seededRandom(9);
    const groups = (names: readonly string[]): Record<string, number> =>
      Object.fromEntries(names.map((name) => [`0/${name}`, 40 * Math.exp(load.next() + load.next() - 1)]));
    const ensemble = new Ensemble(1).begin("f1");
    const old = ["a", "b", "c", "d"];
    ensemble.live(780, () => groups(old));
    const jobs = ensemble.jobsRun;
    ensemble.live(16, () => groups([...old, "new"]));
    ok(ensemble.jobsRun > jobs);
    const [series] = ensemble.member("f1").ask({ group: "new" }).series;
    const row = series?.steps[0] ?? [];
    ok((series?.record.observed ?? 99) <= 3, `it knows ${series?.record.observed} slots`);
    // Without a prior, two or three slots are too few to estimate the forecast error.
    ok((row[6] ?? 0) > 1.1 * (row[median] ?? 0) && (row[0] ?? 0) < 0.9 * (row[median] ?? 0), String(row));
  });

  it("skip and report invalid, duplicate and misdated samples", () => {
    const ensemble = new Ensemble().begin("f1");
    ensemble.live(60, steady);
    ensemble.store(new Uint8Array([0xc1, 0xff, 0]));
    ensemble.store(pack("a word"));
    ensemble.store(pack({ node: "n1", cells: [] }));
    ensemble.store(new Uint8Array(0));
    ensemble.store(packSample(ensemble.sample(steady())));
    ensemble.store(packSample(ensemble.sample(steady(), { incarnation: "mad", interval: 9_999_999_999 })));
    ensemble.live(12, steady);
    const { series, forecasters } = ensemble.member("f1").ask();
    strictEqual(forecasters[0]?.foreign, 4);
    strictEqual(forecasters[0]?.duplicates, 1);
    strictEqual(forecasters[0]?.strays, 1);
    near(series[0]?.steps[0]?.[median], 60);
  });

  it("distinguish missing samples from zero load, and fill gaps with late samples", () => {
    const ensemble = new Ensemble().begin("f1");
    ensemble.live(60, steady);
    const held: Uint8Array[] = [];
    ensemble.live(6, () => {
      held.push(packSample(ensemble.sample(steady())));
      return undefined;
    });
    ensemble.live(8, steady);
    strictEqual(ensemble.member("f1").ask().series[0]?.recent.at(-1) ?? null, 60);
    strictEqual(ensemble.member("f1").ask().series[0]?.recent.at(-2) ?? null, null);
    for (const bytes of held) ensemble.store(bytes);
    ensemble.live(6, steady);
    deepStrictEqual(ensemble.member("f1").ask().series[0]?.recent.slice(-3), [60, 60, 60]);
    ensemble.live(12, () => ({ "16/shop": 30 }));
    deepStrictEqual(ensemble.member("f1").ask().series[0]?.recent.at(-1), 0);
  });

  it("go on forecasting when every fit fails", () => {
    const ensemble = new Ensemble().begin("f1");
    ensemble.computeFault = threadDied;
    ensemble.live(200, steady);
    ok(ensemble.jobsRun > 0, "no fit was tried");
    const { series, forecasters } = ensemble.member("f1").ask();
    ok((forecasters[0]?.fitsFailed ?? 0) > 0);
    near(series[0]?.steps[0]?.[median], 60);
    ensemble.computeFault = undefined;
    ensemble.kill("f1");
    ensemble.computeFault = threadDied;
    ensemble.begin("f1");
    ensemble.live(30, steady);
    near(ensemble.member("f1").ask().series[0]?.steps[0]?.[median], 60);
  });

  it("process samples that arrive during a fit", () => {
    const ensemble = new Ensemble().begin("f1");
    ensemble.live(200, (second) => ({ "0/shop": 50 + 10 * Math.sin((2 * Math.PI * second) / 60) }));
    ok(ensemble.jobsRun > 0, "no fit was tried");
    const [series] = ensemble.member("f1").ask().series;
    strictEqual(series?.record.missing, 0);
    ok((series?.record.observed ?? 0) >= 30);
  });

  it("carry history across splits and merges, also between forecasters", () => {
    for (const members of [["f1"], ["f1", "f2", "f3"]]) {
      const ensemble = new Ensemble().begin(...members);
      ensemble.live(150, () => ({ "0/shop": 80, "16/shop": 10 }));
      const split = { at: Uint8Array.of(0x02), upperLoad: 0.75, baseLsn: 1, baseHash: new Uint8Array(8), atMs: 0 };
      ensemble.append({ kind: "fragmentSplit", fragment: 0, child: 32, ...split });
      ensemble.live(14, () => ({ "0/shop": 20, "32/shop": 60, "16/shop": 10 }));
      const halves = ensemble.member("f1").ask({ fragments: [0, 32] }).series;
      deepStrictEqual(
        halves.map(({ fragment }) => fragment),
        [0, 32],
      );
      for (const { fragment, steps, recent } of halves) {
        const load = fragment === 0 ? 20 : 60;
        near(steps[0]?.[median], load);
        ok(recent.filter((value) => value !== null).length > 15, `${members}: knows its past`);
        near(recent.at(-8) ?? undefined, load);
      }
      ensemble.append({ kind: "fragmentsMerged", left: 0, right: 32, lsn: 2, rightLsn: 2, changedLsn: 2, atMs: 0 });
      ensemble.live(14, () => ({ "0/shop": 80, "16/shop": 10 }));
      const [whole] = ensemble.member("f1").ask({ fragments: [0] }).series;
      near(whole?.steps[0]?.[median], 80);
      near(whole?.recent.at(-8) ?? undefined, 80);
    }
  });

  it("forget the forecasts of a dropped table within two minutes", () => {
    const ensemble = new Ensemble().begin("f1");
    ensemble.live(90, steady);
    strictEqual(ensemble.member("f1").ask().series.length, 3);
    ensemble.append({ kind: "tableDropped", table: 1 });
    ensemble.live(120, () => ({}));
    deepStrictEqual(ensemble.member("f1").ask().series, []);
  });

  it("replay a long history completely and in order, even if it arrives at once", () => {
    const ensemble = new Ensemble();
    const seconds = 2 * limits.samplesQueued;
    const rate = (second: number): number => 10 + Math.floor(second / 300);
    ensemble.pass(seconds * 1000);
    const now = Math.floor(ensemble.wallMs / 1000);
    for (let at = 0; at < seconds; at++)
      ensemble.store(packSample(ensemble.sample({ "0/all": rate(at) }, { interval: now - seconds + at })));
    let told: LoadCurves | undefined;
    ensemble.onNews = ({ curves }) => {
      told ??= curves;
    };
    ensemble.begin("f1");
    ensemble.live(120, () => ({ "0/all": rate(seconds) }));
    const values = [...(told?.curves[0] ?? [])].slice(1, -6);
    ok(values.length >= seconds / 30 - 6, `it knows ${values.length} slots`);
    values.forEach((value, at) => {
      ok(Math.abs(value - rate(30 * at)) <= 1, `slot ${at} of the past is ${value}`);
    });
  });

  it("periodically publish load history for policy backtests", () => {
    const world = new Ensemble().begin("f1", "f2");
    const told = new Map<string, LoadCurves>();
    world.onNews = (news) => {
      if (news.curves !== undefined) told.set(news.forecaster.id, news.curves);
    };
    world.live(420, () => ({ "0/all": 40, "16/all": 10, "0/report": 20, "16/report": 30 }));
    deepStrictEqual([...told.keys()].sort(), ["f1", "f2"]);
    const { slotMs, curves, parts } = joinCurves([...told.values()]);
    strictEqual(slotMs, 30_000);
    const late = curves.map((values) => values.at(-2) ?? 0);
    const load = new Map<number, number>();
    for (const { fragment, curve, share } of parts)
      load.set(fragment, (load.get(fragment) ?? 0) + share * (late[curve] ?? 0));
    near(load.get(0), 60);
    near(load.get(16), 40);
  });

  it("forecast declared demand in advance, and trust it less if it does not occur", () => {
    const ensemble = new Ensemble();
    // From the second minute on, for half a minute, every two minutes.
    ensemble.append({
      kind: "profilePut",
      profile: {
        name: "batch",
        group: "report",
        targets: [{ table: "users", positions: [] }],
        schedule: "*/2 * * * *",
        timeZone: "UTC",
        durationMs: 30_000,
        rates: { get: 100 },
        factor: 0,
        expiresMs: ensemble.wallMs + 86_400_000,
      },
    });
    ensemble.begin("f1");
    const nextWindow = (): void => {
      while (Math.floor(ensemble.wallMs / 1000) % 120 !== 100) ensemble.live(1, () => ({ "0/shop": 10 }));
    };
    const trustAndPeak = (): readonly [number, number] => {
      const series = ensemble.member("f1").ask({ group: "report" }).series;
      strictEqual(series.length, 2, "each fragment is declared");
      const peak = Math.max(...(series[0]?.steps ?? []).map((row) => row[median] ?? 0));
      return [series[0]?.profiles[0]?.trust ?? -1, peak];
    };
    nextWindow();
    const [fresh, foreseen] = trustAndPeak();
    strictEqual(fresh, 0.8);
    near(foreseen, 50);
    const trusts = [fresh];
    for (let broken = 0; broken < 3; broken++) {
      ensemble.live(20, () => ({ "0/shop": 10 }));
      nextWindow();
      trusts.push(trustAndPeak()[0]);
    }
    for (const [index, trust] of trusts.entries()) ok(index === 0 || trust < (trusts[index - 1] ?? 0), String(trusts));
    ok(trustAndPeak()[1] < 5, "the declaration is no longer trusted");
  });

  it("reject an invalid request", () => {
    const ensemble = new Ensemble().begin("f1");
    strictEqual(ensemble.member("f1").ask({ horizon: "soon" as "short" }).fault?.code, "UNDECODABLE");
    strictEqual(ensemble.member("f1").ask({ fragments: [999] }).total.series, 0);
  });
});

describe("assignment of series to forecasters", () => {
  it("is consistent, and reassigns only the series of a member that leaves", async () => {
    const ids = fc.uniqueArray(fc.constantFrom("f1", "f2", "f3", "f4", "f5"), { minLength: 2 });
    const keys = Array.from({ length: 60 }, (_, index) => `${index * 16}/group${index % 7}`);
    await fc.assert(
      fc.property(ids, (alive) => {
        const seenBy = alive.map((self) => {
          const members = createMembers(self, testHash);
          for (const id of alive) members.hear({ id, incarnation: "1", leaving: false }, 0);
          members.changed(0);
          return members;
        });
        const ownersOf = (key: string): string[] => alive.filter((_, index) => seenBy[index]?.owns(key));
        const before = keys.map(ownersOf);
        for (const owners of before) strictEqual(owners.length, 1);
        const [leaver] = alive;
        for (const members of seenBy.slice(1)) {
          members.hear({ id: leaver ?? "", incarnation: "1", leaving: true }, 1);
          ok(members.changed(1));
        }
        keys.forEach((key, index) => {
          if (before[index]?.[0] === leaver) return;
          deepStrictEqual(
            alive.slice(1).filter((_, member) => seenBy[member + 1]?.owns(key)),
            before[index],
          );
        });
      }),
    );
  });

  it("excludes members whose heartbeats have stopped", () => {
    const members = createMembers("f1", testHash);
    members.hear({ id: "f2", incarnation: "1", leaving: false }, 0);
    ok(members.changed(0));
    strictEqual(members.changed(3000), false);
    ok(members.changed(4000));
    deepStrictEqual(members.ids(), ["f1"]);
  });

  it("does not remember the owner of a series forever", () => {
    let hashed = 0;
    const members = createMembers("f1", { ...testHash, h32: () => hashed++ });
    const counts = [0, 1000, 61_000].map((nowMs) => {
      members.changed(nowMs);
      members.owns("0/app");
      return hashed;
    });
    deepStrictEqual(counts, [1, 1, 2]);
  });
});
