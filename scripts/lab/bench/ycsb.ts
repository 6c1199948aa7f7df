#!/usr/bin/env node

// Benchmarks throughput and latency against Redis, a JetStream key-value bucket and a bare NATS echo on this machine.
// - One system runs at a time. Rounds are interleaved, and ratios are computed within a round.
// - Systems that are not installed are reported as missing.

import { Command, Option } from "commander";
import { numberIn, wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { median, printProgress, printResults } from "../live/figures.js";
import { type NodeLimits, nodeLimitsOf, withNodeLimitOptions } from "../live/node-limits.js";
import { foreshardPeer } from "../load/peers/foreshard.js";
import { answerEchoes, echoPeer, jetstreamPeer } from "../load/peers/nats.js";
import type { Peer } from "../load/peers/peer.js";
import { redisPeer } from "../load/peers/redis.js";
import { measurePhase } from "../load/phase.js";
import { Clients } from "../load/processes.js";
import { sum } from "../load/statistics.js";
import { type Workload, workloads } from "../load/workloads.js";

interface Choice extends NodeLimits {
  readonly json?: true;
  readonly rounds: number;
  readonly seconds: number;
  readonly warm: number;
  readonly callers: readonly number[];
  readonly values: readonly number[];
  readonly processes: readonly number[];
  readonly rows: number;
  readonly fragments: readonly number[];
  readonly growth: readonly number[];
  readonly only?: readonly string[];
  readonly systems?: readonly string[];
  readonly at?: number;
  readonly smoke?: true;
}

/** The result of one benchmark round for one system, workload and setting. */
interface Line {
  readonly system: string;
  /** Fragment count of the Foreshard table. Each count is reported separately. */
  readonly fragments: number;
  readonly workload: string;
  readonly callers: number;
  readonly processes: number;
  readonly valueBytes: number;
  readonly round: number;
  readonly perSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
  /** CPU seconds per million operations, for clients and servers together. */
  readonly cpuSeconds: number;
  readonly rssBytes: number;
  readonly failed: number;
}

/** Each Foreshard configuration logs to one NATS server, so its peers also write one copy before they reply. */
const ratios: readonly { readonly ours: string; readonly peers: readonly string[] }[] = [
  { ours: "foreshard-3-interval", peers: ["redis-everysec", "kv-interval", "echo"] },
  { ours: "foreshard-3-always", peers: ["redis-always", "kv-always", "echo"] },
  { ours: "foreshard-1-interval", peers: ["redis-everysec", "kv-interval", "echo"] },
  { ours: "router-3-interval", peers: ["echo"] },
];

/** This combination is also measured with increasing fragment counts. */
const growing = { system: "foreshard-3-interval", workload: "put" } as const;

function peersOf(choice: Choice, fragments: number): readonly Peer[] {
  const ours = { rows: choice.rows, fragments, ...nodeLimitsOf(choice) };
  return [
    foreshardPeer("foreshard-3-interval", { ...ours, nodes: 3, durability: "interval" }),
    redisPeer("redis-2-replicas", "everysec", 2),
    jetstreamPeer("kv-3-copies", "interval", 3),
    redisPeer("redis-everysec", "everysec"),
    jetstreamPeer("kv-interval", "interval"),
    echoPeer("echo"),
    foreshardPeer("foreshard-3-always", { ...ours, nodes: 3, durability: "always" }),
    redisPeer("redis-always", "always"),
    jetstreamPeer("kv-always", "always"),
    foreshardPeer("foreshard-1-interval", { ...ours, nodes: 1, durability: "interval" }),
    foreshardPeer("router-3-interval", { ...ours, nodes: 3, durability: "interval", raw: true }),
  ];
}

async function bench(choice: Choice, cleanup: Cleanup): Promise<boolean> {
  const chosen = workloads.filter(({ name }) => choice.only?.includes(name) ?? true);
  const lines: Line[] = [];
  const missing: string[] = [];
  const runs: Run[] = [];
  for (const [at, fragments] of choice.fragments.entries())
    for (const peer of peersOf(choice, fragments)) {
      if (choice.systems !== undefined && !choice.systems.includes(peer.name)) continue;
      // The fragment count does not affect other systems.
      if (at > 0 && !peer.name.startsWith("foreshard") && !peer.name.startsWith("router")) continue;
      const why = await peer.missing();
      if (why === undefined) runs.push({ peer, fragments });
      else missing.push(`${peer.name}: ${why}`);
    }
  const grown = chosen.filter(({ name }) => name === growing.workload);
  if (choice.systems?.includes(growing.system) ?? true)
    for (const fragments of grown.length === 0 ? [] : choice.growth.filter((one) => !choice.fragments.includes(one)))
      for (const peer of peersOf(choice, fragments).filter(({ name }) => name === growing.system))
        runs.push({ peer, fragments, only: grown });
  for (const line of missing) printProgress(`missing: ${line}`);
  for (let round = 1; round <= choice.rounds; round++)
    for (const valueBytes of choice.values)
      for (const processes of choice.processes)
        for (const { peer, fragments, only = chosen } of runs) {
          const setting = { chosen: only, choice, round, fragments, valueBytes, processes };
          lines.push(...(await withCleanup(cleanup, (own) => measure(own, peer, setting))));
        }
  report(lines, missing, choice);
  return lines.every(({ failed }) => failed === 0);
}

interface Run {
  readonly peer: Peer;
  readonly fragments: number;
  /** The workloads to run. Default: all that were selected. */
  readonly only?: readonly Workload[];
}

interface Setting {
  readonly chosen: readonly Workload[];
  readonly choice: Choice;
  readonly round: number;
  readonly fragments: number;
  readonly valueBytes: number;
  readonly processes: number;
}

async function measure(
  cleanup: Cleanup,
  peer: Peer,
  { chosen, choice, round, fragments, valueBytes, processes }: Setting,
): Promise<Line[]> {
  const possible = chosen.filter(({ mix }) =>
    Object.keys(mix).every((operation) => peer.offers.some((one) => one === operation)),
  );
  if (possible.length === 0) return [];
  const running = await peer.start(cleanup);
  const { address } = running;
  const options = { rows: choice.rows, documents: valueBytes, seed: round };
  const clients = await Clients.start(cleanup, address, options, processes);
  await (address.kind === "echo" ? answerEchoes(cleanup, address.url, valueBytes) : clients.load());
  const lines: Line[] = [];
  /** Runs at `perSecond` if given, otherwise in a closed loop. */
  const run = async (workload: Workload, count: number, name: string, perSecond?: number): Promise<Line> => {
    const step = { ...(perSecond === undefined ? { callers: count } : { rate: perSecond }), seconds: choice.seconds };
    const phase = await measurePhase(running, clients, workload, step, choice.warm);
    const line: Line = {
      ...{ system: peer.name, fragments, workload: name, callers: count, processes, valueBytes, round },
      perSecond: phase.goodput,
      p50Us: Math.round(1000 * phase.p50Ms),
      p99Us: Math.round(1000 * phase.p99Ms),
      p999Us: Math.round(1000 * phase.p999Ms),
      cpuSeconds: (1e6 * (phase.serverCores + phase.clientCores)) / phase.goodput,
      rssBytes: sum((await running.family()).map(({ rssBytes }) => rssBytes)),
      failed: phase.failed,
    };
    printProgress(
      `round ${round}: ${peer.name} ${name}, ${count} callers: ${Math.round(line.perSecond)}/s, p50 ${line.p50Us} us, p99 ${line.p99Us} us`,
    );
    return line;
  };
  for (const workload of possible)
    for (const count of choice.callers) {
      const line = await run(workload, count, workload.name);
      lines.push(line);
      if (choice.at === undefined) continue;
      lines.push(await run(workload, count, `${workload.name} at ${choice.at * 100} %`, line.perSecond * choice.at));
    }
  return lines;
}

function report(lines: readonly Line[], missing: readonly string[], { json }: Choice): void {
  const isJson = json === true;
  const sizes = new Set(lines.map(({ fragments }) => fragments)).size;
  const nameOf = (line: Line): string =>
    sizes > 1 && ratios.some(({ ours }) => ours === line.system)
      ? `${line.system}, ${line.fragments} fragments`
      : line.system;
  const settings = [...new Set(lines.map(settingOf))];
  const rows = settings.flatMap((setting) => {
    const here = lines.filter((line) => settingOf(line) === setting);
    return [...new Set(here.map(nameOf))].map((system) => {
      const own = here.filter((line) => nameOf(line) === system);
      const mid = (of: (line: Line) => number): number => median(own.map(of)) ?? 0;
      return [
        setting,
        system,
        Math.round(mid((line) => line.perSecond)),
        ...[mid((line) => line.p50Us), mid((line) => line.p99Us), mid((line) => line.p999Us)].map((us) =>
          (us / 1000).toFixed(2),
        ),
        mid((line) => line.cpuSeconds).toFixed(0),
        `${Math.round(mid((line) => line.rssBytes) / 1048576)}`,
        ratioText(here, own, "perSecond"),
        cpuRatioText(here, own),
      ];
    });
  });
  const head = [
    "workload",
    "system",
    "per s",
    "p50 ms",
    "p99 ms",
    "p99.9 ms",
    "CPU s per 10^6",
    "MiB",
    "throughput relative to",
    "CPU relative to",
  ];
  printResults(isJson, head, rows, { lines, missing });
  if (!isJson) for (const line of missing) process.stdout.write(`not measured: ${line}\n`);
}

function settingOf({ workload, callers, processes, valueBytes }: Line): string {
  return `${workload}, ${callers} callers${processes === 1 ? "" : ` in ${processes} processes`}, ${valueBytes} B`;
}

type Figure = "perSecond" | "cpuSeconds";

function ratioText(lines: readonly Line[], own: readonly Line[], figure: Figure, prefix = ""): string {
  const linesOf = (peer: string): Line[] => lines.filter(({ system }) => system === peer);
  const peers = ratios.find(({ ours }) => ours === own[0]?.system)?.peers.filter((peer) => peer.startsWith(prefix));
  return peers?.flatMap((peer) => ratioTo(peer, own, linesOf(peer), figure)).join(", ") ?? "";
}

/** CPU cost relative to the key-value buckets or, for additional fragment counts, to the first count. */
function cpuRatioText(lines: readonly Line[], own: readonly Line[]): string {
  const same = lines.filter(({ system }) => system === own[0]?.system);
  const base = same.filter(({ fragments }) => fragments === same[0]?.fragments);
  if (base[0] !== own[0]) return ratioTo(`${base[0]?.fragments} fragments`, own, base, "cpuSeconds").join();
  return ratioText(lines, own, "cpuSeconds", "kv");
}

/** The median of the per-round ratios. Empty if the other system was not measured. */
function ratioTo(name: string, own: readonly Line[], others: readonly Line[], figure: Figure): string[] {
  const all = own.flatMap((line) => {
    const other = others.find(({ round }) => round === line.round)?.[figure] ?? 0;
    return other > 0 ? [line[figure] / other] : [];
  });
  const mid = median(all);
  return mid === undefined ? [] : [`${name} ${mid.toFixed(2)}`];
}

const list = (text: string): number[] => text.split(",").map(wholeNumber);
const names = (text: string): string[] => text.split(",");

const command = withNodeLimitOptions(new Command("bench"))
  .description("Measures gets, puts and YCSB A to F on Foreshard, Redis, a JetStream key-value bucket and plain NATS.")
  .option("--json", "print every measurement as JSON")
  .addOption(new Option("--rounds <count>", "repetitions of each measurement").argParser(wholeNumber).default(3))
  .addOption(new Option("--seconds <count>", "measured time of each workload").argParser(wholeNumber).default(3))
  .addOption(new Option("--warm <count>", "warm-up time in seconds").argParser(wholeNumber).default(5))
  .addOption(new Option("--callers <counts>", "concurrent callers, e.g. 1,16,128,512").argParser(list).default([128]))
  .addOption(new Option("--values <bytes>", "sizes of the values").argParser(list).default([1000]))
  .addOption(new Option("--processes <counts>", "number of client processes").argParser(list).default([1]))
  .addOption(new Option("--rows <count>", "rows in the table").argParser(wholeNumber).default(20_000))
  .addOption(new Option("--fragments <counts>", "fragments of the Foreshard table").argParser(list).default([16]))
  .addOption(
    new Option("--growth <counts>", "additional fragment counts at which to measure puts on three nodes")
      .argParser(list)
      .default([256, 1000]),
  )
  .addOption(new Option("--only <workloads>", `any of ${workloads.map(({ name }) => name).join(",")}`).argParser(names))
  .addOption(new Option("--systems <names>", "names of the systems to measure").argParser(names))
  .addOption(
    new Option("--at <share>", "repeat each workload open-loop at this fraction of its peak rate, e.g. 0.7").argParser(
      numberIn(0.001, 1),
    ),
  )
  .option("--smoke", "one short round as a smoke test")
  .allowExcessArguments(false)
  .parse();
const given = command.opts<Choice>();
const choice =
  given.smoke === true ? { ...given, rounds: 1, seconds: 2, warm: 1, rows: 1000, callers: [4], growth: [64] } : given;
await runTrial((cleanup) => bench(choice, cleanup));
