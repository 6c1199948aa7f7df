// Assembles the CLI's commands and top-level help.

import { Command } from "commander";
import { packageVersion } from "../../cluster/platform/version.js";
import { rejectEmptyValues } from "./empty-values.js";
import { addExamples } from "./examples.js";
import { orderHelp } from "./help.js";
import { withCommon } from "./session.js";

const examples = `
Examples:
  $ foreshard table create users
  $ foreshard put users ann '{"name": "Ann", "age": 41}'
  $ foreshard get users ann
  $ foreshard scan users --where "age >= 18" --fields name
  $ foreshard table create load --range --key string,date
  $ foreshard import load series.csv --key series,timestamp --types value:number
  $ foreshard aggregate load count sum:value --by series
  $ foreshard watch users
  $ foreshard move users/16 --to n4 --watch
  $ foreshard forecast users
  $ foreshard top
  $ foreshard doctor

Keys that are valid JSON arrays, numbers or objects are parsed; ["a", "b"] is a partition key and a sort key.
The cluster address comes from --url, FORESHARD_URL, or a local cluster's data folder (./data, or --data-dir).`;

interface CommandFile {
  readonly commands: readonly string[];
  readonly load: () => Promise<(program: Command) => void>;
}

/** Command modules are loaded on demand, because loading all of them takes longer than most commands run. */
const files: readonly CommandFile[] = [
  {
    commands: ["table"],
    load: async () => (await import("./tables.js")).addTableCommands,
  },
  { commands: ["index"], load: async () => (await import("./indexes.js")).addIndexCommands },
  {
    commands: ["put", "get", "delete", "scan", "count", "aggregate", "watch"],
    load: async () => (await import("./rows.js")).addRowCommands,
  },
  { commands: ["update-range"], load: async () => (await import("./update-range.js")).addUpdateRangeCommand },
  { commands: ["transact"], load: async () => (await import("./transact.js")).addTransactCommand },
  { commands: ["queries"], load: async () => (await import("./queries.js")).addQueriesCommand },
  { commands: ["transactions"], load: async () => (await import("./locks.js")).addTransactionsCommand },
  { commands: ["changes"], load: async () => (await import("./changes.js")).addChangesCommands },
  {
    commands: ["import"],
    load: async () => (await import("./import.js")).addImportCommand,
  },
  {
    commands: ["export"],
    load: async () => (await import("./export.js")).addExportCommand,
  },
  {
    commands: ["backup", "restore"],
    load: async () => (await import("./backup.js")).addBackupCommands,
  },
  { commands: ["tenant"], load: async () => (await import("./tenants.js")).addTenantCommands },
  {
    commands: ["nodes", "ring", "fragments", "incidents", "undrain", "remove"],
    load: async () => (await import("./cluster.js")).addClusterCommands,
  },
  {
    commands: ["move", "moves", "replicas", "drain"],
    load: async () => (await import("./moves.js")).addMoveCommands,
  },
  {
    commands: ["split", "merge", "hot"],
    load: async () => (await import("./reshape.js")).addReshapeCommands,
  },
  {
    commands: ["verify"],
    load: async () => (await import("./verify.js")).addVerifyCommand,
  },
  {
    commands: ["forecast"],
    load: async () => (await import("./forecast.js")).addForecastCommand,
  },
  { commands: ["expect"], load: async () => (await import("./expect.js")).addExpectCommands },
  {
    commands: ["profile"],
    load: async () => (await import("./profiles.js")).addProfileCommands,
  },
  {
    commands: ["calendar"],
    load: async () => (await import("./calendar.js")).addCalendarCommands,
  },
  {
    commands: ["quota"],
    load: async () => (await import("./quotas.js")).addQuotaCommands,
  },
  {
    commands: ["plan", "explain", "advise", "policy"],
    load: async () => (await import("./plan.js")).addPlanCommands,
  },
  {
    commands: ["user", "audit"],
    load: async () => (await import("./users.js")).addUserCommands,
  },
  {
    commands: ["restart"],
    load: async () => (await import("./restart.js")).addRestartCommand,
  },
  { commands: ["resize"], load: async () => (await import("./resize.js")).addResizeCommand },
  { commands: ["grow"], load: async () => (await import("./grow.js")).addGrowCommand },
  { commands: ["recover"], load: async () => (await import("./recover.js")).addRecoverCommand },
  { commands: ["upgrade"], load: async () => (await import("./upgrade.js")).addUpgradeCommands },
  {
    commands: ["machines"],
    load: async () => (await import("./machines.js")).addMachinesCommand,
  },
  { commands: ["controller"], load: async () => (await import("./controller.js")).addControllerCommand },
  {
    commands: ["backtest"],
    load: async () => (await import("./backtest.js")).addBacktestCommand,
  },
  { commands: ["health"], load: async () => (await import("./health.js")).addHealthCommand },
  {
    commands: ["top"],
    load: async () => (await import("./top.js")).addTopCommand,
  },
  {
    commands: ["doctor"],
    load: async () => (await import("./doctor.js")).addDoctorCommand,
  },
  {
    commands: ["completion"],
    load: async () => (await import("./completion.js")).addCompletionCommand,
  },
];

/** Builds the program with only the commands that the arguments `words` need; by default, with all. */
export async function program(words: readonly string[] = []): Promise<Command> {
  const command = withCommon(new Command("foreshard"))
    .description("Query and manage a Foreshard cluster.")
    .version(packageVersion())
    .addHelpText("after", examples);
  const [asked] = words.length === 0 ? [] : withCommon(new Command()).parseOptions([...words]).operands;
  const needed = files.filter(({ commands }) => asked !== undefined && commands.includes(asked));
  // Help, completion and spelling suggestions need all commands.
  const isEnough = needed.length > 0 && asked !== "completion";
  for (const add of await Promise.all((isEnough ? needed : files).map(({ load }) => load()))) add(command);
  rejectEmptyValues(command);
  addExamples(command);
  orderHelp(command);
  return command;
}
