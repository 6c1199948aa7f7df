// Implements `foreshard quota set|list|remove`, which manage the rate and storage limits of client groups.

import type { Command } from "commander";
import type { QuotaInfo, QuotaUsage } from "../../cluster/client/index.js";
import { readSize } from "../../src/base/text/size.js";
import { everyTenant } from "../../src/prediction/load/tenant-group.js";
import { listArgument } from "./arguments.js";
import { UsageError } from "./failure.js";
import { commandOf } from "./operation-command.js";
import { write, writeJson, writeList } from "./output.js";
import { acting, type CommonOptions, deadlineOf, withClient, withCommon } from "./session.js";

interface SetOptions extends CommonOptions {
  readonly rate?: string;
  readonly rows?: string;
  readonly bytes?: string;
  readonly keys?: string;
}

const example = `
A group is that of a user in the configuration, else the user's name. In tables with a tenant key, tenant:NAME is
one tenant, and tenant:* sets the rate per node of every other tenant.
  $ foreshard quota set acme --rate 500
  $ foreshard quota set tenant:globex --rate 200
  $ foreshard quota set acme --rows 1M --bytes 2GiB --keys 'orders:acme/*,acme_notes'
--keys selects the rows charged to the group, for any writer: a table, TABLE:KEY for one partition key, TABLE:PREFIX* for keys
with that prefix. --rate none removes the limit.`;

export function addQuotaCommands(program: Command): void {
  const quota = program.command("quota").description("manage rate and storage quotas of client groups");
  withCommon(commandOf(quota, "setQuota").argument("<group>"))
    .option("--rate <number>", "maximum operations per second across the cluster")
    .option("--rows <number>", "maximum number of rows")
    .option("--bytes <size>", "maximum total row size, such as 500MB or 2GiB")
    .option("--keys <list>", "tables or keys that count toward the quota, comma-separated")
    .addHelpText("after", example)
    .action(acting(set));
  withCommon(commandOf(quota, "quotas")).action(acting(list));
  withCommon(commandOf(quota, "removeQuota").argument("<group>")).action(acting(remove));
}

async function set(group: string, options: SetOptions): Promise<void> {
  const request = {
    group,
    ...limitOf("perSecond", "--rate", options.rate),
    ...limitOf("rows", "--rows", options.rows),
    ...limitOf("bytes", "--bytes", options.bytes),
    ...(options.keys === undefined ? {} : { keys: listArgument(options.keys) }),
  };
  if (Object.keys(request).length === 1)
    throw new UsageError("specify a limit with --rate, --rows or --bytes, or only --keys to track usage");
  const made = await withClient(options, (client) => client.admin.setQuota({ ...request, ...deadlineOf(options) }));
  if (options.json === true) return writeJson(made);
  const uses = [useText("operations/s", made.perSecond), useText("rows", made.rows), useText("bytes", made.bytes)];
  await write(`group ${group} has ${uses.filter((use) => use !== "").join(", ")}\n`);
  if (group === everyTenant) await write("this rate applies on each node to each tenant without a rate of its own\n");
  else if (made.perSecond.limit !== null && !made.isSeen)
    await write("this group has made no recent requests; check its name (a user's group defaults to the user name)\n");
  const over = (["rows", "bytes"] as const).filter((field) => isFull(made[field]));
  if (over.length > 0) await write(`the group can store no more ${over.join(" or ")} until some are deleted\n`);
}

function limitOf(field: string, option: string, text: string | undefined): object {
  if (text === undefined) return {};
  if (text === "none") return { [field]: null };
  const size = readSize(text);
  if (size === undefined)
    throw new UsageError(`${option} must be a whole number such as 500, 10k or 2GiB, or none, not ${text}`);
  return { [field]: size };
}

function useText(unit: string, { limit, used }: QuotaUsage): string {
  return limit === null ? (used > 0 ? `${used} ${unit}` : "") : `${used} of ${limit} ${unit}`;
}

function isFull({ limit, used }: QuotaUsage): boolean {
  return limit !== null && used >= limit;
}

async function list(options: CommonOptions): Promise<void> {
  const quotas = await withClient(options, (client) => client.cluster.quotas());
  const nothing = "no group has a quota; set one with: foreshard quota set GROUP --rate 500";
  await writeList(options, ["quotas", quotas], nothing, {
    GROUP: ({ group }) => group,
    "OPS/S": ({ perSecond }) => shareText(perSecond),
    ROWS: (quota) => storedText(quota, quota.rows),
    BYTES: (quota) => storedText(quota, quota.bytes),
    "FULL AT": ({ perSecond, rows, bytes }) => {
      const times = [perSecond, rows, bytes].flatMap(({ fullMs }) => fullMs ?? []);
      return times.length === 0 ? "" : new Date(Math.min(...times)).toISOString().slice(0, 16).replace("T", " ");
    },
    KEYS: ({ keys }) => keys.join(" "),
  });
}

function storedText({ isCounted, keys }: QuotaInfo, use: QuotaUsage): string {
  if (keys.length === 0) return "";
  return isCounted ? shareText(use) : "being counted";
}

function shareText({ limit, used }: QuotaUsage): string {
  return limit === null ? String(used) : `${used} of ${limit} (${Math.round((used / limit) * 100)} %)`;
}

async function remove(group: string, options: CommonOptions): Promise<void> {
  await withClient(options, (client) => client.admin.removeQuota(group));
  await (options.json === true ? writeJson({ removed: group }) : write(`group ${group} has no quota any more\n`));
}
