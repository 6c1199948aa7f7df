#!/usr/bin/env node

// Runs seeded random filters and orderings on a table without indexes, on one of two with different indexes, and on
// a real MongoDB. Exits with 0 only if all return the same rows in the same order. Rows are rewritten between the queries, so
// that index maintenance is checked too.

import { inspect, isDeepStrictEqual } from "node:util";
import { Command } from "commander";
import type { Collection } from "mongodb";
import type { Client, PageOptions, Table } from "../../../cluster/client/index.js";
import { type Random, seededRandom } from "../../../src/base/kernel/random.js";
import { wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { printChecked, printProgress } from "../live/figures.js";
import { forEachOf } from "../live/loops.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { connectMongo, mongodArguments, mongoMissing } from "../load/peers/mongodb.js";
import { startServers } from "../load/peers/server.js";
import { drawFilter, drawListing, drawOrder, indexSets } from "../workload/listings.js";
import type { Doc } from "../workload/order-model.js";
import { pick } from "../workload/scenario.js";
import { mongoFilter, mongoSort } from "./mongodb/translate.js";

const options = new Command("check mongodb")
  .description("Compares random queries with and without indexes, and with MongoDB. Needs mongod on the PATH.")
  .option("--queries <count>", "filters and orderings to compare", wholeNumber, 10_000)
  .option("--seed <number>", "seed of the rows and queries", wholeNumber, 1)
  .option("--json", "print the results as JSON")
  .allowExcessArguments(false)
  .parse()
  .opts<{ queries: number; seed: number; json?: true }>();

const keys = Array.from({ length: 64 }, (_, at) => `k${100 + at}`);
const splitAt = ["k124"];
const queriesPerRound = 100;
const rewritesPerRound = 12;
const concurrency = 8;
const deadlineMs = 60_000;
const shownDifferences = 5;

interface Stores {
  /** The first has no indexes. */
  readonly tables: readonly Table[];
  readonly mongo: Collection<{ _id: string }>;
}

async function check(cleanup: Cleanup): Promise<boolean> {
  const { mongo, version } = await startMongo(cleanup);
  const cluster = await TrialCluster.run(cleanup, { nodes: 1, more: ["--forecasters", "0"] });
  cleanup.later(() => cluster.stop());
  const stores = { mongo, tables: await createTables(await cluster.client(cleanup)) };
  const counts = { differing: 0, selective: 0, explained: 0, indexed: 0 };
  const rows = seededRandom(options.seed).fork("rows");
  for (let first = 0; first < options.queries; first += queriesPerRound) {
    await write(stores, rows, first === 0 ? keys : Array.from({ length: rewritesPerRound }, () => pick(rows, keys)));
    await forEachOf(Math.min(queriesPerRound, options.queries - first), concurrency, async (at) => {
      const random = seededRandom(options.seed).fork(`query ${first + at}`);
      const query = { filter: drawFilter(random), orderBy: random.next() < 0.7 ? drawOrder(random) : [] };
      const pipeline = [{ $match: mongoFilter(query.filter) }, ...mongoSort(query.orderBy)];
      const expected = (await mongo.aggregate(pipeline).toArray()).map(({ _id }) => _id);
      // Half of the queries need a cursor.
      const page = {
        ...query,
        limit: Math.max(1, Math.ceil(expected.length / pick(random, [1, 1, 2, 3]))),
        deadlineMs,
      };
      const [plain, ...others] = stores.tables as [Table, ...Table[]];
      const withIndexes = pick(random, others);
      const found = await Promise.all([plain, withIndexes].map((table) => readKeys(table, page)));
      if (expected.length > 0 && expected.length < keys.length) counts.selective++;
      if (found.some((one) => !isDeepStrictEqual(one, expected)) && ++counts.differing <= shownDifferences)
        printProgress(`query ${first + at}: ${text(page)}\n  MongoDB: ${expected}\n  ${found.join("\n  ")}`);
      if (at % 10 !== 0) return;
      counts.explained++;
      if ((await withIndexes.explain(page)).indexes.length > 0) counts.indexed++;
    });
    if ((first + queriesPerRound) % 1000 === 0) printProgress(`${first + queriesPerRound} queries compared`);
  }
  const { differing, selective, explained, indexed } = counts;
  return printChecked(
    options.json === true,
    [
      [
        "queries that differ",
        `${differing} of ${options.queries} (seed ${options.seed}, MongoDB ${version})`,
        differing === 0,
      ],
      ["queries that select some rows", String(selective), selective > options.queries / 3],
      ["queries that use an index", `${indexed} of a sample of ${explained}`, indexed > explained / 3],
    ],
    { queries: options.queries, seed: options.seed, version, ...counts },
  );
}

async function startMongo(cleanup: Cleanup): Promise<{ mongo: Stores["mongo"]; version: string }> {
  const missing = await mongoMissing();
  if (missing !== undefined) throw new Error(missing);
  const { address } = await startServers(cleanup, "mongod", 1, mongodArguments, ({ port }) => port);
  const client = await connectMongo(address);
  cleanup.later(() => client.close());
  const { version } = await client.db().admin().buildInfo();
  return { mongo: client.db("check").collection("listings"), version };
}

async function createTables(client: Client): Promise<readonly Table[]> {
  const tables: Table[] = [];
  for (const [at, indexes] of [[], ...indexSets].entries()) {
    const name = `listings${at}`;
    await client.admin.createTable({ name, partitioning: "range", splitAt });
    await Promise.all(indexes.map((index, id) => client.admin.createIndex({ table: name, name: `i${id}`, ...index })));
    tables.push(client.table(name));
  }
  return tables;
}

async function write({ tables, mongo }: Stores, random: Random, chosen: readonly string[]): Promise<void> {
  const rows = [...new Set(chosen)].map((key): [string, Doc] => [key, drawListing(random)]);
  await Promise.all(
    rows.flatMap(([key, doc]) => [
      mongo.replaceOne({ _id: key }, doc, { upsert: true }),
      ...tables.map((table) => table.put(key, doc, { deadlineMs })),
    ]),
  );
}

async function readKeys(table: Table, page: PageOptions): Promise<readonly unknown[]> {
  const found: unknown[] = [];
  for await (const { key } of table.scan({ ...page, fields: ["_"], maxRows: 2 * keys.length })) found.push(key);
  return found;
}

function text(value: unknown): string {
  return inspect(value, { depth: null, breakLength: Number.POSITIVE_INFINITY, compact: true, maxStringLength: 20 });
}

await runTrial(check);
