// Rejects what an unset shell variable leaves on a command line. Quoted, it is an empty value, which could mean all
// rows, version 0 or the cluster in ./data. Unquoted, it makes an option take the next option as its value.
// Also rejects a URL for every option and argument whose placeholder names a file or a folder. A `location`
// may also be in S3.

import type { Command } from "commander";
import { isBucketUrl } from "../../cluster/backup/storage/location.js";
import { localPathError } from "../../src/base/text/local-path.js";
import { UsageError } from "./failure.js";

const hint = "is a shell variable not set?";

/** Applies to the command and all of its subcommands. */
export function rejectEmptyValues(command: Command): void {
  for (const option of command.options.filter(({ required, long }) => required && long !== "--why"))
    command.on(`option:${option.name()}`, (value: string) => {
      const advice = option.flags.endsWith("<key>") ? ` The empty key is written '""'` : "";
      if (value === "") throw new UsageError(`${option.long} is empty; ${hint}${advice}`);
      if (command.options.some(({ long }) => long === value))
        throw new UsageError(`${option.long} has no value before ${value}; ${hint}`);
      rejectUrl(`${option.long}`, /<(\w+)>$/.exec(option.flags)?.[1] ?? "", value);
    });
  command.hook("preAction", (_hooked, acting) => {
    if (acting !== command) return;
    // The empty string is a valid key of a single row.
    const empty = command.registeredArguments.find(
      (argument, at) => command.args[at] === "" && argument.name() !== "key",
    );
    if (empty !== undefined) throw new UsageError(`<${empty.name()}> is empty; ${hint}`);
    for (const [at, argument] of command.registeredArguments.entries())
      rejectUrl(`<${argument.name()}>`, argument.name(), command.args[at] ?? "");
  });
  for (const inner of command.commands) rejectEmptyValues(inner);
}

function rejectUrl(what: string, placeholder: string, value: string): void {
  if (placeholder === "location" && !isBucketUrl(value) && localPathError(what, value) !== undefined)
    throw new UsageError(`${what} must be a local path, or a URL of the form s3://BUCKET/PREFIX`);
  if (!["file", "files", "folder", "path", "operations"].includes(placeholder)) return;
  for (const path of placeholder === "files" ? value.split(",") : [value]) {
    const error = localPathError(what, path);
    if (error !== undefined) throw new UsageError(error);
  }
}
