// Implements `npm run bench -- NAME` and `npm run check -- NAME`. All further arguments go to the selected program.

import { fileURLToPath } from "node:url";
import { programs } from "./run-programs.mjs";

const [group, ...args] = process.argv.slice(2);
const choices = programs[group];
const isHelp = args[0] === "--help" || args[0] === "-h";
const name = args[0]?.startsWith("-") ? undefined : args.shift();

function usage() {
  const lines = Object.entries(choices).map(([one, { description }]) => `  ${one.padEnd(14)}${description}`);
  return `Usage: npm run ${group} -- NAME [options]\n\n${lines.join("\n")}\n`;
}

const pathOf = (file) => fileURLToPath(new URL(`../../${file}`, import.meta.url));

/** Runs the program in this process, so that it receives signals directly and can clean up after itself. */
async function run({ file, env }) {
  Object.assign(process.env, env);
  const command = file.endsWith(".test.js") ? ["node_modules/mocha/bin/mocha.js", file] : [file];
  process.argv = [process.execPath, ...command.map(pathOf), ...args];
  await import(`../../${command[0]}`);
}

if (isHelp) process.stdout.write(usage());
else if (name !== undefined && Object.hasOwn(choices, name)) await run(choices[name]);
else {
  process.stderr.write(`${name === undefined ? "A name is required" : `Unknown name "${name}"`}.\n${usage()}`);
  process.exitCode = 1;
}
