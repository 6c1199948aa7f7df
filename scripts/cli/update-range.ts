// Implements `foreshard update-range`.

import { randomUUID } from "node:crypto";
import type { Command } from "commander";
import { type Changes, FaultError, type UpdateRangeOptions } from "../../cluster/client/index.js";
import { isRestricted } from "../../src/data/query/delete-range.js";
import { documentArgument } from "./arguments.js";
import { UsageError } from "./failure.js";
import { countRows, interruptible } from "./long-operation.js";
import { note, write, writeJson } from "./output.js";
import { type RangeFlags, rangeOptions, selecting, warnOfLists } from "./rows.js";
import { acting, positive, withClient, withCommon } from "./session.js";
import { writeViolations } from "./tables.js";

interface UpdateFlags extends RangeFlags {
  readonly change?: string;
  readonly patch?: string;
  readonly all?: boolean;
  readonly id?: string;
  readonly rate?: number;
  readonly dryRun?: boolean;
}

export function addUpdateRangeCommand(program: Command): void {
  selecting(withCommon(program.command("update-range").argument("<table>")))
    .description("update each matching row exactly once")
    .option("--change <json>", `field operators, such as '{"price": {"add": 5}}'`)
    .option("--patch <json>", "a merge patch (RFC 7386), in which null removes a field")
    .option("--all", "update every row; required without a range or filter")
    .option("--id <name>", "names the update; the same command with the same id continues it")
    .option("--rate <rows>", "at most this many rows per second", positive("--rate"))
    .option("--dry-run", "write nothing; count the rows and list those that would fail")
    .action(acting(update));
}

async function update(table: string, flags: UpdateFlags): Promise<void> {
  const { id: requestId = randomUUID(), rate, dryRun = false, json } = flags;
  const range = rangeOptions(flags);
  if (flags.all !== true && range.filter === undefined && !isRestricted({ ...range }))
    throw new UsageError("select rows with --where, --filter, --partition, --prefix, --from or --to, or pass --all");
  const options = {
    ...range,
    ...actionOf(flags),
    ...(rate && { rowsPerSecond: rate }),
    requestId,
    ...(dryRun && { dryRun }),
  };
  const resume = `to continue, repeat the command with --id ${requestId}`;
  // Printed first, because the process may be killed without a chance to print it.
  if (!dryRun && flags.id === undefined)
    note(`if this update is interrupted, repeat the command with --id ${requestId}`);
  const { onProgress, clear } = countRows(json !== true, dryRun ? "rows examined" : "rows updated");
  const result = await withClient(flags, async (client) => {
    await warnOfLists(client, table, range);
    return interruptible(dryRun ? "nothing was written" : resume, (signal) =>
      client
        .table(table)
        .updateRange({ ...options, signal, onProgress })
        .catch((error: unknown) => Promise.reject(withFlag(error)))
        .finally(clear),
    );
  });
  if (result === undefined) return;
  if (json === true) return writeJson(dryRun ? result : { ...result, requestId });
  await write(`${result.updated} rows ${dryRun ? "would be" : "were"} updated\n`);
  await writeViolations(result, "would fail");
}

function actionOf({ change, patch }: UpdateFlags): UpdateRangeOptions {
  if (change !== undefined && patch === undefined) return { change: documentArgument(change, "--change") as Changes };
  if (patch !== undefined && change === undefined) return { patch: documentArgument(patch, "--patch") };
  throw new UsageError(`give either --change or --patch, such as --change '{"price": {"add": 5}}'`);
}

function withFlag(error: unknown): unknown {
  if (!(error instanceof FaultError)) return error;
  const { code, message, detail } = error;
  const reworded = message.replace("the call with requestId", "the command with --id");
  return new FaultError({ code, message: reworded.replace("a new requestId", "a new --id"), detail });
}
