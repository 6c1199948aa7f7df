// The Grafana dashboard and the alerts must use existing metrics, and count a cluster once even if Prometheus scrapes
// several of its machines.

import assert from "node:assert/strict";
import { parse } from "yaml";
import * as z from "zod";
import { codeIn, pageText, rowsIn } from "./pages.js";

const rules = z.object({ groups: z.array(z.object({ rules: z.array(z.object({ expr: z.string() })) })) });

function expressions(): readonly string[] {
  const alerts = rules.parse(parse(pageText("docs/observability/alerts.yaml"))).groups.flatMap((group) => group.rules);
  const found: string[] = [];
  JSON.parse(pageText("docs/observability/grafana-dashboard.json"), (name, value: unknown) => {
    if (name === "expr") found.push(String(value));
    return value;
  });
  assert.ok(alerts.length > 10 && found.length > 30, "expressions to judge");
  return [...alerts.map(({ expr }) => expr), ...found];
}

/** Labels by metric, as the manual lists them. */
function listed(): ReadonlyMap<string, readonly string[]> {
  const cells = rowsIn(pageText("docs/reference/metrics.md")).map(([cell]) => codeIn(cell)[0] ?? "");
  return new Map(cells.map((cell) => [cell.replace(/\{.*/, ""), /\{(.*)\}/.exec(cell)?.[1]?.split(",") ?? []]));
}

describe("docs/observability", () => {
  it("deduplicates every metric by all its labels before summing", () => {
    const metrics = listed();
    for (const expression of expressions())
      for (const { 1: before = "", 2: name = "" } of expression.matchAll(/([\w ,()]*?)(foreshard_\w+)/g)) {
        const isBucket = name.endsWith("_bucket");
        const labels = metrics.get(name.replace(/_bucket$/, ""));
        assert.ok(labels !== undefined, `${name} is not in the manual`);
        const all = [...(isBucket ? ["le"] : []), ...labels].join(", ");
        // Duplicates do not affect a maximum.
        const isOnce =
          name === "foreshard_build_info" ||
          /\b(min|max)\((rate\()?$/.test(before) ||
          new RegExp(`max by \\(${all}\\) \\((rate\\(|increase\\()?$`).test(before);
        assert.ok(isOnce, `${name} in ${expression}`);
      }
  });
});
