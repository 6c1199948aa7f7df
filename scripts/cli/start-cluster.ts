// Implements `foreshard-start`: options, start-up messages and graceful shutdown. A failed start prints a fault code
// and a short message, never a stack trace.

import { relative } from "node:path";
import { Command } from "commander";
import { readSettings } from "../../cluster/platform/settings-file.js";
import { packageVersion } from "../../cluster/platform/version.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { namedAsOptions } from "../../cluster/supervisor/option-names.js";
import { decodeOptions, type StartOptions } from "../../cluster/supervisor/options.js";
import { allTables } from "../../cluster/supervisor/readiness.js";
import type { RunningCluster } from "../../cluster/supervisor/running.js";
import { type Fault, fail, type Result } from "../../src/kernel/fault.js";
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
  .option("--nodes <count>", "number of data nodes; a range such as 2..6 scales with the load forecast (default: 3)")
  .option(
    "--scale-command <command>",
    "with --nodes 2..6: a command or http(s) URL that starts and stops additional nodes on other machines",
  )
  .option(
    "--replicas <count>",
    "replicas per fragment unless set by the table (default: 3, at most the number of nodes)",
  )
  .option("--zones <names>", "zones to spread the nodes over, e.g. a,b,c")
  .option("--data-dir <folder>", "data folder (default: ./data)")
  .option("--port <port>", "port of NATS (default: 4222 if it is free, else any free one)")
  .option(
    "--page <address>",
    "address of the dashboard and metrics: HOST:PORT or off (default: 127.0.0.1:8220, or another port if that is taken)",
  )
  .option("--page-actions", "enable dashboard actions, authorised by the token in operator.json in the data folder")
  .option(
    "--latency-objective <time>",
    "p99 latency that defines the capacity of a node and when it sheds load (default: 1s)",
  )
  .option(
    "--capacity <limit>",
    "capacity limit per node: queries per second, e.g. 500, or a share of a core, e.g. 50%; a comma-separated list sets one per node (default: no limit)",
  )
  .option(
    "--user-rate <count>",
    "maximum requests per second per user at each router, and at each node for direct requests (default: no limit)",
  )
  .option(
    "--durability <when>",
    "always: acknowledged writes survive power loss; interval: faster, a power loss may cost the last second (default: always)",
  )
  .option("--restart <when>", "whether to restart after a crash: always or never (default: always)")
  .option("--hold-version", "keep an upgrade reversible until you run: foreshard upgrade release")
  .option("--isolation <how>", "threads or processes (default: threads)")
  .version(packageVersion())
  .optionsGroup("Hosts and streams:")
  .option("--node-threads <count>", "threads that the nodes share (default: one each if there are enough cores)")
  .option("--routers <count>", "routers that answer queries (default: 1)")
  .option("--control <count>", "control hosts; one leads, the others stand by (default: 2)")
  .option("--forecasters <count>", "hosts that forecast the load; 0: none (default: 1)")
  .option("--control-partitions <count>", "metadata partitions, each with its own leader (default: 1)")
  .option("--log-groups <count>", "streams that hold the data's log (default: 16)")
  .optionsGroup("External NATS servers and multiple machines:")
  .option("--nats <url>", "an existing NATS cluster with JetStream, instead of one started here")
  .option("--creds <file>", 'credentials for --nats: JSON {"user", "pass"} or a NATS credentials file')
  .option(
    "--machine <name>",
    "this machine's name among several on one NATS cluster (--nats); it is also the zone of its nodes",
  )
  .option(
    "--stream-copies <count>",
    "copies of each stream on the servers of --nats (default: 3 where there are three servers, else 1)",
  )
  .optionsGroup("Managed nats-server:")
  .option("--nats-server <path>", "the nats-server to start (default: the newest installed one, else the bundled one)")
  .option("--nats-servers <count>", "1, or 3 for a JetStream cluster on this machine (default: 1)")
  .option(
    "--nats-advertise <addresses>",
    "addresses to advertise for nats-servers behind a proxy or tunnel: host:port for each",
  )
  .option("--route-advertise <addresses>", "like --nats-advertise, for routes between three nats-servers")
  .option("--tls-cert <file>", "PEM certificate of the nats-servers, also presented by the hosts (default: no TLS)")
  .option("--tls-key <file>", "private key for --tls-cert")
  .option("--tls-ca <file>", "PEM CA certificate; every client must present a certificate signed by it (mutual TLS)")
  .optionsGroup("Background work:")
  .option("--copy-floor <MiB/s>", "minimum rate of fragment copies to one node, regardless of load (default: 2)")
  .option("--copy-ceiling <MiB/s>", "maximum rate of fragment copies to one node (default: 256)")
  .option("--scrub-rate <MiB/s>", "rate of background replica verification per node; 0 disables it (default: 4)")
  .option("--compaction <on|off>", "return the disk space of deleted data to the file system (default: on)")
  .option(
    "--nats-balancing <mode>",
    "on: balance stream leaders and move streams to added NATS servers; leaders; off (default: on)",
  )
  .option(
    "--parked-hours <count>",
    "how long a drained node keeps its rows for its return; 0 disables it (default: 72)",
  )
  .option("--sample-interval <time>", "time between two load samples of a node, e.g. 10s or 500ms (default: 10s)")
  .option("--load-history-days <count>", "how long load samples are kept (default: 30)")
  .option(
    "--calendar <file>",
    "special days for forecasts: an iCalendar file or a list of dates (default: the stored one)",
  )
  .option("--time-zone <name>", "time zone of --calendar, such as Europe/Oslo (default: that of the file, or UTC)")
  .optionsGroup("Logging and tracing:")
  .option("--ready-file <file>", "write addresses and pids to this JSON file once the cluster is ready")
  .option("--log-level <level>", "debug, info, warn or error (default: info)")
  .option("--log-to <where>", "files in the data folder, or stderr (default: files)")
  .option(
    "--traces <url>",
    "export query traces by OTLP over HTTP, e.g. http://127.0.0.1:4318; requires the OpenTelemetry packages (default: none)",
  )
  .allowExcessArguments(false)
  .addHelpText("after", examples);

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
