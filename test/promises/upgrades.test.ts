// What docs/operate/upgrades.md says about versions and defaults.

import assert from "node:assert/strict";
import { limits } from "../../src/base/config/limits.js";
import {
  type Feature,
  featureVersions,
  minClusterVersion,
  protocolVersion,
  releaseOf,
} from "../../src/base/config/versions.js";
import { pageText, sectionOf } from "../project/docs/pages.js";

const page = pageText("docs/operate/upgrades.md");
const latestNotes = sectionOf(page, `From ${releaseOf(minClusterVersion)} to ${releaseOf(protocolVersion)}`);

describe("the manual on upgrades", () => {
  it("names the cluster version, and the lowest one that is served", () => {
    assert.ok(page.includes(`release ${releaseOf(protocolVersion)} has version ${protocolVersion}`));
    assert.ok(page.includes(`cluster version ${minClusterVersion} or higher`));
  });

  it("lists every feature of cluster version 5", () => {
    const words: Partial<Record<Feature, string>> = {
      partitionSplits: "`partitionSplits`",
      expectedEvents: "`foreshard expect`",
      renameChange: "`rename`",
      generatedSchemas: "Zod and Pydantic",
      exactPaths: "quoted field names",
      keySurveys: "surveys",
      skippedVersions: "versions that jump ahead",
      restoredUpdates: "progress of range updates",
      splittableIndexes: "`splittable`",
      convertedStores: "to RocksDB",
      clientFiles: "imports that work with files",
      scanParts: "range checks of a transaction",
    };
    const features = Object.entries(featureVersions).flatMap(([name, version]) => (version === 5 ? name : []));
    assert.deepEqual(Object.keys(words).sort(), features.sort());
    for (const phrase of Object.values(words)) assert.ok(latestNotes.includes(phrase), phrase);
  });

  it("gives the latency objective of new clusters", () => {
    assert.ok(page.includes(`--latency-objective ${limits.defaultLatencyObjectiveMs}ms`));
  });
});
