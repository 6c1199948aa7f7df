import assert from "node:assert/strict";
import { Outages } from "../../../../tools/lab/workload/run.js";

describe("a gap in a continuous backup", () => {
  it("is explained only by an outage of that table at that time", () => {
    const outages = new Outages();
    const gap = { startMs: 100, endMs: 200 };
    outages.record([{ name: "mixed-a" }], "CONFLICT", gap);
    outages.record([{ name: "mixed-a" }], "UNAVAILABLE", { startMs: 10, endMs: 90 });
    const explained = (): string[] => ["mixed-a", "mixed-b", "other"].filter((table) => outages.explains(table, gap));
    assert.deepEqual(explained(), []);
    outages.record([{ name: "mixed-b" }], "UNAVAILABLE", { startMs: 150, endMs: 160 });
    assert.deepEqual(explained(), ["mixed-b", "other"]);
  });
});
