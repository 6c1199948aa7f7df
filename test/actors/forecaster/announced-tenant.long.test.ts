// Forecasts of a tenant whose load is announced, and whose fragment is cut into many pieces.

import assert from "node:assert/strict";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import { positionAt } from "../../../src/data/query/decode-parts.js";
import type { Profile } from "../../../src/prediction/forecast/profile.js";
import { packSample } from "../../../src/prediction/load/sample.js";
import { testHash } from "../../hash.js";
import { type Answer, Ensemble } from "./ensemble.js";

const median = 3;
const table = {
  ...({ id: 2, name: "orders", partitioning: "range", key: { partition: "string" } } as const),
  ...({ replicas: 3, tenantKey: "prefix:/" } as const),
};
const [first, second] = [32, 48];

function position(key: string): Uint8Array {
  const found = positionAt({ table, hash: testHash }, key);
  assert.ok(found.ok);
  return found.value;
}

/** The tenants `acme` and `bolt` share the first fragment. */
class Shop extends Ensemble {
  /** The fragments of `acme`, in order. */
  readonly pieces = [first];
  private nextId = 64;

  constructor(...members: string[]) {
    super();
    const placed = { group: 0, replicas: ["n1", "n2", "n3"] };
    const fragments = [
      { id: first, from: emptyBytes, to: position("m"), ...placed },
      { id: second, from: position("m"), to: undefined, ...placed },
    ];
    this.append({ kind: "tableCreated", table, fragments });
    this.begin(...members);
  }

  announce(inMs: number, demand: Partial<Profile> = {}): void {
    const atMs = this.wallMs + inMs;
    const times = { schedule: "", atMs, timeZone: "UTC", durationMs: 600_000, expiresMs: atMs + 600_000 };
    const targets = [{ table: table.name, positions: [] }];
    const profile = { name: "launch", group: "tenant:acme", targets, rates: { get: 600 }, factor: 0, ...times };
    this.append({ kind: "profilePut", profile: { ...profile, ...demand } });
  }

  split(fragment: number, key: string, upperLoad: number): number {
    const [child, at] = [this.nextId, position(key)];
    this.nextId += 16;
    this.append({ kind: "splitStarted", fragment, child, at, by: "test", startedMs: this.wallMs });
    const base = { baseLsn: 1, baseHash: new Uint8Array(8) };
    this.append({ kind: "fragmentSplit", fragment, child, at, upperLoad, atMs: this.wallMs, ...base });
    return child;
  }

  /** Cuts `bolt` off, and then `acme` into equal pieces, without time for a rebuild in between. */
  shred(count: number): number {
    const bolt = this.split(first, "b", 0.5);
    for (let piece = 1; piece < count; piece++) {
      const left = count - piece;
      this.pieces.push(this.split(this.pieces.at(-1) ?? first, `acme/${100 + piece}`, left / (left + 1)));
    }
    return bolt;
  }

  /** `weights` divide the load of `acme` among its pieces. */
  serve(seconds: number, acme: number, bolt = first, weights = this.pieces.map(() => 1)): void {
    const total = weights.reduce((sum, weight) => sum + weight, 0);
    const loads = this.pieces.map((id, at) => [`${id}/tenant:acme`, (acme * (weights[at] ?? 0)) / total]);
    const counts = { ...Object.fromEntries(loads), [`${bolt}/tenant:bolt`]: 60 };
    for (let second = 0; second < seconds; second++) {
      this.pass(1000);
      const sample = this.sample(counts);
      this.store(packSample({ ...sample, cells: sample.cells.map((cell) => ({ ...cell, table: table.id })) }));
    }
  }

  forecast(tenant: string, horizon: "short" | "long" = "short"): Answer["series"] {
    const fragments = Array.from({ length: this.nextId / 16 }, (_, at) => 16 * at);
    return this.member("f1").ask({ table: table.name, fragments, group: `tenant:${tenant}`, horizon }).series;
  }
}

function assertTotal(series: Answer["series"], expected: number, step = 1): void {
  const total = series.reduce((sum, { steps }) => sum + (steps[step]?.[median] ?? 0), 0);
  assert.ok(Math.abs(total - expected) <= 0.1 * expected, `${total} instead of ${expected}`);
}

describe("the forecast of a tenant", () => {
  for (const members of [["f1"], ["f1", "f2"]])
    it(`keeps its level, history and record through a chain of splits, with ${members.length} forecasters`, () => {
      const shop = new Shop(...members);
      shop.serve(members.length === 1 ? 120 : 340, 60);
      const [parent] = shop.forecast("acme");
      assert.ok(parent !== undefined && parent.record.matured >= 48);
      const bolt = shop.shred(members.length === 1 ? 30 : 4);
      for (const seconds of [0, 15]) {
        shop.serve(seconds, 60, bolt);
        const pieces = shop.forecast("acme");
        assert.deepEqual(
          pieces.map(({ fragment }) => fragment),
          shop.pieces,
        );
        for (const piece of pieces) {
          assertTotal([piece], 60 / pieces.length);
          assert.ok(piece.record.matured >= parent.record.matured && piece.record.drifting === 0);
          assert.ok(piece.recent.filter((value) => value !== null).length >= 15);
        }
        assertTotal(shop.forecast("bolt"), 60);
        assertTotal(
          shop.forecast("bolt").filter(({ fragment }) => fragment === bolt),
          60,
        );
      }
    });

  it("keeps its record through a merge", () => {
    const shop = new Shop("f1");
    shop.shred(2);
    shop.serve(120, 60, 64);
    const [left = 0, right = 0] = shop.pieces;
    const matured = shop.forecast("acme")[0]?.record.matured ?? 0;
    shop.append({ kind: "fragmentsMerged", left, right, lsn: 2, rightLsn: 2, changedLsn: 2, atMs: shop.wallMs });
    shop.pieces.pop();
    for (const seconds of [0, 15]) {
      shop.serve(seconds, 60, 64);
      const whole = shop.forecast("acme").slice(0, 1);
      assertTotal(whole, 60);
      assert.ok(matured >= 48 && (whole[0]?.record.matured ?? 0) >= matured);
    }
  });

  it("stays with its keys when a restarted forecaster reads the history", () => {
    const shop = new Shop("f1");
    shop.serve(90, 60);
    const bolt = shop.shred(1);
    shop.kill("f1");
    shop.begin("f1").serve(4, 60, bolt);
    assert.deepEqual(
      shop.forecast("acme").map(({ fragment, recent }) => [fragment, recent.at(-8)]),
      [[first, 60]],
    );
  });

  it("has announced load at once in a new cluster, on the tenant's fragments and in the total", () => {
    const shop = new Shop("f1");
    let expected: readonly number[] = [];
    shop.onNews = ({ totalHistory }) => {
      expected = [...(totalHistory?.expected ?? expected)];
    };
    shop.pass(3000);
    shop.announce(20_000, { durationMs: 45_000 });
    shop.pass(100);
    assert.deepEqual(
      shop.forecast("acme").map(({ fragment }) => fragment),
      [first],
    );
    assertTotal(shop.forecast("acme"), 600, 6);
    assertTotal(shop.forecast("acme", "long"), 600, 1);
    assert.deepEqual(expected.slice(0, 4), [600, 600, 600, Number.NaN]);
    shop.append({ kind: "profileRemoved", name: "launch" });
    shop.pass(100);
    assertTotal(shop.forecast("acme"), 0, 6);
  });

  for (const [what, demand] of Object.entries({ rate: {}, factor: { rates: {}, factor: 11 } }))
    it(`counts an announced ${what} once when it arrives, however it is spread over the pieces`, () => {
      const shop = new Shop("f1");
      let peak = 0;
      shop.onNews = ({ totalHistory }) => {
        peak = totalHistory?.expected?.[1] ?? peak;
      };
      shop.serve(60, 60);
      shop.announce(30_000, demand);
      const bolt = shop.shred(3);
      const weights = what === "rate" ? [6, 3, 1] : [1, 1, 1];
      shop.serve(30, 60, bolt);
      assertTotal(shop.forecast("acme"), 660, 4);
      for (let round = 0; round < 4; round++) {
        shop.serve(20, 660, bolt, weights);
        assertTotal(shop.forecast("acme"), 660);
        assert.ok(Math.abs(peak - 720) < 72, `${peak}`);
      }
    });
});
