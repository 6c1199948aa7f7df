// Orders `--help` output. Commands are grouped by task; specific options come first, then common and connection
// options.

import { type Command, Help, type Option } from "commander";

/** In the order a new user needs them. The first heading includes "Commands:", which help parsers look for. */
export const commandGroups: Readonly<Record<string, readonly string[]>> = {
  "Commands:\n\nTables and their rows:": [
    ...[
      "table",
      "index",
      "put",
      "get",
      "delete",
      "update-range",
      "scan",
      "count",
      "aggregate",
      "watch",
      "transact",
      "changes",
      "import",
      "export",
    ],
  ],
  "Cluster status:": [
    ...["doctor", "health", "top", "nodes", "fragments", "queries", "hot", "transactions"],
    ...["moves", "incidents", "ring", "verify"],
  ],
  "Forecasting and planning:": [
    ...["forecast", "plan", "explain", "advise", "policy", "expect", "profile", "calendar", "quota", "backtest"],
  ],
  "Data placement:": ["move", "drain", "undrain", "remove", "replicas", "split", "merge"],
  "Administration:": [
    "backup",
    "restore",
    "recover",
    "tenant",
    "user",
    "audit",
    "restart",
    "upgrade",
    "resize",
    "grow",
    "machines",
    "controller",
    "completion",
    "help",
  ],
};

const connectionHeading = "Connection:";
const connectionOptions: readonly string[] = ["url", "creds", "tls-ca", "tls-cert", "tls-key", "data-dir"];
/** Options common to all commands. */
const generalOptions: readonly string[] = ["json", "deadline", "version", "help"];

const ranks = new Map(
  Object.entries(commandGroups)
    .flatMap(([heading, names]) => names.map((name) => ({ name, heading })))
    .map(({ name, heading }, rank) => [name, { rank, heading }]),
);

class OrderedHelp extends Help {
  override visibleCommands(command: Command): Command[] {
    const commands = super.visibleCommands(command);
    if (command.parent !== null) return commands;
    for (const one of commands) one.helpGroup(ranks.get(one.name())?.heading ?? "More:");
    const rankOf = (one: Command): number => ranks.get(one.name())?.rank ?? ranks.size;
    return commands.sort((one, other) => rankOf(one) - rankOf(other));
  }
  /** Orders groups by their sorted items rather than by definition order. */
  override groupItems<T extends Command | Option>(
    _unsorted: T[],
    visible: T[],
    groupOf: (item: T) => string,
  ): Map<string, T[]> {
    return super.groupItems(visible, visible, groupOf);
  }
  override visibleOptions(command: Command): Option[] {
    const options = super.visibleOptions(command);
    const isGeneral = ({ long }: Option): boolean => generalOptions.includes(long?.slice(2) ?? "");
    return [...options.filter((option) => !isGeneral(option)), ...options.filter(isGeneral)];
  }
  override formatHelp(command: Command, helper: Help): string {
    const text = super.formatHelp(command, helper);
    const connection = new RegExp(`^${connectionHeading}\\n(?: +.*\\n)+\\n?`, "m").exec(text)?.[0] ?? "";
    return connection === "" ? text : `${text.replace(connection, "").trimEnd()}\n\n${connection.trimEnd()}\n`;
  }
}

/** Call after all commands have been added. */
export function orderHelp(command: Command): void {
  command.createHelp = () => Object.assign(new OrderedHelp(), command.configureHelp());
  for (const option of command.options)
    if (connectionOptions.includes(option.long?.slice(2) ?? "")) option.helpGroup(connectionHeading);
  for (const inner of command.commands) orderHelp(inner);
}
