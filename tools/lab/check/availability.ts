#!/usr/bin/env node
// Freezes or partitions each of three machines in turn, with a client on each server, and prints the availability of
// every second. Exits with 0 only if no call fails and no acknowledged write is lost. Requires root on Linux.

import { setTimeout as sleep } from "node:timers/promises";
import { Command, InvalidArgumentError, Option } from "commander";
import { type Client, connect } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { loadHash } from "../../../cluster/platform/hash.js";
import { openConnection } from "../../../cluster/runtime/connection.js";
import { leaderElected } from "../../../cluster/runtime/leader-changes.js";
import { connectNats } from "../../../cluster/runtime/nats-client.js";
import { machineOf } from "../../../src/base/names/machines.js";
import { isLogStream, streams } from "../../../src/base/names/subjects.js";
import { fragmentAt, tableNamed } from "../../../src/control/ledger/lookup.js";
import { positionOf } from "../../../src/data/table/key.js";
import { startMachines } from "../hosts/cluster.js";
import type { Machine } from "../hosts/machine.js";
import { runInNamespaces, setIsolated, setLink, type Topology } from "../hosts/networks.js";
import {
  type Application,
  availabilityLine,
  callKinds,
  disturbedMs,
  eventLine,
  legend,
  SteadyCalls,
  slowMs,
  table,
} from "../hosts/steady-calls.js";
import { type Cleanup, withCleanup } from "../live/cleanup.js";
import { printChecked, printProgress, printTable, secondsText } from "../live/figures.js";
import { readViews } from "../live/locations.js";
import { type Login, openQueryClient } from "../live/query-client.js";

const faults = {
  frozen: (_, machine, isOn) => machine.setFrozen(isOn),
  partitioned: (topology, { lane }, isOn) => setLink(topology, lane, !isOn),
  isolated: (topology, { lane }, isOn) => setIsolated(topology, lane, isOn),
} satisfies Record<string, (topology: Topology, machine: Machine, isOn: boolean) => Promise<void>>;
type FaultName = keyof typeof faults;

const options = new Command("check availability")
  .description("Freezes or partitions each of three machines in turn, and prints the availability of every second.")
  .addOption(
    new Option("--faults <names...>", "an isolated machine still reaches the clients")
      .choices(Object.keys(faults))
      .default(["frozen", "partitioned"]),
  )
  .option("--seconds <count>", "duration of each fault", whole, 30)
  .option("--after <seconds>", "how long the machine's return is observed", whole, 20)
  .option("--machines <count>", "how many machines get each fault", whole, 3)
  .option("--delay <ms>", "one-way delay between all namespaces", whole, 0)
  .addOption(
    new Option("--isolation <kind>", "the start option").choices(["processes", "threads"]).default("processes"),
  )
  .allowExcessArguments(false)
  .parse()
  .opts<{
    faults: FaultName[];
    seconds: number;
    after: number;
    machines: number;
    delay: number;
    isolation: "processes" | "threads";
  }>();

function whole(text: string): number {
  if (!/^\d{1,3}$/.test(text)) throw new InvalidArgumentError("Expected a whole number below 1000.");
  return Number(text);
}

const beforeSeconds = 3;
const settleTimeoutMs = 240_000;

interface Trial {
  readonly topology: Topology;
  readonly login: Login;
  readonly steady: SteadyCalls;
  readonly node: Login;
  readonly changes: readonly LeaderChange[];
}

/** An election or a transfer. */
interface LeaderChange {
  readonly stream: string;
  readonly atMs: number;
}

async function check(cleanup: Cleanup, topology: Topology): Promise<boolean> {
  const { isolation, delay: delayMs } = options;
  const { machines, login, node } = await startMachines(cleanup, topology.lanes, { isolation, delayMs });
  const operator = await clientOf(cleanup, login);
  const trial = { topology, login, steady: new SteadyCalls(), node, changes: await watchLeaders(cleanup, node) };
  await trial.steady.prepare(operator);
  printProgress(legend);
  const rows: string[][] = [];
  for (const fault of options.faults)
    for (const machine of machines.slice(0, options.machines)) {
      if (!(await until(() => isSettled(operator), settleTimeoutMs, 500)))
        throw new Error("the cluster has not settled");
      rows.push(...(await withCleanup(cleanup, (own) => round(own, trial, fault, machine))));
    }
  printTable(
    ["fault", "primary", "new leaders", ...callKinds.map((kind) => `${kind}s resumed`), "slow calls after the return"],
    rows,
  );
  const { calls, errors } = trial.steady;
  for (const error of errors.slice(0, 10)) printProgress(error);
  const { acknowledged, lost } = await trial.steady.readBack(operator);
  return printChecked(
    false,
    [
      ["failed calls", `${errors.length} of ${calls.length}`, errors.length === 0],
      ["lost writes", `${lost} of ${acknowledged}`, lost === 0],
    ],
    {},
  );
}

/** Each client is told only one server, and learns the others from it. */
async function round(cleanup: Cleanup, trial: Trial, fault: FaultName, machine: Machine): Promise<string[][]> {
  const { topology, login, steady } = trial;
  const logins = login.servers.map((server) => ({ ...login, servers: [server] }));
  const applications = await Promise.all(logins.map((one) => applicationOf(cleanup, one)));
  const stop = steady.start(applications);
  await sleep(beforeSeconds * 1000);
  const led = await streamsLedBy(trial.node, machine);
  const isThere = await primariesOn(machine, applications[0] as Application);
  const begunMs = performance.now();
  await faults[fault](topology, machine, true);
  await sleep(options.seconds * 1000);
  const endedMs = performance.now();
  await faults[fault](topology, machine, false);
  await sleep(options.after * 1000);
  await stop();
  const name = `${machine.name} ${fault}`;
  printTimeline(trial, name, begunMs);
  const during = trial.changes.filter(({ atMs }) => atMs >= begunMs && atMs < endedMs);
  const elections = led.flatMap((stream) => during.find((change) => change.stream === stream)?.atMs ?? []);
  const elected = elections.length === 0 ? undefined : Math.max(...elections);
  return [true, false].map((there) => {
    const calls = steady.calls.filter(({ key }) => isThere(key) === there);
    const resumedMs = callKinds.map((kind) =>
      disturbedMs(
        calls.filter((call) => call.kind === kind),
        begunMs,
        endedMs,
      ),
    );
    const later = calls.filter(({ sentMs }) => sentMs >= endedMs);
    return [
      ...[name, there ? "there" : "elsewhere", elected === undefined ? "none" : secondsText(elected - begunMs)],
      ...resumedMs.map(secondsText),
      `${later.filter(({ tookMs }) => tookMs > slowMs).length} of ${later.length}`,
    ];
  });
}

/** Returns whether a key's primary is on the machine now. */
async function primariesOn(machine: Machine, { plain }: Application): Promise<(key: string) => boolean> {
  const [[view], hash] = await Promise.all([readViews(plain), loadHash()]);
  const def = view && tableNamed(view, table);
  if (view === undefined || def === undefined) throw new Error(`the table ${table} is missing`);
  return (key) => {
    const position = positionOf(def, [key], hash);
    return position.ok && machineOf(fragmentAt(view, def.id, position.value)?.primary ?? "") === machine.name;
  };
}

function printTimeline({ topology, steady, changes }: Trial, name: string, begunMs: number): void {
  const [fromMs, seconds] = [begunMs - beforeSeconds * 1000, beforeSeconds + options.seconds + options.after];
  const print = (label: string, line: string): void => void process.stdout.write(`${label.padEnd(28)}${line}\n`);
  print(`\n${name}`.padEnd(29), " ".repeat(beforeSeconds) + "=".repeat(options.seconds));
  for (const isLog of [true, false]) {
    const timesMs = changes.flatMap(({ stream, atMs }) => (isLogStream(stream) === isLog ? atMs : []));
    print(isLog ? "log streams" : "other streams", eventLine(timesMs, "E", fromMs, seconds));
  }
  for (const kind of callKinds)
    for (const [at, lane] of topology.lanes.entries()) {
      const calls = steady.calls.filter((call) => call.kind === kind && call.client === at);
      print(`${kind}s via ${lane.name}`, availabilityLine(calls, fromMs, seconds));
    }
}

async function clientOf(cleanup: Cleanup, login: Login): Promise<Client> {
  const client = await connect({ ...login, waitMs: settleTimeoutMs });
  cleanup.later(() => client.close());
  return client;
}

async function applicationOf(cleanup: Cleanup, login: Login): Promise<Application> {
  const plain = await openQueryClient(login, { timeout: 1000 });
  cleanup.later(() => plain.close());
  return { client: await clientOf(cleanup, login), plain };
}

/** The balancer must have returned the streams' leaders, as it does between real faults. */
async function isSettled({ cluster }: Client): Promise<boolean> {
  const [listed, load] = await Promise.all([cluster.nodes(), cluster.natsLoad()]).catch(() => []);
  return listed?.nodes.every(({ state }) => state === "up") === true && load?.balancing === "balanced";
}

/** Of the streams that requests depend on. */
async function streamsLedBy(node: Login, machine: Machine): Promise<string[]> {
  const nats = await connectNats({ ...node, servers: [...node.servers], inboxPrefix: `_INBOX_${node.user}` });
  const manager = await nats.jetstreamManager({ checkAPI: false });
  const names = [streams.lease, streams.ledger(0), ...node.servers.map((_, group) => streams.log(group))];
  const infos = await Promise.all(names.map((name) => manager.streams.info(name))).finally(() => nats.close());
  return infos.flatMap(({ config, cluster }) => (cluster?.leader?.endsWith(machine.name) ? config.name : []));
}

/** Listens on every server, because the one that fails passes on nothing. Its late deliveries are ignored. */
async function watchLeaders(cleanup: Cleanup, node: Login): Promise<readonly LeaderChange[]> {
  const changes: LeaderChange[] = [];
  const seen = new Set<string>();
  for (const server of node.servers) {
    const address = { ...node, servers: [server], inboxPrefix: `_INBOX_${node.user}` };
    const opened = await openConnection({ address, name: "elections", waitOnFirstConnect: false });
    if (!opened.ok) throw new Error(opened.fault.message);
    cleanup.later(() => opened.value.close());
    opened.value.subscribe(leaderElected, (msg) => {
      const { id, stream } = msg.json<{ id: string; stream: string }>();
      if (!seen.has(id)) changes.push({ stream, atMs: performance.now() });
      seen.add(id);
    });
  }
  return changes;
}

await runInNamespaces(check);
