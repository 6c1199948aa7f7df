// What docs/operate/upgrades.md says about the versions of features and about the NATS configuration.

import assert from "node:assert/strict";
import { type Permissions, permissionsOf } from "../../cluster/nats-server/roles.js";
import { publishOf } from "../../cluster/nats-server/users.js";
import { limits } from "../../src/base/config/limits.js";
import { type Feature, featureVersions, protocolVersion, releaseOf } from "../../src/base/config/versions.js";
import { generatedConfig } from "../project/docs/nats-config.js";
import { codeIn, pageText, sectionOf, tableIn } from "../project/docs/pages.js";

const page = pageText("docs/operate/upgrades.md");
const notesOf = (version: number): string => sectionOf(page, `From ${releaseOf(version - 1)} to ${releaseOf(version)}`);

describe("the manual on upgrades", () => {
  it("names the cluster version, and has notes for every release", () => {
    assert.ok(page.includes(`release ${releaseOf(protocolVersion)} has version ${protocolVersion}`));
    for (let version = 2; version <= protocolVersion; version++) assert.notEqual(notesOf(version), "");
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
    };
    const features = Object.entries(featureVersions).flatMap(([name, version]) => (version === 5 ? name : []));
    assert.deepEqual(Object.keys(words).sort(), features.sort());
    for (const phrase of Object.values(words)) assert.ok(notesOf(5).includes(phrase), phrase);
  });

  it("gives older features the version whose raise enables them", () => {
    const promised: Readonly<Record<number, readonly Feature[]>> = {
      2: ["transactions", "sharedMessages"],
      3: ["batchReceipts", "nullsNotUnique", "dropFence", "replicaSetSubjects", "tenantCredentials", "backupReports"],
      4: [
        ...(["checksums", "sizeHistory", "cacheWarming", "changeTracking", "rangeDigests", "plannedSplits"] as const),
        ...(["compression", "unicodeFolding", "storedLogins", "leaseLength", "stallIncidents"] as const),
      ],
    };
    for (const [version, features] of Object.entries(promised))
      for (const feature of features) assert.equal(featureVersions[feature], Number(version), feature);
  });

  it("gives the defaults that 0.4 changed", () => {
    assert.ok(notesOf(4).includes(`--latency-objective ${limits.defaultLatencyObjectiveMs}ms`));
    assert.equal(generatedConfig().disable_sublist_cache, true);
  });

  it("lists permissions for 0.3 that a generated configuration grants", () => {
    const rows = tableIn(notesOf(3));
    const writer = { publish: publishOf({ role: "writer", tables: ["a"], reads: ["b"] }), subscribe: [] };
    const users = [writer, permissionsOf.node, permissionsOf.control];
    // The last row is the publisher, which is not restricted in its own account.
    assert.equal(rows.length, users.length + 1);
    for (const [at, granted] of users.entries()) {
      const needs = [...(rows[at]?.[1] ?? "").matchAll(/(publish|subscribe) to (`[^`]+`)/g)];
      assert.ok(needs.length > 0);
      for (const [, verb, code] of needs) {
        const subject = codeIn(code).join().replace("<table>", "b");
        const subjects: readonly string[] = granted[verb as keyof Permissions];
        assert.ok(subjects.includes(subject), `${verb} to ${subject}`);
      }
    }
  });
});
