// Implements `foreshard-start`: options, start-up messages and graceful shutdown. A failed start prints a fault code
// and a short message, never a stack trace.

import { Command } from "commander";
import { readSettings } from "../../cluster/platform/settings-file.js";
import { packageVersion } from "../../cluster/platform/version.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions, type StartOptions } from "../../cluster/supervisor/options.js";
import { optionGroups } from "../../src/api/options/declarations.js";
import { describeOption, flagOf, namedAsOptions } from "../../src/api/options/derived.js";
import { type Fault, fail, type Result } from "../../src/base/kernel/fault.js";
import { localPathError } from "../../src/base/text/local-path.js";
import { backupOptionError, startBackup } from "./backup-service.js";
import { bannerOf, isJournal } from "./start-banner.js";

const examples = `
Examples:
  $ npx foreshard-start                              three nodes, one router, two control hosts in ./data
  $ npx foreshard-start --nodes 5 --zones a,b,c      five nodes over three zones
  $ npx foreshard-start --isolation processes        each host in a process of its own
  $ npx foreshard-start --nats-servers 3             a real three-server NATS cluster, streams in three copies
  $ npx foreshard-start --nats nats://10.0.0.5:4222 --creds core.json
                                                     on an existing NATS cluster
  $ npx foreshard-start --join join.json --machine west
                                                     one machine of several: see docs/operate/deployment.md
  $ npx foreshard-start --config cluster.yaml        the same options from a file

In a clone of the repository: npm start -- OPTIONS
A file holds options by their names, as JSON or YAML: {"nodes": 5, "zones": ["a", "b"]}. The command line wins.`;

const command = new Command("foreshard-start")
  .description("Starts a Foreshard cluster on this machine and serves until Ctrl-C.")
  .option("--config <file>", "read options from a JSON or YAML file, using the names listed here")
  .version(packageVersion())
  .allowExcessArguments(false)
  .addHelpText("after", examples);

for (const [heading, options] of Object.entries(optionGroups)) {
  command.optionsGroup(`${heading}:`);
  for (const [name, option] of Object.entries(options)) {
    const value = option.type.placeholder === "" ? "" : ` <${option.type.placeholder}>`;
    if (!option.isFileOnly) command.option(`${flagOf(name)}${value}`, describeOption(option));
  }
}

async function main(): Promise<void> {
  command.parse();
  ignoreOutputErrors();
  const options = await chosenOptions(command.opts());
  if (!options.ok) return giveUp(options.fault);
  const wrongBackup = backupOptionError(options.value);
  if (wrongBackup !== undefined) return giveUp({ code: "CONFIG", message: wrongBackup });
  const onNotice = (notice: string): void => say(`  ${new Date().toISOString().slice(11, 19)} UTC  ${notice}`);
  const end = shutdownSignals();
  const started = await startCluster(options.value, {
    onProgress: (step) => say(`  ${step} …`),
    onNotice,
    onFailed(why) {
      process.exitCode = 1;
      say(`\n${why}`);
      end.ask();
    },
    isCancelled: end.wasAsked,
  });
  if (!started.ok && end.wasAsked()) {
    say("\nStopped during startup.");
    process.exit();
  }
  if (!started.ok) return giveUp(started.fault);
  if (!end.wasAsked()) say(bannerOf(started.value, options.value, isJournal(process.stdout.fd)));
  const stopBackup = startBackup(options.value, started.value.dataDir, onNotice);
  await end.asked;
  say("\nStopping …");
  await stopBackup();
  await started.value.stop();
  say("Stopped. All acknowledged data is in the data folder.");
  process.exit();
}

async function chosenOptions(flags: Readonly<Record<string, unknown>>): Promise<Result<StartOptions>> {
  const { config, ...given } = flags;
  if (typeof config !== "string") return decodeOptions(given);
  const remote = localPathError("--config", config);
  if (remote !== undefined) return fail("CONFIG", remote);
  const file = await readSettings(config, '{"nodes": 5}');
  if (!file.ok) return file;
  const named = namedAsOptions(file.value, (text) => process.stderr.write(`warning: ${config}: ${text}\n`));
  return named.ok ? decodeOptions({ ...named.value, ...given }) : fail("CONFIG", `${config}: ${named.fault.message}`);
}

/** npm forwards the SIGINT that the terminal has already sent to the process group. Ignore repeats within this time. */
const sameSignalMs = 1_000;

/** The first signal requests a graceful shutdown; the second exits immediately. */
function shutdownSignals() {
  let isAsked = false;
  let signalledAtMs = Number.NEGATIVE_INFINITY;
  const { promise: asked, resolve } = Promise.withResolvers<void>();
  const ask = (): void => {
    isAsked = true;
    resolve();
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      if (performance.now() - signalledAtMs < sameSignalMs) return;
      signalledAtMs = performance.now();
      if (isAsked) process.exit(130);
      ask();
    });
  }
  return { asked, ask, wasAsked: () => isAsked };
}

function giveUp({ code, message }: Fault): void {
  process.stderr.write(`${code}: ${message}\n`);
  process.exit(1);
}

/** Keeps the cluster running if its output pipe is closed (`npm start | head`). */
function ignoreOutputErrors(): void {
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

export const ended = main();
