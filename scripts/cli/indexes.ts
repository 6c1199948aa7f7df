// Implements `foreshard index create|list|drop`.

import type { Command } from "commander";
import type { CreateIndexOptions, IndexInfo } from "../../cluster/client/index.js";
import { parsePath, pathText } from "../../src/data/query/path.js";
import { listArgument } from "./arguments.js";
import { UsageError } from "./failure.js";
import { interruptible } from "./long-operation.js";
import { write, writeJson, writeList } from "./output.js";
import { startShare } from "./progress.js";
import { acting, type CommonOptions, deadlineOf, withClient, withCommon } from "./session.js";

interface CreateOptions extends CommonOptions {
  readonly unique?: string | boolean;
  readonly caseInsensitive?: boolean;
}

export function addIndexCommands(program: Command): void {
  const index = program.command("index").description("create, list and drop indexes");
  withCommon(
    index
      .command("create")
      .argument("<table>")
      .argument("<name>")
      .argument("<fields>", "paths such as email or address.city, comma-separated"),
  )
    .description("create an index; scans and aggregates use it automatically")
    .option("--unique [scope]", "require unique values across the table, or within each partition key (partition)")
    .option("--case-insensitive", "treat strings that differ only in case as equal")
    .action(
      acting((table: string, name: string, fields: string, options: CreateOptions) =>
        create({ table, name, fields: listArgument(fields).map(plainest) }, options),
      ),
    );
  withCommon(index.command("list").argument("<table>"))
    .description("list a table's indexes and their build progress")
    .action(acting(list));
  withCommon(index.command("drop").argument("<table>").argument("<name>"))
    .description("drop an index; the rows stay")
    .action(acting(drop));
}

/** Older clusters know no quoted names, and most names need quotes only on the command line. */
function plainest(field: string): string {
  const parsed = parsePath(field);
  return "path" in parsed ? pathText(parsed.path) : field;
}

async function create(index: CreateIndexOptions, options: CreateOptions): Promise<void> {
  const bar = startShare(options.json !== true, `index ${index.name}`);
  const onProgress = ({ rows, totalRows }: IndexInfo): void => bar.update(rows / Math.max(1, totalRows));
  try {
    const { caseInsensitive } = options;
    const request = {
      ...index,
      ...uniqueOf(options.unique),
      ...(caseInsensitive && { caseInsensitive }),
      ...deadlineOf(options),
    };
    const made = await withClient(options, (client) =>
      interruptible(`index ${index.name} was dropped, unless it existed before this command`, (signal) =>
        client.admin.createIndex({ ...request, signal }, onProgress).finally(bar.end),
      ),
    );
    if (made === undefined) return;
    await (options.json === true
      ? writeJson(made)
      : write(`index ${made.name} of table ${made.table} is built: ${made.rows} rows\n`));
  } finally {
    bar.end();
  }
}

function uniqueOf(unique: string | boolean | undefined): Pick<CreateIndexOptions, "unique"> {
  if (unique === undefined || unique === false) return {};
  if (unique === true || unique === "table") return { unique: true };
  if (unique === "partition") return { unique };
  throw new UsageError(`--unique takes either no value or partition, not ${JSON.stringify(unique)}`);
}

async function list(table: string, options: CommonOptions): Promise<void> {
  const indexes = await withClient(options, (client) => client.cluster.indexes(table));
  const nothing = `table ${table} has no index; create one with: foreshard index create ${table} NAME FIELD`;
  await writeList(options, ["indexes", indexes], nothing, {
    INDEX: ({ name }) => name,
    FIELDS: ({ fields, caseInsensitive }) => fields.join(", ") + (caseInsensitive ? " (case-insensitive)" : ""),
    UNIQUE: ({ unique }) => unique,
    STATE: ({ state, why }) => (why === undefined ? state : `${state}: ${why}`),
    ROWS: ({ state, rows, totalRows }) => (state === "building" ? `${rows} of ${totalRows}` : rows),
  });
}

async function drop(table: string, name: string, options: CommonOptions): Promise<void> {
  await withClient(options, (client) => client.admin.dropIndex(table, name));
  await (options.json === true ? writeJson({ dropped: name }) : write(`index ${name} of table ${table} was dropped\n`));
}
