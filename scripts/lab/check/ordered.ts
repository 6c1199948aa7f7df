#!/usr/bin/env node

// Fills an indexed table and reads its top 20 rows. Exits with 0 only if they are correct and each fragment examined
// about 20 rows. The latency is printed next to that of a get, but depends too much on the machine to decide the check.

import { isDeepStrictEqual } from "node:util";
import { Command } from "commander";
import type { Table } from "../../../cluster/client/index.js";
import { wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { type CheckedLine, loadAverage, median, printChecked, printProgress, secondsText } from "../live/figures.js";
import { forEachOf } from "../live/loops.js";
import { TrialCluster } from "../live/trial-cluster.js";

const options = new Command("check ordered")
  .description("Counts the rows examined for the top 20 of an indexed table, and compares its latency with a get.")
  .option("--rows <count>", "rows to load", wholeNumber, 1_000_000)
  .option("--fragments <count>", "fragments of the table", wholeNumber, 16)
  .option("--json", "print the results as JSON")
  .allowExcessArguments(false)
  .parse()
  .opts<{ rows: number; fragments: number; json?: true }>();

const name = "orders";
const top = { orderBy: { field: "amount", direction: "desc" }, limit: 20 } as const;
const maxExamined = 25;
const targetRatio = 5;
const fillers = 1024;
const warmUps = 2000;
const samples = 1000;

/** Distinct amounts in no relation to key order. */
function amountOf(row: number): number {
  return Math.imul(row, 0x9e3779b1) >>> 0;
}

async function check(cleanup: Cleanup): Promise<boolean> {
  const cluster = await TrialCluster.run(cleanup, { nodes: 3 });
  cleanup.later(() => cluster.stop());
  const client = await cluster.client(cleanup);
  await client.admin.createTable({ name, fragments: options.fragments });
  await client.admin.createIndex({ table: name, name: "by-amount", fields: ["amount"] });
  const orders = client.table(name);
  await fill(orders);
  const plan = await orders.explain(top);
  const examined = plan.fragments.map(({ rowsExamined }) => rowsExamined);
  const entries = plan.fragments.map(({ entriesRead }) => entriesRead);
  const { getMs, topMs } = await latencies(orders);
  const lines: readonly CheckedLine[] = [
    ["the first two pages", `compared with ${options.rows} sorted amounts`, await hasRightPages(orders)],
    ["plan", plan.why, plan.indexes.includes("by-amount")],
    ["rows examined per fragment", rangeText(examined), Math.max(...examined) <= maxExamined],
    ["index entries per fragment", rangeText(entries), Math.max(...entries) <= maxExamined],
  ];
  const ratio = topMs / getMs;
  printProgress(
    `median latency: get ${getMs.toFixed(2)} ms, top 20 ${topMs.toFixed(2)} ms, ${ratio.toFixed(1)} times as long ` +
      `(target: ${targetRatio}, ${ratio <= targetRatio ? "met" : "MISSED"}; load average ${loadAverage().toFixed(1)})`,
  );
  return printChecked(options.json === true, lines, { rows: options.rows, plan, getMs, topMs, ratio });
}

async function fill(orders: Table): Promise<void> {
  const startMs = performance.now();
  await forEachOf(options.rows, fillers, (row) =>
    orders.put(`order/${row}`, { amount: amountOf(row), customer: `c${row % 1000}` }, { deadlineMs: 60_000 }),
  );
  printProgress(`${options.rows} rows written in ${secondsText(performance.now() - startMs)}`);
}

async function hasRightPages(orders: Table): Promise<boolean> {
  const amounts = Uint32Array.from({ length: options.rows }, (_, row) => amountOf(row)).sort();
  const found: unknown[] = [];
  for await (const { doc } of orders.scan({ ...top, maxRows: 2 * top.limit })) found.push(doc.amount);
  return isDeepStrictEqual(found, [...amounts.slice(-2 * top.limit)].reverse());
}

/** Alternates the two calls, so that both see the same load on the machine. */
async function latencies(orders: Table): Promise<{ getMs: number; topMs: number }> {
  const gets: number[] = [];
  const tops: number[] = [];
  for (let at = 0; at < warmUps + samples; at++) {
    gets.push(await durationMs(() => orders.get(`order/${amountOf(at) % options.rows}`)));
    tops.push(await durationMs(() => orders.page(top)));
  }
  return { getMs: median(gets.slice(warmUps)) ?? 0, topMs: median(tops.slice(warmUps)) ?? 0 };
}

async function durationMs(call: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await call();
  return performance.now() - startMs;
}

function rangeText(counts: readonly number[]): string {
  return `${Math.min(...counts)} to ${Math.max(...counts)} in ${counts.length} fragments`;
}

await runTrial(check);
