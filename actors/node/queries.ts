// Reports the node's query statistics.
// Time is derived from work, because an actor has no clock within a step, and a write mostly waits for its log.

import { maxReportedShapes, type PeerAnswer, type PeerRequest, type ShapeReport } from "../../src/api/protocol/peer.js";
import type { Effects, ReplyTo } from "../../src/base/kernel/effect.js";
import { tableNamed } from "../../src/control/ledger/lookup.js";
import { explainPlan } from "../../src/data/indexes/explain.js";
import type { TableDef } from "../../src/data/table/table.js";
import type { ShapeCounters } from "../../src/prediction/load/query-statistics.js";
import type { NodeState } from "./state.js";

export function answerQueries(
  { queries, partitions, power }: NodeState,
  request: Extract<PeerRequest, { kind: "queries" }>,
  from: ReplyTo,
): Effects {
  const msPerWork = 1000 / (power.power.workPerCore ?? power.workPerSecond);
  const chosen = queries.largestFirst().flatMap((counters) => {
    const { id, name } = counters.table;
    const [table] = partitions.flatMap(({ tail }) => tableNamed(tail.view, name) ?? []);
    return table?.id === id && [null, table.valuesOf ?? name].includes(request.table) ? { counters, table } : [];
  });
  const reports = chosen.slice(0, maxReportedShapes).map(({ counters, table }) => reportOf(counters, table, msPerWork));
  if (request.reset) queries.forget(chosen.map(({ counters }) => counters));
  return [{ kind: "reply", to: from, body: { queries: reports } satisfies PeerAnswer }];
}

function reportOf(counters: ShapeCounters, table: TableDef, msPerWork: number): ShapeReport {
  const { shape, work, rowsExamined, rowsReturned, latency, tenants } = counters;
  const usable = (table.indexes ?? []).filter(({ refused }) => refused === undefined);
  return {
    table: table.valuesOf ?? table.name,
    shape: table.valuesOf === undefined ? shape.text : `unique index: ${shape.text}`,
    totalMs: work * msPerWork,
    rowsExamined,
    rowsReturned,
    latency: latency.entries(),
    tenants: [...tenants].map(([tenant, own]) => [tenant, own * msPerWork]),
    suggestedIndex: counters.runsIntoList
      ? null
      : (explainPlan(table, usable, shape.filter, shape.order).suggestedIndex ?? null),
  };
}
