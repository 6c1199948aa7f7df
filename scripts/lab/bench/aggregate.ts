#!/usr/bin/env node

// Benchmarks aggregates against PostgreSQL on the same rows and checks that the results are equal. PostgreSQL runs
// without parallel workers. Foreshard uses one thread per node and is measured with one and three nodes.

import * as z from "zod";
import type { Cleanup } from "../live/cleanup.js";
import { loadAverage, printProgress, printResults, spreadText } from "../live/figures.js";
import { nodeLimitsOf } from "../live/node-limits.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { fill, splitsOf } from "../load/fill.js";
import { postgresMissing, startPostgres } from "../load/peers/postgres.js";
import { type BenchOptions, runBench } from "./options.js";

const defaultRows = 1_000_000;
const fragments = 16;
const groups = 100;
const table = "sales";

interface Sale {
  readonly team: string;
  readonly amount: number;
}

const keyOf = (index: number): string => `sale${String(index).padStart(9, "0")}`;
const saleOf = (index: number): Sale => ({ team: `team${(index * 7919) % groups}`, amount: (index * 31) % 1000 });

/** A result row: team, count, sum, min, max. */
type Line = readonly [string, number, number, number, number];

async function bench(choice: BenchOptions, cleanup: Cleanup): Promise<boolean> {
  const rows =
    choice.arguments[0] === undefined ? defaultRows : z.coerce.number().int().min(1000).parse(choice.arguments[0]);
  const why = await postgresMissing();
  if (why !== undefined) printProgress(`missing: postgres: ${why}`);
  const ours = await measureForeshard(rows, 1, choice, cleanup);
  const three = await measureForeshard(rows, 3, choice, cleanup);
  const theirs = why === undefined ? await measurePostgres(rows, choice.tries, cleanup) : undefined;
  const all = [ours, three, theirs ?? ours].map(({ lines }) => JSON.stringify(lines));
  const equal = new Set(all).size === 1;
  const facts = [
    ["rows", rows],
    ["Foreshard, one node: group by, count, sum, min, max", spreadText(ours.groupedMs)],
    ["Foreshard, one node: ungrouped", spreadText(ours.wholeMs)],
    ["Foreshard, one node: slowest concurrent get", `${ours.longestGetMs.toFixed(0)} ms`],
    ["Foreshard, three nodes, three replicas: group by", spreadText(three.groupedMs)],
    ["Foreshard, three nodes: ungrouped", spreadText(three.wholeMs)],
    ["Foreshard, three nodes: slowest concurrent get", `${three.longestGetMs.toFixed(0)} ms`],
    ["PostgreSQL 15, no parallel workers: group by", theirs === undefined ? (why ?? "") : spreadText(theirs.groupedMs)],
    ["PostgreSQL 15: ungrouped", theirs === undefined ? (why ?? "") : spreadText(theirs.wholeMs)],
    ["answers", equal ? "equal" : "UNEQUAL"],
    ["load average at the end", loadAverage().toFixed(1)],
  ] as const;
  printResults(choice.isJson, ["what", "measured"], facts, {
    rows,
    ours,
    three,
    theirs: theirs ?? null,
    missing: why ?? null,
  });
  return equal;
}

interface Measured {
  readonly groupedMs: number[];
  readonly wholeMs: number[];
  readonly lines: readonly Line[];
}

interface ForeshardMeasured extends Measured {
  /** Maximum latency of sequential gets during a grouped aggregate. */
  readonly longestGetMs: number;
}

async function measureForeshard(
  rows: number,
  nodes: number,
  choice: BenchOptions,
  cleanup: Cleanup,
): Promise<ForeshardMeasured> {
  const { tries } = choice;
  const cluster = await TrialCluster.run(cleanup, {
    nodes,
    restart: "never",
    more: ["--durability", "interval"],
    ...nodeLimitsOf(choice),
  });
  const client = await cluster.client(cleanup);
  const filling = { rows, fragments, keyOf, docOf: saleOf, rowBytes: 100 };
  const splitAt = splitsOf(filling);
  await client.admin.createTable({ name: table, partitioning: "range", key: { partition: "string" }, splitAt });
  const sales = client.table<Sale>(table);
  printProgress(`writing ${rows} rows`);
  await fill(sales, filling);
  const aggregates = [
    { fn: "count", as: "count" },
    { fn: "sum", field: "amount", as: "sum" },
    { fn: "min", field: "amount", as: "min" },
    { fn: "max", field: "amount", as: "max" },
  ] as const;
  const grouped = () => sales.aggregate({ aggregates, groupBy: ["team"], deadlineMs: 60_000 });
  const first = await grouped();
  const groupedMs = await timesOf(tries, grouped);
  const wholeMs = await timesOf(tries, () => sales.aggregate({ aggregates, deadlineMs: 60_000 }));
  const longestGetMs = await longestDuring(grouped, () => sales.get(keyOf(0)));
  await client.close();
  await cluster.stop();
  const lineSchema = z.object({
    group: z.tuple([z.string()]).or(z.record(z.string(), z.string())),
    ...{ count: z.number(), sum: z.number(), min: z.number(), max: z.number() },
  });
  const lines = first.groups.map((given): Line => {
    const { group, count, sum, min, max } = lineSchema.parse(given);
    return [Object.values(group)[0] ?? "", count, sum, min, max];
  });
  return { groupedMs, wholeMs, longestGetMs, lines: lines.sort(byTeam) };
}

async function measurePostgres(rows: number, tries: number, cleanup: Cleanup): Promise<Measured> {
  const postgres = await startPostgres(cleanup);
  const last = rows - 1;
  await postgres.ask(
    `create table ${table} (id text primary key, doc jsonb not null);
     insert into ${table} select 'sale' || lpad(n::text, 9, '0'),
       jsonb_build_object('team', 'team' || (n::bigint * 7919) % ${groups}, 'amount', (n::bigint * 31) % 1000)
       from generate_series(0, ${last}) n;`,
  );
  await postgres.ask(`vacuum analyze ${table}`);
  const amount = "(doc->>'amount')::float8";
  const results = `count(*), sum(${amount}), min(${amount}), max(${amount})`;
  const grouped = `select doc->>'team', ${results} from ${table} group by 1`;
  const one = "set max_parallel_workers_per_gather = 0;";
  const text = await postgres.ask(`${one} ${grouped}`);
  const groupedMs = await timedBy(postgres.ask, tries, `${one} explain (analyze, timing off) ${grouped}`);
  const wholeMs = await timedBy(
    postgres.ask,
    tries,
    `${one} explain (analyze, timing off) select ${results} from ${table}`,
  );
  const lines = text
    .trim()
    .split("\n")
    .map((line): Line => {
      const [team = "", ...numbers] = line.split("|");
      const [count = 0, sum = 0, min = 0, max = 0] = numbers.map(Number);
      return [team, count, sum, min, max];
    });
  return { groupedMs, wholeMs, lines: lines.sort(byTeam) };
}

/** Uses the server's execution time, which excludes `psql` start-up. */
async function timedBy(ask: (sql: string) => Promise<string>, tries: number, sql: string): Promise<number[]> {
  const times: number[] = [];
  for (let left = tries; left > 0; left--) {
    const found = /Execution Time: ([0-9.]+) ms/.exec(await ask(sql))?.[1];
    if (found === undefined) throw new Error("PostgreSQL reported no execution time");
    times.push(Number(found));
  }
  return times;
}

async function longestDuring(work: () => Promise<unknown>, ask: () => Promise<unknown>): Promise<number> {
  let isDone = false;
  const working = work().finally(() => {
    isDone = true;
  });
  let longestMs = 0;
  while (!isDone) longestMs = Math.max(longestMs, ...(await timesOf(1, ask)));
  await working;
  return longestMs;
}

async function timesOf(tries: number, work: () => Promise<unknown>): Promise<number[]> {
  const times: number[] = [];
  for (let left = tries; left > 0; left--) {
    const begunMs = performance.now();
    await work();
    times.push(performance.now() - begunMs);
  }
  return times;
}

function byTeam([a]: Line, [b]: Line): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

await runBench(
  {
    name: "bench aggregate",
    hasNodes: true,
    description: "Times a large aggregate in Foreshard and PostgreSQL 15, and compares the results.",
    argument: { name: "[rows]", description: `number of rows (default: ${defaultRows})` },
    tries: 5,
  },
  bench,
);
