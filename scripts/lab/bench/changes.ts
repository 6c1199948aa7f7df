#!/usr/bin/env node

// Benchmarks change publication: the delay from a write's acknowledgement to its delivery, and the overhead on writes.
// Two identical tables, one of them published, are written alternately so that background load affects both.

import { connect as connectNats } from "nats";
import type { Client } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import type { Cleanup } from "../live/cleanup.js";
import { loadAverage, median, printProgress, printResults, quantile } from "../live/figures.js";
import { nodeLimitsOf } from "../live/node-limits.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { Generator, type Pace } from "../load/generator.js";
import { tableCaller } from "../load/peers/library.js";
import type { Caller } from "../load/peers/peer.js";
import { summarize } from "../load/statistics.js";
import { puts } from "../load/workloads.js";
import { type BenchOptions, runBench } from "./options.js";

const fragments = 16;
const rows = 2_000;
const valueBytes = 500;
const [published, unpublished] = ["told", "untold"];
const allThereMs = 30_000;
const warmSeconds = 4;
const turnSeconds = 2;

const paces = [
  { name: "20 writes a second", rate: 20, isPaced: true },
  { name: "1,000 writes a second", rate: 1000, isPaced: true },
  { name: "128 writers, unthrottled", callers: 128 },
] as const;

interface Turn {
  readonly perSecond: number;
  readonly medianMs: number;
}

interface Measured {
  readonly pace: (typeof paces)[number];
  readonly told: readonly Turn[];
  readonly untold: readonly Turn[];
  readonly delaysMs: readonly number[];
}

async function changes({ tries, isJson, ...choice }: BenchOptions, cleanup: Cleanup): Promise<boolean> {
  const cluster = await TrialCluster.run(cleanup, {
    nodes: 3,
    restart: "never",
    ...nodeLimitsOf(choice),
  });
  const client = await cluster.client(cleanup);
  for (const name of [published, unpublished]) await client.admin.createTable({ name, fragments });
  const { stream } = await client.admin.publishChanges({ table: published });
  const arrivals = await readStream(cluster, stream, cleanup);
  const answers = new Map<string, number>();
  for (const table of [published, unpublished]) await write(client, table, { callers: 128 }, warmSeconds, answers);
  const measured: Measured[] = [];
  for (const pace of paces) {
    const turns: { readonly [table: string]: Turn[] } = { told: [], untold: [] };
    answers.clear();
    for (let at = 0; at < tries; at++)
      for (const table of at % 2 === 0 ? [published, unpublished] : [unpublished, published])
        turns[table]?.push(await write(client, table, pace, turnSeconds, answers));
    await until(() => [...answers.keys()].every((id) => arrivals.has(id)), allThereMs, 50);
    const delaysMs = [...answers].map(
      ([id, answeredMs]) => (arrivals.get(id) ?? Number.POSITIVE_INFINITY) - answeredMs,
    );
    measured.push({ pace, told: turns.told ?? [], untold: turns.untold ?? [], delaysMs });
    printProgress(`${pace.name}: measured`);
  }
  await cluster.stop();
  const missing = measured.flatMap(({ delaysMs }) => delaysMs).filter((ms) => !Number.isFinite(ms)).length;
  printResults(
    isJson,
    ["load", "delivery delay: p50, p99", "write latency: published, unpublished", "writes/s: published, unpublished"],
    [
      ...measured.map(({ pace, delaysMs, ...turns }) => [
        pace.name,
        `${ms(quantile(delaysMs, 0.5))}, ${ms(quantile(delaysMs, 0.99))}`,
        compared(turns, ({ medianMs }) => medianMs, 2),
        compared(turns, ({ perSecond }) => perSecond, 0),
      ]),
      ["missing changes", String(missing), "load average", loadAverage().toFixed(1)],
    ],
    { measured: measured.map(({ delaysMs, ...rest }) => ({ ...rest, medianMs: quantile(delaysMs, 0.5) })), missing },
  );
  return missing === 0;
}

/** Records arrival times by message id (version and key). Bodies are not decoded, as that would slow the writers. */
async function readStream(cluster: TrialCluster, stream: string, cleanup: Cleanup): Promise<Map<string, number>> {
  const nats = await connectNats({ ...cluster.login, servers: [...cluster.login.servers] });
  cleanup.later(() => nats.close());
  const arrivals = new Map<string, number>();
  const consumer = await nats.jetstream({ domain: "changes" }).consumers.get(stream);
  const messages = await consumer.consume({
    callback: ({ headers }) => arrivals.set(headers?.get("Nats-Msg-Id") ?? "", performance.now()),
  });
  cleanup.later(() => messages.close());
  return arrivals;
}

async function write(
  client: Client,
  table: string,
  pace: Pace,
  seconds: number,
  answers: Map<string, number>,
): Promise<Turn> {
  const put: Caller["put"] = async (key, doc) => {
    const { version } = await client.table(table).put(key, doc);
    if (table === published) answers.set(`${version}.${key}`, performance.now());
  };
  const generator = new Generator([{ ...tableCaller(client, table), put }], { rows, documents: valueBytes });
  const { goodput, p50Ms, firstError } = summarize(await generator.run(puts, { ...pace, seconds }));
  if (firstError !== undefined) throw new Error(`a write failed: ${firstError}`);
  return { perSecond: goodput, medianMs: p50Ms };
}

function ms(value: number | undefined): string {
  return `${(value ?? Number.NaN).toFixed(0)} ms`;
}

function compared(turns: Pick<Measured, "told" | "untold">, of: (turn: Turn) => number, digits: number): string {
  const [one, other] = [median(turns.told.map(of)) ?? Number.NaN, median(turns.untold.map(of)) ?? Number.NaN];
  const change = ((one / other - 1) * 100).toFixed(0);
  return `${one.toFixed(digits)}, ${other.toFixed(digits)} (${change} %)`;
}

await runBench(
  {
    name: "bench changes",
    hasNodes: true,
    description: "Measures the delivery delay of published changes and the effect of publishing on writes.",
    tries: 5,
  },
  changes,
);
