// Implements `foreshard-start`: options, start-up messages and graceful shutdown. A failed start prints a fault code
// and a short message, never a stack trace.

import { relative } from "node:path";
import { Command } from "commander";
import { readSettings } from "../../cluster/platform/settings-file.js";
import { packageVersion } from "../../cluster/platform/version.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions, type StartOptions } from "../../cluster/supervisor/options.js";
import { allTables } from "../../cluster/supervisor/readiness.js";
import type { RunningCluster } from "../../cluster/supervisor/running.js";
import { type Fault, fail, type Result } from "../../src/kernel/fault.js";
import { optionGroups } from "../../src/options/declarations.js";
import { describeOption, flagOf, namedAsOptions } from "../../src/options/derived.js";
import { localPathError } from "../../src/text/local-path.js";

const examples = `
Examples:
  $ npx foreshard-start                              three nodes, one router, two control hosts in ./data
  $ npx foreshard-start --nodes 5 --zones a,b,c      five nodes over three zones
  $ npx foreshard-start --isolation processes        each host in a process of its own
  $ npx foreshard-start --nats-servers 3             a real three-server NATS cluster, streams in three copies
  $ npx foreshard-start --nats nats://10.0.0.5:4222 --creds core.json
                                                     on an existing NATS cluster
  $ npx foreshard-start --nats nats://10.0.0.5:4222 --creds core.json --machine east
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
  const end = shutdownSignals();
  const started = await startCluster(options.value, {
    onProgress: (step) => say(`  ${step} …`),
    onNotice: (notice) => say(`  ${new Date().toISOString().slice(11, 19)} UTC  ${notice}`),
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
  if (!end.wasAsked()) welcome(started.value, options.value);
  await end.asked;
  say("\nStopping …");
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
  const named = namedAsOptions(file.value);
  return named.ok ? decodeOptions({ ...named.value, ...given }) : fail("CONFIG", `${config}: ${named.fault.message}`);
}

/** npm forwards the SIGINT that the terminal has already sent to the process group. Ignore repeats within this time. */
const sameSignalMs = 1_000;

/** The first signal requests a graceful shutdown; the second exits immediately. */
function shutdownSignals() {
  let isAsked = false;
  let signalledAtMs = Number.NEGATIVE_INFINITY;
  let resolve: () => void = () => undefined;
  const asked = new Promise<void>((settle) => {
    resolve = settle;
  });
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

function welcome(cluster: RunningCluster, options: StartOptions): void {
  const names = (lines: readonly { readonly id: string }[]): string => lines.map(({ id }) => id).join(" ");
  const near = relative(process.cwd(), cluster.dataDir) || ".";
  const where = near.startsWith("..") ? cluster.dataDir : near;
  const flag = where === "data" ? "" : ` --data-dir ${where}`;
  if (cluster.closedTables.includes(allTables)) {
    say(`Foreshard is running, but serves no queries yet. In another terminal, run: npx foreshard${flag} recover`);
    return;
  }
  say(`
Foreshard ${packageVersion()} serves queries (ready in ${(cluster.startedInMs / 1000).toFixed(1)} s).

  nodes    ${names(cluster.nodes())}
  routers  ${names(cluster.routers())}
  control  ${names(cluster.control())}
  nats     ${cluster.natsUrl}${serversText(cluster)}
  data     ${cluster.dataDir}
${cluster.pageUrl === undefined ? "" : `  page     ${cluster.pageUrl}  (metrics at /metrics)\n`}${warnings(cluster, options)}
Try it from another terminal:

  npx foreshard${flag} table create users --fragments 8
  npx foreshard${flag} put users ada '{"name":"Ada","born":1815}'
  npx foreshard${flag} get users ada

or with any NATS client:

  nats req -s ${cluster.natsUrl} -H Content-Type:application/json \\
    foreshard.query.users.get '{"key":"ada"}'

Ctrl-C stops it.`);
}

/** Empty for a single locally started server. */
function serversText(cluster: RunningCluster): string {
  const started = cluster.natsServers().length;
  if (started === 1) return "";
  return `  (${started > 1 ? `${started} servers, ` : ""}streams in ${cluster.streamCopies === 1 ? "one copy" : `${cluster.streamCopies} copies`})`;
}

function warnings(cluster: RunningCluster, options: StartOptions): string {
  const lines: string[] = [];
  if (options.durability === "interval")
    lines.push("  durability is `interval`: a power loss may cost writes acknowledged in the last second.");
  if (options.nats !== undefined && cluster.streamCopies === 1)
    lines.push(
      "  the streams are not replicated: writes fail while their NATS server is down. A restart with three servers replicates them.",
    );
  if (cluster.closedTables.length > 0)
    lines.push(`  not all fragments serve yet: ${cluster.closedTables.join(", ")} (see \`npx foreshard incidents\`).`);
  return lines.map((line) => `${line}\n`).join("");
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
