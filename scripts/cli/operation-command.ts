// Creates the command for a cluster operation, using the name and description that the operation declares.

import type { Command } from "commander";
import { type OperationName, operationOf } from "../../src/api/protocol/operations.js";

/** `program` is the root command or the parent of a subcommand. */
export function commandOf(program: Command, op: OperationName): Command {
  const { command = op, description } = operationOf(op);
  return program.command(command.split(" ").at(-1) ?? op).description(description);
}
