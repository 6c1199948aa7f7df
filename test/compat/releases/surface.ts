// Lists the public names of a built checkout: commands, options, exports, methods, metrics and error codes.

import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Command } from "commander";
import { run } from "./releases.js";

function captures(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, capture = ""]) => capture);
}

function textBelow(folder: string, extension: string): string {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(extension))
    .map((file) => readFileSync(join(folder, file), "utf8"))
    .join("\n");
}

function commandNames(command: Command, prefix: string): string[] {
  return [command.name(), ...command.aliases()].flatMap((name) => [
    `${prefix} ${name}`,
    ...command.options
      .flatMap(({ short, long }) => [short ?? [], long ?? []].flat())
      .map((flag) => `${prefix} ${name} ${flag}`),
    ...command.commands.flatMap((child) => commandNames(child, `${prefix} ${name}`)),
  ]);
}

/** Reads a declaration file, because types do not exist at run time. */
function exportNames(file: string): string[] {
  const text = readFileSync(file, "utf8").replace(/\/\*.*?\*\//gs, "");
  return [
    ...captures(text, /^export (?:declare )?(?:class|const|function|interface|type) (\w+)/gm),
    ...captures(text, /^export (?:type )?\{([^}]*)\}/gm).flatMap((list) => captures(list, /(\w+)\s*(?:,|$)/g)),
    ...captures(text, /^export (?:type )?\* from "(.+)\.js"/gm).flatMap((path) =>
      exportNames(join(dirname(file), `${path}.d.ts`)),
    ),
  ];
}

function methodNames(library: Record<string, { prototype?: object }>, declarations: string): string[] {
  return Object.entries(library).flatMap(([name, { prototype = {} }]) => {
    const [body = ""] = captures(declarations, new RegExp(`^export declare class ${name}\\b(.*?)^\\}`, "gms"));
    return Object.getOwnPropertyNames(prototype)
      .filter((method) => method !== "constructor" && !body.includes(`private ${method};`))
      .map((method) => `${name}.${method}`);
  });
}

export async function surfaceOf(checkout: string): Promise<string[]> {
  const built = (path: string): string => join(checkout, "dist", path);
  const load = (path: string) => import(pathToFileURL(built(path)).href);
  const { program } = await load("scripts/cli/program.js");
  const startHelp = await run(process.execPath, [built("scripts/start.js"), "--help"]);
  const byKind: Record<string, readonly string[]> = {
    "command foreshard-start": captures(startHelp.stdout, /^ {2}(?:-\w, )?(--[\w-]+)/gm),
    export: exportNames(built("cluster/index.d.ts")),
    method: methodNames(await load("cluster/index.js"), textBelow(built("cluster/client"), ".d.ts")),
    metric: captures(textBelow(built("cluster"), ".js"), /"(foreshard_\w+)"/g),
    error: Object.keys((await load("src/base/kernel/fault.js")).faultCodes),
  };
  const names = Object.entries(byKind).flatMap(([kind, list]) => list.map((name) => `${kind} ${name}`));
  return [...new Set([...commandNames(await program(), "command"), ...names])].sort();
}
