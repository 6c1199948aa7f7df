// Generates the random operations of the key clients.
// - Written values are unique, so a read identifies the write it observed.
// - The key set is small and fixed, so scans and counts can be checked against all keys.

import type { Random } from "../../../../src/base/kernel/random.js";
import type { Entry, Fields, Input, Key, Level, Step } from "./history.js";

export interface WorkloadTable {
  readonly name: string;
  readonly partitioning: "hash" | "range";
  /** Number of partition keys, which are strings in a hash table and numbers in a range table. */
  readonly partitions: number;
  /** Number of sort keys (0 to `sorts` - 1) under each partition key; 0 if the table has no sort key. */
  readonly sorts: number;
}

export interface PlanOptions {
  readonly tables: readonly WorkloadTable[];
  /** Share of operations that go to the first partition of the first table. */
  readonly hot: number;
  readonly maxStaleMs: number;
  /** Share of reads that need not be strong. */
  readonly relaxed: number;
}

/** A request and its description for the checkers. */
export interface Plan {
  readonly table: string;
  readonly op: string;
  readonly body: Readonly<Record<string, unknown>>;
  readonly input: Input;
}

export interface Plans {
  next(client: number): Plan;
  /** Remembers the versions that an operation has seen, for later conditional writes. */
  learn(entry: Entry): void;
  /** Strong reads of every key, for the end of a run. */
  finalReads(): readonly Plan[];
}

/** A row's table and logical key. */
interface Place {
  readonly table: WorkloadTable;
  readonly partition: number;
  readonly sort: number | undefined;
}

type Chooser = (client: number) => Plan;

const finalBatch = 20;

export function createPlans(random: Random, options: PlanOptions): Plans {
  const known = new Map<Key, number>();
  let texts = 0;
  let requests = 0;

  const menu: readonly (readonly [number, Chooser])[] = [
    [30, planGet],
    [6, planGetMany],
    [16, (client) => planWrite(client, "put")],
    [6, (client) => planWrite(client, "insert")],
    [12, (client) => planWrite(client, "update")],
    [8, (client) => planWrite(client, "delete")],
    [8, planConditional],
    [8, planBatch],
    [4, planScan],
    [3, planCount],
  ];
  const total = menu.reduce((sum, [weight]) => sum + weight, 0);

  function text(client: number): string {
    return `${client}.${++texts}`;
  }
  function saw(key: Key, version = 0): void {
    known.set(key, Math.max(version, known.get(key) ?? 0));
  }
  function tableAny(): WorkloadTable {
    return pick(options.tables);
  }
  function pick<T>(list: readonly T[]): T {
    const chosen = list[random.below(list.length)];
    if (chosen === undefined) throw new Error("a workload needs tables and keys");
    return chosen;
  }
  function placeAny(): Place {
    const hot = random.next() < options.hot;
    const table = hot ? (options.tables[0] ?? tableAny()) : tableAny();
    return placeIn(table, hot ? 0 : random.below(table.partitions));
  }
  function placeIn(table: WorkloadTable, partition: number): Place {
    return { table, partition, sort: table.sorts === 0 ? undefined : random.below(table.sorts) };
  }
  function levelAny(): How {
    if (random.next() >= options.relaxed) return strong;
    if (random.next() < 0.3) return { level: "any", maxStaleMs: 0 };
    return { level: "bounded", maxStaleMs: options.maxStaleMs };
  }

  function planGet(): Plan {
    const place = placeAny();
    const how = levelAny();
    const input: Input = { op: "get", key: keyOf(place), ...how };
    return { table: place.table.name, op: "get", body: { key: userKey(place), ...asked(how) }, input };
  }
  function planGetMany(): Plan {
    const table = tableAny();
    const places = Array.from({ length: 1 + random.below(6) }, () => placeIn(table, random.below(table.partitions)));
    return manyOf(table, places, levelAny());
  }
  function writeOf(table: WorkloadTable, op: string, steps: readonly Step[], body: Plan["body"]): Plan {
    const requestId = `w${++requests}-${random.hex(4)}`;
    const maySpan = steps.length > 1 && table.partitioning === "range";
    const input = { op: "write", steps, requestId, ...(maySpan && { maySpan }) } as const;
    return { table: table.name, op, body: { ...body, requestId }, input };
  }
  function fieldsFor(act: Step["act"], client: number): Fields {
    if (act === "delete") return {};
    if (act === "update") return random.next() < 0.5 ? { a: text(client) } : { b: text(client) };
    return { a: text(client), b: text(client) };
  }
  function planWrite(client: number, act: Step["act"]): Plan {
    const place = placeAny();
    const fields = fieldsFor(act, client);
    const body = { key: userKey(place), ...documentFor(act, fields) };
    return writeOf(place.table, act, [{ key: keyOf(place), act, fields }], body);
  }
  function planConditional(client: number): Plan {
    const place = placeAny();
    const key = keyOf(place);
    const act = random.next() < 0.7 ? "put" : random.next() < 0.5 ? "update" : "delete";
    const ifVersion = random.next() < 0.1 ? 0 : (known.get(key) ?? 0);
    const fields = fieldsFor(act, client);
    const body = { key: userKey(place), ifVersion, ...documentFor(act, fields) };
    return writeOf(place.table, act, [{ key, act, fields, ifVersion }], body);
  }
  function planBatch(client: number): Plan {
    const sorted = options.tables.filter((table) => table.sorts > 1);
    if (sorted.length === 0) return planWrite(client, "put");
    const table = pick(sorted);
    const partition = random.next() < options.hot ? 0 : random.below(table.partitions);
    const sorts = new Set(Array.from({ length: 2 + random.below(4) }, () => random.below(table.sorts)));
    const steps: Step[] = [];
    const ops: object[] = [];
    for (const sort of sorts) {
      const place: Place = { table, partition, sort };
      const act = random.next() < 0.8 ? "put" : "delete";
      const fields = fieldsFor(act, client);
      steps.push({ key: keyOf(place), act, fields });
      ops.push({ op: act, key: userKey(place), ...documentFor(act, fields) });
    }
    return writeOf(table, "batch", steps, { ops });
  }
  function rangeOf(table: WorkloadTable, partition: number | undefined): Place[] {
    return allPlaces(table).filter((place) => partition === undefined || place.partition === partition);
  }
  function planScan(): Plan {
    const { table, partition, body } = rangeAny();
    const how = levelAny();
    const reverse = random.next() < 0.3;
    const places = rangeOf(table, partition);
    if (reverse) places.reverse();
    const limit = random.next() < 0.5 ? 3 + random.below(10) : 1000;
    const input: Input = { op: "scan", keys: places.map(keyOf), ...how };
    return {
      table: table.name,
      op: "scan",
      body: { ...body, ...filterForAll(), limit, reverse, ...asked(how) },
      input,
    };
  }
  function planCount(): Plan {
    const { table, partition, body } = rangeAny();
    const how = levelAny();
    const input: Input = { op: "count", keys: rangeOf(table, partition).map(keyOf), ...how };
    const aggregates = [{ fn: "count", as: "n" }];
    return {
      table: table.name,
      op: "aggregate",
      body: { ...body, ...filterForAll(), aggregates, ...asked(how) },
      input,
    };
  }
  /** Sometimes adds a filter that matches every row, to exercise an index if there is one. */
  function filterForAll(): object {
    return texts % 2 === 0 ? {} : { filter: { a: { ge: "" } } };
  }
  /** Chooses one partition or a whole range table. A full scan of a hash table is not in key order. */
  function rangeAny(): { table: WorkloadTable; partition: number | undefined; body: object } {
    const table = tableAny();
    if (table.partitioning === "range" && random.next() < 0.6) return { table, partition: undefined, body: {} };
    const partition = random.below(table.partitions);
    return { table, partition, body: { partition: userPartition(table, partition) } };
  }

  return {
    next(client) {
      let at = random.below(total);
      for (const [weight, plan] of menu) {
        if (at < weight) return plan(client);
        at -= weight;
      }
      return planGet();
    },
    learn({ input, output }) {
      if (output.op === "scan") for (const row of output.rows) saw(row.key, row.version);
      else if (output.op === "rows" && input.op === "get") saw(input.key, output.rows[0]?.version);
      else if (output.op === "versions" && input.op === "write")
        for (const [at, { key, act }] of input.steps.entries()) if (act !== "delete") saw(key, output.versions[at]);
    },
    finalReads() {
      return options.tables.flatMap((table) => {
        const places = allPlaces(table);
        const batches = Array.from({ length: Math.ceil(places.length / finalBatch) }, (_, at) =>
          places.slice(at * finalBatch, (at + 1) * finalBatch),
        );
        return batches.map((batch) => manyOf(table, batch, strong));
      });
    },
  };
}

interface How {
  readonly level: Level;
  readonly maxStaleMs: number;
}
const strong: How = { level: "strong", maxStaleMs: 0 };

/** The request fields for a read level. */
function asked({ level, maxStaleMs }: How): object {
  return level === "bounded" ? { level, maxStaleMs } : { level };
}

function manyOf(table: WorkloadTable, places: readonly Place[], how: How): Plan {
  const input: Input = { op: "getMany", keys: places.map(keyOf), ...how };
  return { table: table.name, op: "getMany", body: { keys: places.map(userKey), ...asked(how) }, input };
}

function documentFor(act: Step["act"], fields: Fields): object {
  if (act === "delete") return {};
  return act === "update" ? { patch: fields } : { doc: fields };
}

/** All keys of a table, ordered by partition and sort key. */
function allPlaces(table: WorkloadTable): Place[] {
  const places: Place[] = [];
  for (let partition = 0; partition < table.partitions; partition++) {
    if (table.sorts === 0) places.push({ table, partition, sort: undefined });
    for (let sort = 0; sort < table.sorts; sort++) places.push({ table, partition, sort });
  }
  return places;
}

function userPartition(table: WorkloadTable, partition: number): string | number {
  return table.partitioning === "hash" ? `p${partition}` : partition;
}

function userKey({ table, partition, sort }: Place): unknown {
  const first = userPartition(table, partition);
  return sort === undefined ? first : [first, sort];
}

function keyOf({ table, partition, sort }: Place): Key {
  return spellKey(table.name, userPartition(table, partition), sort);
}

/** Converts a key in a reply to a history key. */
export function keyFromAnswer(table: string, key: unknown): Key {
  return Array.isArray(key) ? spellKey(table, String(key[0]), Number(key[1])) : spellKey(table, String(key), undefined);
}

function spellKey(table: string, partition: string | number, sort: number | undefined): Key {
  return sort === undefined ? `${table}/${partition}` : `${table}/${partition}/${sort}`;
}
