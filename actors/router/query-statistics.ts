// Adds up the query statistics of all nodes.

import type { BodyOf } from "../../src/api/protocol/operations.js";
import { maxReportedShapes, type ShapeReport } from "../../src/api/protocol/peer.js";
import { linesThatFit } from "../../src/api/protocol/reply-page.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { createIndexCommand, indexNameOf, type SuggestedIndex } from "../../src/data/indexes/explain.js";
import { LatencyHistogram } from "../../src/prediction/load/latency-histogram.js";
import { tenantName } from "../../src/prediction/load/tenant-group.js";
import { unknownTable } from "./errors.js";
import type { NodeSurvey } from "./node-survey.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

/** An index is suggested if a query examines this many times the rows that it returns. */
const minWaste = 2;
/** A tenant is named if it causes at least this share of a shape's time. */
const minTenantShare = 0.1;

export function listQueries(
  { tracker, locations, survey }: Services & { readonly survey: NodeSurvey },
  pending: PendingRequest,
  body: BodyOf<"queries">,
): Effects {
  const table = body.table ?? null;
  if (table !== null && locations.table(table) === undefined) return tracker.reject(pending, unknownTable(table));
  return survey.ask(pending, { kind: "queries", table, reset: body.reset === true }, (answers, unresponsiveNodes) => {
    const byShape = new Map<string, [ShapeReport, ...ShapeReport[]]>();
    for (const report of answers.flatMap(({ reply }) => ("queries" in reply ? reply.queries : []))) {
      // A node may not know yet that the table was dropped.
      if (locations.table(report.table) === undefined) continue;
      const key = `${report.table} ${report.shape}`;
      byShape.set(key, [report, ...(byShape.get(key) ?? [])]);
    }
    const commands = new Map<string, string>();
    const proposed = new Map<string, readonly string[]>();
    // All printed commands can be run, so each index gets a name of its own.
    const commandFor = (name: string, index: SuggestedIndex): string => {
      const key = JSON.stringify([name, index]);
      const known = commands.get(key);
      if (known !== undefined) return known;
      const existing = locations.table(name)?.def.indexes?.map((one) => one.name) ?? [];
      const taken = [...existing, ...(proposed.get(name) ?? [])];
      const command = createIndexCommand(name, index, taken);
      proposed.set(name, [...(proposed.get(name) ?? []), indexNameOf(index, taken)]);
      commands.set(key, command);
      return command;
    };
    const lines = [...byShape.values()]
      .map((reports) => lineOf(reports, commandFor))
      .sort((a, b) => b.totalMs - a.totalMs);
    const queries = linesThatFit(lines.slice(0, maxReportedShapes), (line) => line);
    return tracker.reply(pending, { queries, unresponsiveNodes });
  });
}

function lineOf(
  reports: readonly [ShapeReport, ...ShapeReport[]],
  commandFor: (table: string, index: SuggestedIndex) => string,
) {
  const [{ table, shape }] = reports;
  // One node may have seen that the filter runs into a list.
  const suggestedIndex = reports.some((one) => one.suggestedIndex === null) ? null : reports[0].suggestedIndex;
  const total = (field: "totalMs" | "rowsExamined" | "rowsReturned"): number =>
    reports.reduce((sum, report) => sum + report[field], 0);
  const [totalMs, rowsExamined, rowsReturned] = [total("totalMs"), total("rowsExamined"), total("rowsReturned")];
  const latency = new LatencyHistogram();
  for (const [ms, calls] of reports.flatMap((report) => report.latency)) latency.add(ms, calls);
  const isWasteful = suggestedIndex !== null && rowsExamined > minWaste * rowsReturned;
  return {
    ...{ table, shape, totalMs, calls: latency.total, p99Ms: latency.quantile(0.99), rowsExamined, rowsReturned },
    ...largestTenant(reports, totalMs),
    ...(isWasteful && { suggestedIndex, createIndexCommand: commandFor(table, suggestedIndex) }),
  };
}

function largestTenant(reports: readonly ShapeReport[], totalMs: number) {
  const times = new Map<string, number>();
  for (const [tenant, ms] of reports.flatMap(({ tenants }) => tenants))
    times.set(tenant, (times.get(tenant) ?? 0) + ms);
  const [tenant, ms = 0] = [...times].sort((a, b) => b[1] - a[1])[0] ?? [];
  const share = Math.min(1, ms / totalMs);
  return tenant !== undefined && share >= minTenantShare ? { tenant: tenantName(tenant), tenantShare: share } : {};
}
