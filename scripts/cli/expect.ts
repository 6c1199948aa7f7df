// Implements `foreshard expect`, which announces a single event, and `expect list|show|cancel`.

import type { Command } from "commander";
import type { ExpectedLoad, ExpectOptions, PreparationStep, ProfileInfo } from "../../cluster/client/index.js";
import { formatDuration } from "../../src/base/text/duration.js";
import { pointFormat, readNumber } from "../../src/base/text/number.js";
import { dateTimeText, timeZoneNamed } from "../../src/base/text/time-zone.js";
import { sizeText } from "../../src/control/storage/texts.js";
import { gather, listArgument } from "./arguments.js";
import { UsageError } from "./failure.js";
import { commandOf } from "./operation-command.js";
import { write, writeJson, writeList } from "./output.js";
import { acting, type CommonOptions, deadlineOf, withClient, withCommon } from "./session.js";
import { visible } from "./terminal.js";

type Flags = CommonOptions & Partial<Omit<ExpectOptions, "table">> & { readonly table?: readonly string[] };

const maxSteps = 24;

export function addExpectCommands(program: Command): void {
  const expect = withCommon(commandOf(program, "expect"))
    .option("--tenant <name>", "the tenant whose load rises")
    .option("--group <name>", "or the client group; without either, --factor applies to all")
    .option("--table <names>", "the tables that share the load (default: all in which the tenant has rows)", gather)
    .option("--at <time>", "the start, such as '2027-03-01 09:00', 2027-03-01T08:00Z, +5m or now")
    .option("--time-zone <name>", "the zone of --at, such as Europe/Oslo (default: this machine's)")
    .option("--for <duration>", "how long it lasts, such as 2h")
    .option("--rate <n>", "requests per second, in addition to the usual load", amount("--rate"))
    .option("--factor <n>", "or a multiple of the usual load", amount("--factor"))
    .option("--writes <share>", "the share of writes in --rate, such as 0.2 or 20% (default: 0)", amount("--writes"))
    .option("--name <name>", "a name for the event; it replaces an event of the same name")
    .option("--dry-run", "show the answer without announcing anything")
    .action(acting(announce));
  withCommon(expect.command("list").description("list the announced events")).action(acting(list));
  withCommon(commandOf(expect, "outlook").argument("<name>")).action(acting(show));
  withCommon(expect.command("cancel").description("cancel an event").argument("<name>")).action(acting(cancel));
}

function amount(flag: string): (text: string) => number {
  return (text) => {
    const isPercent = flag === "--writes" && text.endsWith("%");
    const value = readNumber((isPercent ? text.slice(0, -1) : text).trim(), pointFormat);
    if (typeof value === "number") return isPercent ? value / 100 : value;
    throw new UsageError(`${flag} must be a number, not ${JSON.stringify(text)}`);
  };
}

async function announce(options: Flags): Promise<void> {
  const { tenant, group, at, for: duration, rate, factor, writes, name, dryRun, timeZone = localZone() } = options;
  if (at === undefined || duration === undefined)
    throw new UsageError("say when the event starts and how long it lasts, such as --at '2027-03-01 09:00' --for 2h");
  const table = options.table?.flatMap(listArgument);
  const given = Object.entries({ tenant, group, table, rate, factor, writes, name, dryRun });
  const optional = Object.fromEntries(given.filter(([, value]) => value !== undefined));
  const request = { ...optional, at, for: duration, timeZone, ...deadlineOf(options) };
  const expected = await withClient(options, (client) => client.admin.expect(request));
  if (options.json === true) return writeJson(expected);
  const last = expected.isStored
    ? `Announced. To cancel: foreshard expect cancel ${expected.name}`
    : "Nothing was announced (--dry-run).";
  await write(`${expectedText(expected, timeZone)}${last}\n`);
}

async function show(name: string, options: Flags): Promise<void> {
  const expected = await withClient(options, (client) => client.cluster.outlook(name));
  await (options.json === true ? writeJson(expected) : write(expectedText(expected, options.timeZone)));
}

async function list(options: Flags): Promise<void> {
  const profiles = await withClient(options, (client) => client.cluster.profiles());
  const events = profiles.filter(({ atMs }) => atMs !== undefined).sort((a, b) => (a.atMs ?? 0) - (b.atMs ?? 0));
  const nowMs = Date.now();
  await writeList(options, ["events", events], "no events are announced", {
    EVENT: ({ name }) => name,
    GROUP: ({ group }) => group,
    TABLES: ({ tables }) => tables.map(({ table }) => table).join(" "),
    STARTS: ({ atMs = 0, timeZone }) => `${timeText(atMs, timeZone)} ${timeZone}`,
    LASTS: ({ durationMs }) => formatDuration(durationMs),
    DEMAND: demandText,
    STATE: ({ nextMs }) =>
      nextMs === null ? "ended" : nextMs <= nowMs ? "running" : `in ${formatDuration(nextMs - nowMs)}`,
  });
}

async function cancel(name: string, options: CommonOptions): Promise<void> {
  await withClient(options, (client) => client.admin.removeProfile(name));
  await (options.json === true ? writeJson({ removed: name }) : write(`event ${name} is cancelled\n`));
}

export function demandText({ rates, factor }: ProfileInfo): string {
  if (factor !== null) return `times ${factor}`;
  return Object.entries(rates)
    .map(([op, rate]) => `${Number(rate.toPrecision(12))} ${op}/s`)
    .join(" ");
}

export function expectedText(expected: ExpectedLoad, timeZone = localZone()): string {
  const { group, tables, fromMs, toMs, rate, scaling } = expected;
  const when = `${timeText(fromMs, timeZone)} ${timeZone} for ${formatDuration(toMs - fromMs)}`;
  const amount = `${Math.abs(Math.round(rate))} ${rate < 0 ? "fewer" : "more"} requests/s`;
  const added = scaling && { startMs: scaling.atMs, text: `grow from ${expected.nodes} to ${scaling.nodes} nodes` };
  const steps = expected.steps.map((step) => ({ startMs: step.startMs, text: stepText(step) }));
  const timed = [...(added === null ? [] : [added]), ...steps].sort((a, b) => a.startMs - b.startMs);
  const lines = [
    `${group === "*" ? "all groups" : group} on ${tables.join(", ")}: ${amount} from ${when}`,
    expected.summary,
    ...timed.slice(0, maxSteps).map(({ startMs, text }) => `  ${timeText(startMs, timeZone)}  ${text}`),
    ...(timed.length > maxSteps ? [`  and ${timed.length - maxSteps} more steps, which --json lists`] : []),
    ...expected.quotas.map(({ text }) => `quota: ${text}`),
    ...expected.warnings.map((text) => `warning: ${text}`),
  ];
  return lines.map((line) => `${visible(line)}\n`).join("");
}

function stepText({ kind, table, fragment, piece, pieces, from, to, bytes, isLate }: PreparationStep): string {
  const what = `${piece === undefined ? "" : `piece ${piece} of `}${table}/${fragment}`;
  const texts: Readonly<Record<string, string>> = {
    split: `split ${what} into ${pieces} pieces`,
    handOver: `hand ${what} over from ${from} to ${to}`,
    moveReplica: `move ${what} from ${from} to ${to}`,
    addReplica: `add a replica of ${what}${to ? ` on ${to}` : ""}`,
  };
  const copied = bytes > 0 ? `, copying ${sizeText(bytes)}` : "";
  return `${texts[kind] ?? `${kind} ${what}`}${copied}${isLate ? " (finishes after the start)" : ""}`;
}

function timeText(atMs: number, timeZone: string): string {
  return dateTimeText(atMs + (timeZoneNamed(timeZone)?.offsetAt(atMs) ?? 0)).replace("T", " ");
}

function localZone(): string {
  return timeZoneNamed(Intl.DateTimeFormat().resolvedOptions().timeZone ?? "UTC")?.name ?? "UTC";
}
