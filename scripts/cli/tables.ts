// Implements `foreshard table create|alter|check|list|describe|drop`.

import { readFile } from "node:fs/promises";
import { type Command, Option } from "commander";
import type { AlterTableOptions } from "../../cluster/client/cluster-types.js";
import type {
  CheckSchemaOptions,
  CreateTableOptions,
  Key,
  KeyTypeName,
  RowCheck,
  TableInfo,
} from "../../cluster/client/index.js";
import { readDuration } from "../../src/base/text/duration.js";
import type { TenantKey } from "../../src/data/table/table.js";
import { isTenantKey, tenantKeyRule } from "../../src/data/table/tenant.js";
import { documentArgument, keyArgument, listArgument } from "./arguments.js";
import { exitCodes, UsageError } from "./failure.js";
import { countRows, interruptible } from "./long-operation.js";
import { commandOf } from "./operation-command.js";
import { jsonText, note, write, writeJson, writeList, writeTable } from "./output.js";
import { acting, type CommonOptions, deadlineOf, positive, withClient, withCommon } from "./session.js";
import { visible } from "./terminal.js";

interface CreateOptions extends CommonOptions {
  readonly range?: boolean;
  readonly key?: string;
  readonly fragments?: number;
  readonly split?: string;
  readonly replicas?: number;
  readonly tenantKey?: string;
  readonly partitionSplits?: boolean;
  readonly ttl?: string;
  readonly schema?: string;
  readonly check?: boolean;
}

const tenantKeyHelp = "what names the tenant: partition (the partition key), or prefix:/ (its text before /)";
const splitsHelp = "let a hash table be split between the sort keys of one partition key";
const noSplitsHelp = "keep each partition of a hash table in one fragment";
const schemaHelp = "JSON Schema of the documents: a file, or the JSON itself";
const ttlHelp = "default TTL of new rows, such as 90s, 1h or 30d";

const keyTypes: readonly KeyTypeName[] = ["string", "number", "date", "bytes", "tuple", "any"];

export function addTableCommands(program: Command): void {
  const table = program.command("table").description("create, alter, check, list, describe and drop tables");
  withCommon(commandOf(table, "createTable").argument("<name>"))
    .option("--range", "keep rows in key order (default: spread them by hash)")
    .option(
      "--key <types>",
      "key types: partition, or partition,sort (string, number, date, bytes, tuple, any; default: string)",
    )
    .option("--fragments <count>", "number of fragments of a hash table (default: 16)", positive("--fragments"))
    .option("--split <keys>", "split points of a range table: a JSON array or comma-separated keys")
    .option(
      "--replicas <count>",
      "replicas per fragment (default: 3, or as many as there are nodes)",
      positive("--replicas"),
    )
    .option("--tenant-key <part>", tenantKeyHelp)
    .option("--partition-splits", `${splitsHelp} (default: with a sort key and a tenant key)`)
    .option("--no-partition-splits", noSplitsHelp)
    .option("--ttl <duration>", `${ttlHelp} (default: none)`)
    .option("--schema <file>", schemaHelp)
    .action(acting(create));
  const altering = withCommon(commandOf(table, "alterTable").argument("<name>"))
    .option("--ttl <duration>", `${ttlHelp}, or none; existing rows keep their expiry`)
    .option("--replicas <count>", "replicas per fragment", positive("--replicas"))
    .option("--tenant-key <part>", `${tenantKeyHelp}, or none`)
    .option("--partition-splits", splitsHelp)
    .option("--no-partition-splits", noSplitsHelp)
    .option("--schema <file>", `${schemaHelp}, or none; existing rows that violate it are listed`)
    .option("--no-check", "with --schema, do not read the existing rows")
    .action(acting(alter));
  // Accepted so that the cluster rejects them with a remedy.
  for (const flags of ["--range", "--key <types>", "--fragments <count>", "--split <keys>"])
    altering.addOption(new Option(flags).hideHelp());
  withCommon(table.command("check").argument("<name>"))
    .description("list the rows that violate the table's schema")
    .option("--cursor <cursor>", "continue an interrupted check")
    .action(acting(check));
  withCommon(commandOf(table, "tables")).action(acting(list));
  withCommon(commandOf(table, "table").argument("<name>")).action(acting(describe));
  withCommon(commandOf(table, "dropTable").argument("<name>"))
    .option("--yes", "confirm the drop, which cannot be undone (required)")
    .option("--force", "do not wait for open transactions; their writes in other tables may be lost")
    .action(acting(drop));
}

async function create(name: string, options: CreateOptions): Promise<void> {
  const request: CreateTableOptions = {
    name,
    partitioning: options.range === true ? "range" : "hash",
    ...(options.key === undefined ? {} : { key: keyTypesOf(options.key) }),
    ...(options.fragments === undefined ? {} : { fragments: options.fragments }),
    ...(options.split === undefined ? {} : { splitAt: splitKeys(options.split) }),
    ...(options.replicas === undefined ? {} : { replicas: options.replicas }),
    ...(options.tenantKey === undefined ? {} : { tenantKey: tenantKeyOf(options.tenantKey) }),
    ...(options.partitionSplits !== undefined && { partitionSplits: options.partitionSplits }),
    ...(options.ttl === undefined || options.ttl === "none" ? {} : { ttlMs: ttlOf(options.ttl) }),
    ...(options.schema === undefined || options.schema === "none" ? {} : { schema: await schemaOf(options.schema) }),
    ...deadlineOf(options),
  };
  const made = await withClient(options, (client) => client.admin.createTable(request));
  if (options.json === true) return writeJson(made);
  const { table, fragments, replicas, copies = replicas } = made;
  const more = copies < replicas ? `, and ${replicas} once there are enough nodes` : "";
  await write(`table ${table} is ready: ${fragments} fragments, ${copies} replicas each${more}\n`);
}

async function alter(name: string, options: CreateOptions): Promise<void> {
  const { ttl, replicas, tenantKey, partitionSplits, schema, key, range, fragments, split } = options;
  const fixed = { key, partitioning: range, fragments, splitAt: split };
  if (
    [ttl, replicas, tenantKey, partitionSplits, schema, ...Object.values(fixed)].every((given) => given === undefined)
  )
    throw new UsageError("give at least one of --ttl, --replicas, --tenant-key, --schema and --partition-splits");
  const request: AlterTableOptions = {
    name,
    ...fixed,
    ...(ttl !== undefined && { ttlMs: ttl === "none" ? null : ttlOf(ttl) }),
    ...(replicas !== undefined && { replicas }),
    ...(tenantKey !== undefined && { tenantKey: tenantKey === "none" ? null : tenantKeyOf(tenantKey) }),
    ...(partitionSplits !== undefined && { partitionSplits }),
    ...(schema !== undefined && { schema: schema === "none" ? null : await schemaOf(schema) }),
    ...(options.check === false && { checkRows: false }),
    ...deadlineOf(options),
  };
  const altered = await withClient(options, (client) =>
    request.schema == null
      ? client.admin.alterTable(request)
      : checking(name, options, (watching) => client.admin.alterTable({ ...request, ...watching })),
  );
  if (altered === undefined) return;
  if (options.json === true) return writeJson(altered);
  await write(`table ${name} was altered: ${settingsText(altered)}\n`);
  if (altered.violating === 0) await write(`all ${altered.examined} rows satisfy the schema\n`);
  await writeViolations(altered, "violate the schema");
  if (replicas === undefined) return;
  if (altered.overridden.length > 0)
    await write(
      `fragments ${altered.overridden.join(", ")} keep their own replica count; reset one with: foreshard replicas ${name}/${altered.overridden[0]} 0\n`,
    );
  if (altered.copies !== replicas)
    await write(
      `replicas are adjusted in the background, to at most one per node; see: foreshard table describe ${name}\n`,
    );
}

async function check(name: string, options: CommonOptions & { readonly cursor?: string }): Promise<void> {
  const start = { ...(options.cursor !== undefined && { cursor: options.cursor }), ...deadlineOf(options) };
  const found = await withClient(options, (client) =>
    checking(name, options, (watching) => client.table(name).checkSchema({ ...start, ...watching })),
  );
  if (found === undefined) return;
  if (found.violating > 0) process.exitCode = exitCodes.fault;
  if (options.json === true) return writeJson(found);
  if (found.violating === 0) await write(`all ${found.examined} rows satisfy the schema\n`);
  await writeViolations(found, "violate the schema");
}

/** Shows the progress of a schema check. Returns undefined after Ctrl-C. */
async function checking<T>(
  name: string,
  { json }: CommonOptions,
  work: (watching: Required<Pick<CheckSchemaOptions, "signal" | "onProgress">>) => Promise<T>,
): Promise<T | undefined> {
  const counter = countRows(json !== true, "rows checked");
  let resume = "";
  const onProgress: CheckSchemaOptions["onProgress"] = ({ examined, cursor }) => {
    resume = ` --cursor ${cursor}`;
    counter.onProgress({ rows: examined });
  };
  const result = await interruptible("the schema stays in force", (signal) =>
    work({ signal, onProgress }).finally(counter.clear),
  );
  if (result === undefined) note(`continue with: foreshard table check ${name}${resume}`);
  return result;
}

export async function writeViolations(check: Partial<RowCheck>, what: string): Promise<void> {
  const { examined, violating = 0, violations = [] } = check;
  if (violating === 0) return;
  const part = violations.length < violating ? `; ${violations.length} of them are` : "";
  await write(`${violating} of ${examined} rows ${what}${part}:\n`);
  for (const { key, message } of violations) await write(`${keyText(key)}\t${visible(message)}\n`);
}

async function schemaOf(argument: string): Promise<object> {
  const text = argument.trimStart().startsWith("{")
    ? argument
    : await readFile(argument, "utf8").catch((error: Error) => {
        throw new UsageError(`--schema must be a JSON object or a readable file: ${error.message}`);
      });
  return documentArgument(text.replace(/^\uFEFF/, ""), "the schema");
}

/** The unit is required, because seconds that are taken for milliseconds would make rows expire early. */
function ttlOf(text: string): number {
  const ttlMs = /^[\d\s.]*$/.test(text) ? 0 : Math.round(readDuration(text));
  if (ttlMs > 0) return ttlMs;
  throw new UsageError(`--ttl must be none or a duration with a unit, such as 90s or 30d, not ${JSON.stringify(text)}`);
}

function settingsText(
  settings: Pick<TableInfo, "tenantKey" | "ttlMs" | "replicas" | "schema" | "partitionSplits">,
): string {
  const { tenantKey, ttlMs, replicas, schema } = settings;
  const tenant = tenantKey === undefined ? "" : `tenant key ${tenantKey}, `;
  const splits = settings.partitionSplits ? "partition splits, " : "";
  return `${tenant}${splits}${schema ? "a schema, " : ""}${ttlMs === undefined ? "" : `TTL ${exactDuration(ttlMs)}, `}${replicas} replicas`;
}

/** Uses the largest unit that needs no rounding. */
function exactDuration(ms: number): string {
  const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 });
  const [unit, size] = units.find(([, size]) => ms % size === 0) ?? ["ms", 1];
  return `${ms / size}${unit}`;
}

function keyTypesOf(text: string): { partition: KeyTypeName; sort?: KeyTypeName } {
  const named = listArgument(text).map((word) => {
    const type = keyTypes.find((known) => known === word);
    if (type === undefined)
      throw new UsageError(`${JSON.stringify(word)} is not a key type; use one of ${keyTypes.join(", ")}`);
    return type;
  });
  const [partition, sort, ...more] = named;
  if (partition === undefined || more.length > 0)
    throw new UsageError("--key takes one type, or two for partition and sort key");
  return sort === undefined ? { partition } : { partition, sort };
}

function tenantKeyOf(text: string): TenantKey {
  if (!isTenantKey(text)) throw new UsageError(`--tenant-key ${tenantKeyRule}`);
  return text;
}

function splitKeys(text: string): readonly Key[] {
  const asked = keyArgument(text);
  return Array.isArray(asked) ? asked : listArgument(text).map(keyArgument);
}

async function list(options: CommonOptions): Promise<void> {
  const tables = await withClient(options, (client) => client.cluster.tables());
  await writeList(options, ["tables", tables], "no tables yet; create one with: foreshard table create NAME", {
    TABLE: ({ name }) => name,
    BY: ({ partitioning }) => partitioning,
    KEY: ({ key }) => (key.sort === undefined ? key.partition : `${key.partition}, ${key.sort}`),
    COPIES: ({ replicas }) => replicas,
    FRAGMENTS: ({ fragments }) => fragments,
    SERVING: ({ serving }) => serving,
  });
}

async function describe(name: string, options: CommonOptions): Promise<void> {
  const { table, fragments } = await withClient(options, (client) => client.cluster.table(name));
  if (options.json === true) return writeJson({ table, fragments });
  const { partition, sort } = table.key;
  await write(
    `${table.name}: partitioned by ${table.partitioning}, key ${partition}${sort === undefined ? "" : `, then ${sort}`}, ${settingsText(table)}, ${table.serving} of ${table.fragments} fragments available\n\n`,
  );
  if (table.schema !== undefined) await write(`schema: ${jsonText(table.schema)}\n\n`);
  await writeTable(
    ["FRAGMENT", "FROM", "TO", "PRIMARY", "EPOCH", "REPLICAS"],
    fragments.map(({ id, from, to, primary, epoch, replicas }) => [
      id,
      from === null ? "(start)" : keyText(from),
      to === null ? "(end)" : keyText(to),
      primary,
      epoch,
      replicas.map(({ node, state }) => (state === "ready" ? node : `${node} (${state})`)).join(" "),
    ]),
  );
}

export function keyText(key: Key): string {
  return typeof key === "string" ? visible(key) : jsonText(key);
}

async function drop(
  name: string,
  { yes, force = false, ...options }: CommonOptions & { readonly yes?: boolean; readonly force?: boolean },
): Promise<void> {
  if (yes !== true) throw new UsageError(`dropping ${name} deletes all its rows permanently; pass --yes to confirm`);
  await withClient(options, (client) => client.admin.dropTable(name, { force }));
  if (options.json === true) return writeJson({ dropped: name });
  await write(`table ${name} was dropped\n`);
}
