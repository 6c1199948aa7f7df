import assert from "node:assert/strict";
import { Ensemble } from "./ensemble.js";

describe("a forecaster with changing tenants", () => {
  it("forgets the series of former large tenants, and keeps those with load", () => {
    const ensemble = new Ensemble(1).begin("f1");
    const steady = { "0/app": 100, "0/tenant:steady": 50 };
    ensemble.live(160, (second) => ({ ...steady, [`0/tenant:t${second}`]: 50 }));
    ensemble.live(70, () => steady);
    const { forecasters, series, total } = ensemble.member("f1").ask();
    assert.equal(forecasters[0]?.series, 129);
    assert.equal(total.recent.at(-1), 150);
    const { record, recent } = series.find(({ group }) => group === "tenant:steady") ?? assert.fail();
    assert.ok(record.observed >= 19 && recent.at(-1) === 50);
  });
});
