// Implements `foreshard split|merge|hot`.

import type { Command } from "commander";
import type { HotKeysResult } from "../../cluster/client/index.js";
import { keyArgument } from "./arguments.js";
import { UsageError } from "./failure.js";
import { fragmentArgument } from "./move-lines.js";
import { commandOf } from "./operation-command.js";
import { note, write, writeJson, writeTable } from "./output.js";
import { acting, type CommonOptions, deadlineOf, withClient, withCommon } from "./session.js";
import { keyText } from "./tables.js";

interface SplitOptions extends CommonOptions {
  readonly at?: string;
}

const minPerSecond = 1;
const maxLines = 20;

/** Explains how a hot key with this share of its fragment's load affects a split. */
function splitNote(share: number): string {
  if (share >= 0.9) return "cannot be split: this key has nearly all of the load";
  return share >= 0.5 ? "a split would leave most of the load with this key" : "";
}

export function addReshapeCommands(program: Command): void {
  withCommon(commandOf(program, "split").argument("<fragment>", "TABLE/NUMBER, such as users/16"))
    .option("--at <key>", "the first key of the new fragment")
    .action(acting(split));
  withCommon(
    commandOf(program, "merge").argument("<left>", "TABLE/NUMBER").argument("<right>", "its right neighbour"),
  ).action(acting(merge));
  withCommon(commandOf(program, "hot").argument("[table]")).action(acting(hot));
}

async function split(text: string, options: SplitOptions): Promise<void> {
  const request = { ...fragmentArgument(text), ...(options.at === undefined ? {} : { at: keyArgument(options.at) }) };
  const { fragment, child, upperLoad } = await withClient(options, (client) =>
    client.admin.split({ ...request, ...deadlineOf(options) }),
  );
  await (options.json === true
    ? writeJson({ fragment, child, upperLoad })
    : write(
        `${request.table}/${fragment} was split; its upper part is ${request.table}/${child}${loadShareText(upperLoad)}\n`,
      ));
}

function loadShareText(upperLoad: number | null): string {
  return upperLoad === null ? "" : `, with ${Math.round(upperLoad * 100)} % of the load`;
}

async function merge(left: string, right: string, options: CommonOptions): Promise<void> {
  const one = fragmentArgument(left);
  const other = fragmentArgument(right);
  if (one.table !== other.table) throw new UsageError("only adjacent fragments of the same table can be merged");
  const request = { table: one.table, left: one.fragment, right: other.fragment };
  await withClient(options, (client) => client.admin.merge({ ...request, ...deadlineOf(options) }));
  await (options.json === true
    ? writeJson(request)
    : write(`${one.table}/${other.fragment} was merged into ${one.table}/${one.fragment}\n`));
}

async function hot(table: string | undefined, options: CommonOptions): Promise<void> {
  const { fragments, silent } = await withClient(options, (client) => client.cluster.hot(table));
  if (options.json === true) return writeJson({ fragments, silent });
  if (silent.length > 0) await note(`no answer from ${silent.join(", ")}`);
  const lines = hotLines(fragments);
  if (lines.length === 0) return note(`no key has ${minPerSecond} operation per second`);
  await writeTable(["FRAGMENT", "KEY", "SHARE", "OPS/S", "NOTE"], lines.slice(0, maxLines));
  if (lines.length > maxLines) note(`${lines.length - maxLines} more keys; see --json`);
}

/** The keys with a noticeable rate, the hottest first. */
export function hotLines(fragments: HotKeysResult["fragments"]): string[][] {
  return fragments
    .flatMap(({ fragment, table, keys }) => keys.map((key) => ({ ...key, place: `${table}/${fragment}` })))
    .filter(({ perSecond }) => perSecond >= minPerSecond)
    .sort((a, b) => b.perSecond - a.perSecond)
    .map(({ place, key, share, perSecond }) => [
      place,
      keyText(key),
      `${(share * 100).toFixed(1)} %`,
      perSecond.toFixed(1),
      splitNote(share),
    ]);
}
