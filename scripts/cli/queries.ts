// Implements `foreshard queries`, which lists query shapes by their total time.

import type { Command } from "commander";
import { queryCells, queryHeads } from "../../cluster/monitoring/messages/queries.js";
import { commandOf } from "./operation-command.js";
import { note, write, writeJson, writeTable } from "./output.js";
import { acting, type CommonOptions, positive, withClient, withCommon } from "./session.js";
import { visible } from "./terminal.js";

interface QueriesOptions extends CommonOptions {
  readonly limit: number;
  readonly reset?: true;
}

export function addQueriesCommand(program: Command): void {
  withCommon(commandOf(program, "queries").argument("[table]"))
    .option("--limit <count>", "number of shapes to list", positive("--limit"), 20)
    .option("--reset", "list the statistics, and then start them again from zero")
    .action(acting(queries));
}

async function queries(table: string | undefined, options: QueriesOptions): Promise<void> {
  const request = { ...(table !== undefined && { table }), reset: options.reset === true };
  const { queries: all, unresponsiveNodes } = await withClient(options, (client) => client.cluster.queries(request));
  const listed = all.slice(0, options.limit);
  if (options.json === true) return writeJson({ queries: listed, unresponsiveNodes });
  if (unresponsiveNodes.length > 0) note(`no answer from ${unresponsiveNodes.join(", ")}`);
  if (all.length === 0) return note("no queries have run since the nodes started or the statistics were reset");
  await writeTable(
    queryHeads.map((head) => head.toUpperCase()),
    listed.map(queryCells),
  );
  for (const { shape, createIndexCommand } of listed)
    if (createIndexCommand !== undefined)
      await write(`\nTo speed up "${visible(shape)}", run:\n  ${visible(createIndexCommand)}\n`);
}
