// Checks that docs/deploy/keda.yaml refers to an existing value and to resources of the chart.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseAllDocuments } from "yaml";
import { decodePolicy } from "../../../src/base/config/policy.js";
import { figuresOf } from "../../../src/prediction/scaling/order.js";

const folder = fileURLToPath(new URL("../../../../docs/deploy/", import.meta.url));

describe("docs/deploy/keda.yaml", () => {
  it("scales the data pods by an existing value, within the documented bounds", async () => {
    const text = await readFile(join(folder, "keda.yaml"), "utf8");
    const [scaled, authentication] = parseAllDocuments(text, { strict: true }).map((one) => one.toJS());
    const [{ metadata, authenticationRef }] = scaled.spec.triggers;
    const order = { nodes: 3, atMs: 0, awaitedMs: 0, startMs: 0, why: "" };
    assert.ok(metadata.valueLocation in figuresOf(order, []));
    const page = await readFile(join(folder, "../../cluster/dashboard/page.ts"), "utf8");
    assert.ok(page.includes(`"${new URL(metadata.url).pathname}"`));
    assert.equal(authenticationRef.name, authentication.metadata.name);
    const template = (name: string) => readFile(join(folder, "kubernetes", "templates", name), "utf8");
    const [service, ...domain] = new URL(metadata.url).hostname.split(".");
    assert.deepEqual(domain, [scaled.metadata.namespace, "svc"], "KEDA resolves the name in its own namespace");
    assert.ok((await template("services.yaml")).includes(`  name: ${service}\n`));
    const [{ name: secret, key }] = authentication.spec.secretTargetRef;
    assert.match(await template("page-token.yaml"), new RegExp(`^ {2}name: ${secret}$.*^ {2}${key}: `, "ms"));
    const pods = await template("data.yaml");
    assert.match(
      pods,
      new RegExp(`^kind: ${scaled.spec.scaleTargetRef.kind}\\n.*\\n {2}name: ${scaled.metadata.name}$`, "m"),
    );
    const words = [...text.matchAll(/\bscaling\.(\w+)=(\S+)/g)].map(([, name = "", value = ""]) => [
      name,
      /^\d+$/.test(value) ? Number(value) : value,
    ]);
    const policy = decodePolicy({ scaling: Object.fromEntries(words) });
    assert.ok(policy.ok && policy.value.scaling !== undefined);
    const { mostNodes, keep } = policy.value.scaling;
    assert.equal(scaled.spec.maxReplicaCount, 2 * (mostNodes - keep.split(",").length));
  });
});
