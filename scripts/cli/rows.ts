// Implements `foreshard put|get|delete|scan|aggregate|watch`.

import type { Command } from "commander";
import type { Client, GetOptions, RangeOptions, Row, ScanOptions } from "../../cluster/client/index.js";
import { listWarnings } from "../../cluster/client/list-sample.js";
import {
  aggregateArgument,
  documentArgument,
  filterOf,
  gather,
  groupArguments,
  keyArgument,
  listArgument,
  orderArguments,
} from "./arguments.js";
import { exitCodes, UsageError } from "./failure.js";
import { countRows } from "./long-operation.js";
import { cellText, jsonText, note, write, writeJson, writeTable } from "./output.js";
import { acting, type CommonOptions, deadlineOf, milliseconds, positive, withClient, withCommon } from "./session.js";
import { keyText } from "./tables.js";
import { visible } from "./terminal.js";

interface ReadFlags extends CommonOptions {
  readonly level?: string;
  readonly maxStale?: number;
}
export interface RangeFlags extends ReadFlags {
  readonly partition?: string;
  readonly from?: string;
  readonly to?: string;
  readonly prefix?: string;
  readonly where?: string[];
  readonly filter?: string;
  readonly explain?: boolean;
}
interface ScanFlags extends RangeFlags {
  readonly limit?: number;
  readonly all?: boolean;
  readonly reverse?: boolean;
  readonly orderBy?: string[];
  readonly caseInsensitive?: boolean;
  readonly fields?: string;
}
interface AggregateFlags extends RangeFlags {
  readonly by?: string;
  readonly timeZone?: string;
}
interface WriteFlags extends CommonOptions {
  readonly ifVersion?: number;
  readonly insert?: boolean;
  readonly merge?: boolean;
}

const shownByDefault = 100;
const pageRows = 1000;

export function addRowCommands(program: Command): void {
  withCommon(program.command("put").argument("<table>").argument("<key>").argument("<document>", "a JSON object"))
    .description("write a row")
    .option("--insert", "only if there is no such row yet")
    .option("--merge", "merge into the existing row (RFC 7386) instead of replacing it")
    .option("--if-version <version>", "only if the row has this version; 0 = only if there is none", wholeNumber)
    .action(acting(put));
  reading(withCommon(program.command("get").argument("<table>").argument("<key...>")))
    .description("read rows by key")
    .option("--fields <paths>", "only these fields, comma-separated")
    .action(acting(get));
  withCommon(program.command("delete").argument("<table>").argument("<key>"))
    .description("delete a row")
    .option("--if-version <version>", "only if the row has this version", wholeNumber)
    .action(acting(remove));
  ranging(withCommon(program.command("scan").argument("<table>")))
    .description("read rows in key order, or in the order of fields")
    .option("--limit <rows>", `how many rows to show (default: ${shownByDefault})`, positive("--limit"))
    .option("--all", "show all rows")
    .option("--reverse", "scan in descending order")
    .option(
      "--order-by <fields>",
      "sort by these fields, comma-separated; amount:desc sorts in descending order",
      gather,
    )
    .option("--case-insensitive", "with --order-by, sort strings regardless of case")
    .option("--fields <paths>", "only these fields, comma-separated")
    .option("--explain", "show the plan instead of the rows; with --order-by, also the rows that one page examines")
    .action(acting(scan));
  ranging(withCommon(program.command("count").argument("<table>")))
    .description("count the rows that match; without --deadline, takes as long as it needs")
    .action(acting(count));
  ranging(
    withCommon(
      program
        .command("aggregate")
        .argument("<table>")
        .argument("<aggregates...>", "count, sum:field, avg:field:name …"),
    ),
  )
    .description("count, sum, min, max and avg over rows; without --deadline, takes as long as it needs")
    .option(
      "--by <fields>",
      "group by these fields or @tenant, @partition, @sort, comma-separated; created:day groups by minute, hour, day, week, month or year, and tags:each by the elements of a list",
    )
    .option("--time-zone <name>", "time zone of the time buckets, such as Europe/Oslo (default: UTC)")
    .option("--explain", "show which indexes would be used and why, without running the query")
    .action(acting(aggregate));
  withCommon(program.command("watch").argument("<table>"))
    .description("follow the changes of a table, one JSON line each")
    .option("--cursor <cursor>", "resume from the cursor of an earlier watch")
    .option(
      "--where <condition>",
      'condition such as "age >= 18", with = != < <= > >= ^= (prefix) ~= (contains); repeat to combine with "and"',
      gather,
    )
    .option("--filter <json>", "only rows that match this filter")
    .option("--unmatched", "also report writes outside the filter, with doc null, to notice rows that leave it")
    .option("--count <changes>", "exit after this many changes", positive("--count"))
    .action(acting(watch));
}

function reading(command: Command): Command {
  return command
    .option("--level <level>", "strong (default), bounded or any")
    .option("--max-stale <ms>", "maximum staleness with --level bounded", milliseconds("--max-stale"));
}

export function ranging(command: Command): Command {
  return selecting(reading(command));
}

export function selecting(command: Command): Command {
  return command
    .option("--partition <key>", "only rows with this partition key; other bounds then apply to the sort key")
    .option("--from <key>", "start key (inclusive)")
    .option("--to <key>", "end key (exclusive)")
    .option("--prefix <key>", "only keys with this prefix")
    .option(
      "--where <condition>",
      'condition such as "age >= 18", with = != < <= > >= ^= (prefix) ~= (contains); repeat to combine with "and"',
      gather,
    )
    .option("--filter <json>", "only rows that match this filter");
}

function wholeNumber(text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new UsageError(`--if-version must be a whole number, not ${JSON.stringify(text)}`);
}

function readOptions({ level, maxStale, ...rest }: ReadFlags): GetOptions {
  if (level !== undefined && level !== "strong" && level !== "bounded" && level !== "any")
    throw new UsageError("--level must be strong, bounded or any");
  if (level === "bounded" && maxStale === undefined) throw new UsageError("--level bounded needs --max-stale MS");
  return {
    ...(level === undefined ? {} : { level }),
    ...(maxStale === undefined ? {} : { maxStaleMs: maxStale }),
    ...deadlineOf(rest),
  };
}

export function rangeOptions(flags: RangeFlags): RangeOptions {
  const filter = filterOf(flags.where, flags.filter);
  return {
    ...readOptions(flags),
    ...(flags.partition === undefined ? {} : { partition: keyArgument(flags.partition) }),
    ...(flags.from === undefined ? {} : { from: keyArgument(flags.from) }),
    ...(flags.to === undefined ? {} : { to: keyArgument(flags.to) }),
    ...(flags.prefix === undefined ? {} : { prefix: keyArgument(flags.prefix) }),
    ...(filter === undefined ? {} : { filter }),
  };
}

async function put(table: string, key: string, text: string, flags: WriteFlags): Promise<void> {
  if (flags.insert === true && flags.merge === true)
    throw new UsageError("--insert and --merge cannot be used together");
  const doc = documentArgument(text, "the document");
  const options = { ...(flags.ifVersion === undefined ? {} : { ifVersion: flags.ifVersion }), ...deadlineOf(flags) };
  const written = await withClient(flags, (client) => {
    const rows = client.table(table);
    if (flags.insert === true) return rows.insert(keyArgument(key), doc, options);
    return flags.merge === true
      ? rows.update(keyArgument(key), doc, options)
      : rows.put(keyArgument(key), doc, options);
  });
  await (flags.json === true ? writeJson(written) : write(`version ${written.version}\n`));
}

async function get(table: string, keys: readonly string[], flags: ScanFlags): Promise<void> {
  const options = { ...readOptions(flags), ...fieldsOf(flags) };
  const rows = await withClient(flags, (client) => client.table(table).getMany(keys.map(keyArgument), options));
  if (flags.json === true) await writeJson(keys.length === 1 ? { row: rows[0] ?? null } : { rows });
  else for (const row of rows) if (row !== null) await writeRow(row);
  const missing = keys.filter((_, index) => rows[index] === null);
  if (missing.length === 0) return;
  process.exitCode = exitCodes.fault;
  if (flags.json !== true) note(`no row ${missing.join(", ")} in table ${table}`);
}

function fieldsOf({ fields }: { readonly fields?: string }): { fields?: string[] } {
  return fields === undefined ? {} : { fields: listArgument(fields) };
}

async function writeRow({ key, version, doc }: Row<object>): Promise<void> {
  await write(`${keyText(key)}\t${version}\t${jsonText(doc)}\n`);
}

async function remove(table: string, key: string, flags: WriteFlags): Promise<void> {
  const options = { ...(flags.ifVersion === undefined ? {} : { ifVersion: flags.ifVersion }), ...deadlineOf(flags) };
  const gone = await withClient(flags, (client) => client.table(table).delete(keyArgument(key), options));
  await (flags.json === true ? writeJson(gone) : write(`deleted at version ${gone.version}\n`));
}

/** Prints the query plan. */
async function explain(table: string, flags: RangeFlags): Promise<void> {
  const filter = filterOf(flags.where, flags.filter);
  const plan = await withClient(flags, (client) => client.cluster.explain(table, filter));
  await (flags.json === true ? writeJson(plan) : write(`${plan.why}\n`));
}

async function explainPage(table: string, options: ScanOptions, flags: ScanFlags): Promise<void> {
  const plan = await withClient(flags, (client) => client.table(table).explain(options));
  if (flags.json === true) return writeJson(plan);
  await write(`${plan.why}\n`);
  await writeTable(
    ["FRAGMENT", "ROWS EXAMINED", "INDEX ENTRIES", "INDEXES"],
    plan.fragments.map((one) => [one.fragment, one.rowsExamined, one.entriesRead, one.indexes.join(", ")].map(String)),
  );
}

function orderOptions({ orderBy, reverse, caseInsensitive }: ScanFlags): Pick<ScanOptions, "orderBy" | "reverse"> {
  if (orderBy === undefined) {
    if (caseInsensitive === true) throw new UsageError("--case-insensitive needs --order-by");
    return reverse === true ? { reverse } : {};
  }
  const fields = orderBy.flatMap(orderArguments);
  if (reverse === true && fields.some(({ direction }) => direction !== undefined))
    throw new UsageError(`give either --reverse or the direction in --order-by ${orderBy.join()}`);
  const defaults = {
    direction: reverse === true ? "desc" : "asc",
    ...(caseInsensitive && { caseInsensitive }),
  } as const;
  return { orderBy: fields.map((field) => ({ ...defaults, ...field })) };
}

/** A path that runs into a list is valid, but rarely means what the user intended. */
export async function warnOfLists(client: Client, table: string, query: object): Promise<void> {
  const warnings = await listWarnings({ ...query }, (sample) => client.table(table).page(sample));
  for (const warning of warnings) note(`warning: ${visible(warning)}`);
}

async function scan(table: string, flags: ScanFlags): Promise<void> {
  const order = orderOptions(flags);
  if (flags.explain === true && order.orderBy === undefined) return explain(table, flags);
  const maxRows = flags.all === true ? Number.POSITIVE_INFINITY : (flags.limit ?? shownByDefault);
  const options = {
    ...rangeOptions(flags),
    ...fieldsOf(flags),
    ...order,
    limit: Math.min(pageRows, maxRows),
  };
  if (flags.explain === true) return explainPage(table, options, flags);
  const shown = await withClient(flags, (client) => show(client, table, options, maxRows, flags.json === true));
  if (shown.more) note(`${shown.rows} rows shown, there are more: see them with --all or --limit`);
}

async function show(
  client: Client,
  table: string,
  options: RangeOptions & { limit: number },
  maxRows: number,
  json: boolean,
): Promise<{ rows: number; more: boolean }> {
  await warnOfLists(client, table, options);
  let rows = 0;
  const { onProgress, clear } = countRows(!json, "rows examined");
  // One more row tells whether there are more. On a page of its own, it could cost a second search of the table.
  const bounds = Number.isSafeInteger(maxRows + 1) && { maxRows: maxRows + 1, limit: options.limit + 1 };
  try {
    for await (const row of client.table(table).scan({ ...options, ...bounds, onProgress })) {
      if (rows === maxRows) return { rows, more: true };
      rows++;
      if (process.stdout.isTTY) clear();
      await (json ? writeJson(row) : writeRow(row));
    }
  } finally {
    clear();
  }
  return { rows, more: false };
}

async function count(table: string, flags: RangeFlags): Promise<void> {
  const options = rangeOptions(flags);
  const { onProgress, clear } = countRows(flags.json !== true, "rows read");
  const rows = await withClient(flags, async (client) => {
    await warnOfLists(client, table, options);
    return client
      .table(table)
      .count({ ...options, onProgress })
      .finally(clear);
  });
  await (flags.json === true ? writeJson({ count: rows }) : write(`${rows}\n`));
}

async function aggregate(table: string, words: readonly string[], flags: AggregateFlags): Promise<void> {
  if (flags.explain === true) return explain(table, flags);
  const groupBy = groupArguments(flags.by ?? "", flags.timeZone);
  const columns = groupBy.map((term) => (typeof term === "string" ? term : term.as));
  const options = { ...rangeOptions(flags), aggregates: words.map(aggregateArgument), groupBy };
  const { onProgress, clear } = countRows(flags.json !== true, "rows read");
  const answer = await withClient(flags, async (client) => {
    await warnOfLists(client, table, options);
    return client
      .table(table)
      .aggregate({ ...options, onProgress })
      .finally(clear);
  });
  if (groupBy.includes("key") && answer.groups.every(({ group }) => Reflect.get(group, "key") == null))
    note("no document has a field named key; to group by the row's key, use --by @partition or --by @sort");
  if (flags.json === true) return writeJson(answer);
  const names = [...new Set(answer.groups.flatMap((group) => Object.keys(group)))].filter((name) => name !== "group");
  await writeTable(
    [...columns, ...names],
    answer.groups.map((row) => {
      const group = new Map(Object.entries(row.group));
      return [...columns.map((name) => cellText(group.get(name))), ...names.map((name) => cellText(row[name]))];
    }),
  );
}

async function watch(
  table: string,
  flags: RangeFlags & { cursor?: string; count?: number; unmatched?: boolean },
): Promise<void> {
  const filter = filterOf(flags.where, flags.filter);
  const stop = new AbortController();
  const end = (): void => stop.abort();
  process.once("SIGINT", end).once("SIGTERM", end);
  await withClient(flags, async (client) => {
    await warnOfLists(client, table, { filter });
    const feed = client.table(table).watch({
      signal: stop.signal,
      ...(flags.unmatched === true ? { unmatched: true } : {}),
      ...(flags.cursor === undefined ? {} : { cursor: flags.cursor }),
      ...(filter === undefined ? {} : { filter }),
    });
    let seen = 0;
    for await (const change of feed) {
      await writeJson(change);
      seen++;
      if (seen === flags.count) break;
    }
    if (feed.cursor !== undefined && flags.count === undefined) note(`resume with: --cursor ${feed.cursor}`);
  });
}
