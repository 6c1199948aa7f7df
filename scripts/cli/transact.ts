// Implements `foreshard transact`, which runs operations atomically. They come from an argument, a file or stdin.

import type { Command } from "commander";
import type { TransactionStep } from "../../cluster/client/index.js";
import { limits } from "../../src/base/config/limits.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { readJsonWithBigInts } from "../../src/base/text/json.js";
import { valueOfJson } from "./arguments.js";
import { UsageError } from "./failure.js";
import { openSource } from "./import-source.js";
import { write, writeJson } from "./output.js";
import { acting, type CommonOptions, deadlineOf, withClient, withCommon } from "./session.js";

interface TransactFlags extends CommonOptions {
  readonly requestId?: string;
}

export function addTransactCommand(program: Command): void {
  withCommon(program.command("transact").argument("[operations]", "a JSON array, or a file with one; - reads a pipe"))
    .description("write rows of any tables atomically")
    .option("--request-id <id>", "idempotency key: retries with the same id are applied once")
    .action(acting(transact));
}

async function transact(given: string | undefined, flags: TransactFlags): Promise<void> {
  if (given === undefined && process.stdin.isTTY)
    throw new UsageError(`specify the operations as JSON or as a file, such as ${example}`);
  const ops = operationsIn(await textOf(given ?? "-"));
  const options = { ...deadlineOf(flags), ...(flags.requestId === undefined ? {} : { requestId: flags.requestId }) };
  await withClient(flags, (client) => client.transact(ops, options));
  const count = ops.length === 1 ? "1 operation" : `${ops.length} operations`;
  await (flags.json === true ? writeJson({ committed: true }) : write(`${count} committed\n`));
}

/** An argument starting with a bracket or brace is JSON. Prefix such a file name with `./`. */
async function textOf(given: string): Promise<string> {
  if (/^\s*[[{]/.test(given)) return given;
  const source = await openSource(given);
  let text = "";
  for await (const part of source.open()) {
    text += part;
    if (text.length > maxText) throw new UsageError(`${source.name} exceeds the size limit of a transaction`);
  }
  return text;
}

/** Accepts an array, a single operation, or one operation per line. */
export function operationsIn(text: string): readonly TransactionStep[] {
  const whole = readJsonWithBigInts(text);
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  const each = whole.ok ? [] : lines.map((line) => readJsonWithBigInts(line));
  const read = each.length > 1 && each.every(({ ok }) => ok) ? each.map((one) => one.ok && one.value) : undefined;
  if (!whole.ok && read === undefined)
    throw new UsageError(`the operations must be JSON such as ${example}; ${whole.why}`);
  const value = read ?? (whole.ok ? whole.value : undefined);
  const ops: readonly unknown[] = Array.isArray(value) ? value : [value];
  if (ops.length === 0 || !ops.every((op) => isFields(op) && typeof op.table === "string"))
    throw new UsageError(`each operation must name its table, as in ${example}`);
  return ops.map((op, at) => valueOfJson(op, `operation ${at + 1}`)) as readonly TransactionStep[];
}

/** Allows for whitespace and escapes. */
const maxText = 8 * limits.batchBytes;
const example = `'[{"table": "users", "op": "put", "key": "ann", "doc": {"age": 41}}]'`;
