// CLI entry point. Exits with 0 on success, 1 on a fault and 2 on a usage error.

import { type Command, CommanderError } from "commander";
import { exitCodes, report } from "./failure.js";
import { exitOnClosedPipe } from "./output.js";
import { program } from "./program.js";

/** Makes all commands throw instead of exiting, so that there is a single exit path. */
function throwing(command: Command): Command {
  const hint = process.argv[2] === "start" ? "(to start a cluster, run foreshard-start)" : "(see --help)";
  command.exitOverride().showHelpAfterError(hint);
  for (const inner of command.commands) throwing(inner);
  return command;
}

async function main(): Promise<void> {
  exitOnClosedPipe();
  const json = process.argv.includes("--json");
  try {
    await throwing(await program(process.argv.slice(2))).parseAsync();
  } catch (error) {
    // Commander has already printed its message. Help and version output are not errors.
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    else process.exitCode = report(error, json);
  }
}

export const ended = main();
