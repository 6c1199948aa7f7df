// Start options: names, defaults, limits and validation messages.
// The command line and the configuration file use the same names; the command line takes precedence.
// - Decoded options are complete and consistent, except that those fixed by the data folder (`natsServers`,
//   `logGroups`, `controlPartitions`) stay undefined unless given.

import * as z from "zod";
import { limits } from "../../src/config/limits.js";
import { defaultParkedHours } from "../../src/fragment/parked.js";
import { fail, ok, type Result } from "../../src/kernel/fault.js";
import type { CapacityLimit } from "../../src/load/capacity.js";
import { isName } from "../../src/names/subjects.js";
import { balancingModes } from "../../src/nats/balancer.js";
import { readBoolean } from "../../src/text/boolean.js";
import { readDuration } from "../../src/text/duration.js";
import { localPathError } from "../../src/text/local-path.js";
import { validatePageAddress } from "../dashboard/address.js";
import { userOptionError, userOptions } from "./user-options.js";

const whole = (what: string, least: number, most: number) => {
  const message = `${what} must be a whole number from ${least} to ${most}`;
  return z
    .union([z.number(), z.string().trim().min(1).transform(Number)], { error: message })
    .refine((count) => Number.isInteger(count) && count >= least && count <= most, { message });
};
const oneOf = <const W extends readonly [string, ...string[]]>(what: string, words: W) =>
  z.enum(words, { error: `${what} must be ${words.join(" or ")}` });
const onOrOff = (what: string) => z.preprocess(booleanOf, z.boolean({ error: `${what} must be on or off` }));
const text = (what: string) =>
  z.string({ error: `${what} must be text` }).min(1, { error: `${what} must not be empty` });
const path = (what: string) =>
  text(what).refine((given) => localPathError(what, given) === undefined, {
    error: ({ input }) => localPathError(what, String(input)),
  });

const zones = z
  .union([z.array(z.string()), z.string().transform((list) => list.split(",").map((zone) => zone.trim()))], {
    error: "zones must be names, with commas between them",
  })
  .refine((names) => names.length > 0 && names.every(isName), {
    message: "zones must be names (a letter, then letters, digits, _ or -), with commas between them",
  });

const oneOrThree = "natsServers must be 1 or 3";
const natsServers = z
  .union([z.number(), z.string().transform(Number)], { error: oneOrThree })
  .refine((count): count is 1 | 3 => count === 1 || count === 3, { message: oneOrThree });

const intervalRule = `sampleInterval must be from 100ms to ${limits.sampleIntervalMs / 1000}s, such as 10s or 500ms`;
/** Accepts `10s`, `500ms`, or a number of milliseconds. */
const sampleInterval = z
  .union([z.number(), z.string().transform((text) => Math.round(readDuration(text)))], { error: intervalRule })
  .refine((ms) => Number.isInteger(ms) && ms >= 100 && ms <= limits.sampleIntervalMs, { message: intervalRule });

const objectiveRule = "latencyObjective must be from 10ms to 10s, such as 250ms";
const latencyObjective = z
  .union([z.number(), z.string().transform((text) => Math.round(readDuration(text)))], { error: objectiveRule })
  .refine((ms) => ms >= 10 && ms <= 10_000, { message: objectiveRule });

const capacityRule =
  "capacity must be queries per second (such as 500) or a share of one core (such as 50%), for all nodes or with commas for each";
/** Accepts `500`, `50%`, or a comma-separated list of such values. */
const capacity = z
  .union(
    [
      z.array(z.union([z.number(), z.string()])),
      z.number().transform((one): (number | string)[] => [one]),
      z.string().transform((list): (number | string)[] => list.split(",")),
    ],
    { error: capacityRule },
  )
  .transform((list) => list.map(capacityLimitIn))
  .refine((list): list is CapacityLimit[] => list.length > 0 && list.every((one) => one !== undefined), {
    message: capacityRule,
  });

function capacityLimitIn(word: number | string): CapacityLimit | undefined {
  const [, amount, percent] = /^(\d+(?:\.\d+)?)(%?)$/.exec(String(word).trim()) ?? [];
  const value = Number(amount ?? Number.NaN);
  if (percent === "%") return value >= 1 && value <= 100 ? { kind: "cpu", share: value / 100 } : undefined;
  return value >= 1 && value <= 10_000_000 ? { kind: "queries", perSecond: value } : undefined;
}

const addresses = (what: string) =>
  z
    .union([z.array(z.string()), z.string().transform((list) => list.split(",").map((address) => address.trim()))], {
      error: `${what} must be addresses as host:port, with commas between them`,
    })
    .refine((list) => list.length > 0 && list.every((address) => /^[A-Za-z0-9.-]+:\d{1,5}$/.test(address)), {
      message: `${what} must be addresses as host:port, with commas between them`,
    });

const tracesRule = "traces must be the address of an OTLP/HTTP endpoint, such as http://127.0.0.1:4318";
const traces = z
  .string({ error: tracesRule })
  .refine((url) => URL.canParse(url) && ["http:", "https:"].includes(new URL(url).protocol), { message: tracesRule });

const maxMachineLength = 32;
const machineRule = `machine must be a name (a letter, then letters, digits, _ or -) of at most ${maxMachineLength} letters`;

export const maxLocalNodes = 64;

const schema = z.strictObject({
  nodes: whole("nodes", 1, maxLocalNodes).default(3),
  /** Enables autoscaling between `nodes` and this maximum. */
  mostNodes: whole("nodes", 1, maxLocalNodes).optional(),
  /** Command that starts and stops nodes in place of the local supervisor. */
  scaleCommand: text("scaleCommand").optional(),
  routers: whole("routers", 0, 16).default(1),
  control: whole("control", 0, 9).default(2),
  /** Number of forecasters, which share the series among themselves. 0 disables forecasting. */
  forecasters: whole("forecasters", 0, 16).default(1),
  controlPartitions: whole("controlPartitions", 1, limits.controlPartitions).optional(),
  logGroups: whole("logGroups", 1, 256).optional(),
  /** Default number of replicas per fragment. 0 means three, or the node count if that is less. */
  replicas: whole("replicas", 0, limits.replicas).default(0),
  dataDir: path("dataDir").default("./data"),
  port: whole("port", 0, 65_535).optional(),
  durability: oneOf("durability", ["always", "interval"]).default("always"),
  nats: text("nats").optional(),
  creds: path("creds").optional(),
  /** Copies of each stream on the NATS servers. Absent: 3 where there are three servers or more, else 1. */
  streamCopies: whole("streamCopies", 1, 5).optional(),
  /** Name of this machine if several share a NATS cluster. It prefixes host names and is their default zone. */
  machine: z
    .string()
    .refine((name) => isName(name) && name.length <= maxMachineLength, { message: machineRule })
    .optional(),
  natsServer: path("natsServer").optional(),
  natsServers: natsServers.optional(),
  /** PEM files: the certificate and key used by both servers and hosts, and the CA for all certificates. */
  tlsCert: path("tlsCert").optional(),
  tlsKey: path("tlsKey").optional(),
  tlsCa: path("tlsCa").optional(),
  /** Advertised address of each nats-server, for access through a proxy or tunnel. */
  natsAdvertise: addresses("natsAdvertise").optional(),
  /** Advertised addresses for the routes between three servers. */
  routeAdvertise: addresses("routeAdvertise").optional(),
  isolation: oneOf("isolation", ["threads", "processes"]).default("threads"),
  /** Max threads that the nodes share. By default it depends on the cores. */
  nodeThreads: whole("nodeThreads", 1, maxLocalNodes).optional(),
  zones: zones.default([]),
  restart: oneOf("restart", ["always", "never"]).default("always"),
  readyFile: path("readyFile").optional(),
  logLevel: oneOf("logLevel", ["debug", "info", "warn", "error"]).default("info"),
  logTo: oneOf("logTo", ["files", "stderr"]).default("files"),
  /** Time between two load samples of a node, in milliseconds once decoded. */
  sampleInterval: sampleInterval.default(10_000),
  loadHistoryDays: whole("loadHistoryDays", 1, 366).default(30),
  /** A file of special days, which replaces the stored calendar, and its time zone. */
  calendar: path("calendar").optional(),
  timeZone: text("timeZone").optional(),
  /** Minimum and maximum rate of copying fragments to one node, in MiB per second. */
  copyFloor: whole("copyFloor", 1, 10_000).default(2),
  copyCeiling: whole("copyCeiling", 1, 10_000).default(256),
  /** Rate at which a node scrubs the fragments it leads, in MiB per second. 0 disables scrubbing. */
  scrubRate: whole("scrubRate", 0, 10_000).default(4),
  /** Whether nodes return the space of deleted data to the file system. */
  compaction: onOrOff("compaction").default(true),
  /** `leaders` transfers the leadership of streams, but does not move them to other servers. */
  natsBalancing: z
    .preprocess(
      (mode) => (typeof mode === "boolean" ? (mode ? "on" : "off") : mode),
      oneOf("natsBalancing", balancingModes),
    )
    .default("on"),
  /** How long the data of a drained node is kept, so that it returns quickly. 0 deletes it at once. */
  parkedHours: whole("parkedHours", 0, 8760).default(defaultParkedHours),
  /** Address of the page and metrics: HOST:PORT or `off`. Default: 127.0.0.1:8220, or a free port if it is taken. */
  page: z.preprocess((page) => (page === false ? "off" : page), text("page")).optional(),
  /** Enables administrative actions on the page; they require the operator token. */
  pageActions: z.preprocess(booleanOf, z.boolean({ error: "pageActions must be true or false" })).default(false),
  /** Keeps the cluster version from being raised until an operator releases it. */
  holdVersion: z.preprocess(booleanOf, z.boolean({ error: "holdVersion must be true or false" })).optional(),
  /** Load limit: one value for all nodes, or one per node. Empty means no limit. */
  capacity: capacity.default([]),
  /** The p99 latency that defines capacity and drives admission control, in milliseconds once decoded. */
  latencyObjective: latencyObjective.default(limits.defaultLatencyObjectiveMs),
  /** Rate limit per user and router, in requests per second. 0 means no limit. */
  userRate: whole("userRate", 0, 1_000_000).default(0),
  /** Where routers and nodes send their traces, by OTLP over HTTP. Absent: nothing is traced. */
  traces: traces.optional(),
  /** More users for clients, each limited to the subjects it is granted. */
  users: userOptions.default([]),
});

export type StartOptions = Readonly<z.output<typeof schema>>;

export const fixedByFolder = { natsServers: 1, logGroups: limits.logGroups, controlPartitions: 1 } as const;

/** Options that apply only to a managed nats-server. */
const embeddedOnly = ["port", "natsServer", "natsServers", "natsAdvertise", "routeAdvertise", "users"] as const;

export function decodeOptions(given: Readonly<Record<string, unknown>>): Result<StartOptions> {
  const chosen = withRange(given);
  const found = schema.safeParse(chosen);
  if (!found.success) return fail("CONFIG", found.error.issues.map(describeIssue).join("; "));
  const options = found.data;
  const problem = contradiction(options, chosen) ?? scalingError(options);
  if (problem !== undefined) return fail("CONFIG", problem);
  // Replicas must not outnumber the minimum node count, or one would be missing after each scale-in.
  return ok(
    options.mostNodes === undefined || options.replicas > 0
      ? options
      : { ...options, replicas: Math.min(3, options.nodes) },
  );
}

/** Expands a range such as `2..6` into `nodes` and `mostNodes`. */
function withRange(given: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const [, least, most] =
    /^\s*(\d+)\s*(?:\.{2,3}|-|–|…)\s*(\d+)\s*$/.exec(typeof given.nodes === "string" ? given.nodes : "") ?? [];
  return least === undefined ? given : { ...given, nodes: least, mostNodes: most };
}

function scalingError({ nodes, mostNodes, machine, scaleCommand, forecasters }: StartOptions): string | undefined {
  if (mostNodes === undefined)
    return scaleCommand === undefined ? undefined : "scaleCommand needs a range of nodes, such as --nodes 2..6";
  if (nodes > mostNodes) return `nodes is ${nodes}..${mostNodes}: the minimum must come before the maximum`;
  if (forecasters === 0 && machine === undefined)
    return `nodes ${nodes}..${mostNodes} enables autoscaling, but forecasters is 0: choose at least 1`;
  if (machine !== undefined && scaleCommand === undefined)
    return `nodes ${nodes}..${mostNodes} on one machine of several: use a fixed number, or set scaleCommand to start nodes elsewhere`;
  return undefined;
}

function describeIssue(issue: z.core.$ZodIssue): string {
  const user = userOptionError(issue);
  if (user !== undefined) return user;
  if (issue.code === "unrecognized_keys") return `there is no option ${issue.keys.join(", ")}: see --help`;
  return issue.message;
}

/** Files and environment variables may give booleans as strings. */
function booleanOf(value: unknown): unknown {
  return typeof value === "string" ? readBoolean(value) : value;
}

/** Routers and control processes may be omitted only on one of several machines. */
function machineError({ machine, nats, routers, control }: StartOptions): string | undefined {
  if (machine !== undefined)
    return nats === undefined ? "machine requires an existing NATS cluster: specify it with --nats URL" : undefined;
  const missing = routers === 0 ? "routers" : control === 0 ? "control" : undefined;
  if (missing === undefined) return undefined;
  return `${missing} must be at least 1: only one machine of several (option machine) may leave that to the others`;
}

function contradiction(options: StartOptions, chosen: Readonly<Record<string, unknown>>): string | undefined {
  if (options.holdVersion === true && options.control === 0)
    return "holdVersion needs a control host: use it on a machine that runs one";
  if (options.nodeThreads !== undefined && options.isolation === "processes")
    return "nodeThreads does not apply to isolation processes: remove one of the two";
  if (options.timeZone !== undefined && options.calendar === undefined)
    return "timeZone applies to a calendar: specify it with --calendar FILE";
  if ((options.tlsCert === undefined) !== (options.tlsKey === undefined))
    return "tlsCert and tlsKey must be set together";
  if (options.nats === undefined) {
    if (options.tlsCa !== undefined && options.tlsCert === undefined)
      return "tlsCa without tlsCert and tlsKey: the servers need a certificate of their own";
    if (options.streamCopies !== undefined)
      return "streamCopies is for an existing NATS cluster (nats); for servers that are started here, choose natsServers";
    if (options.creds !== undefined)
      return "creds applies only to an existing NATS cluster: specify it with --nats URL";
  } else {
    if (chosen.durability !== undefined)
      return "durability has no effect on external NATS servers: leave it out, and set sync_interval in their configuration (always, to survive a power loss)";
    const stray = embeddedOnly.find((name) => chosen[name] !== undefined);
    if (stray !== undefined)
      return `${stray} applies only to the managed nats-server and cannot be combined with nats: leave one out`;
  }
  const machineProblem = machineError(options);
  if (machineProblem !== undefined) return machineProblem;
  if (options.machine === undefined && options.replicas > options.nodes)
    return `replicas is ${options.replicas} with nodes ${options.nodes}${options.mostNodes === undefined ? "" : `..${options.mostNodes}`}: each replica needs a separate node, so add nodes or reduce replicas`;
  const groups = options.logGroups ?? fixedByFolder.logGroups;
  const partitions = options.controlPartitions ?? fixedByFolder.controlPartitions;
  if (groups < partitions)
    return `logGroups is ${groups} with controlPartitions ${partitions}: each control partition needs a log group of its own`;
  const page = validatePageAddress(options.page);
  if (page !== undefined) return page;
  if (options.copyFloor > options.copyCeiling)
    return `copyFloor is ${options.copyFloor} with copyCeiling ${options.copyCeiling}: the floor must not be above the ceiling`;
  const most = options.mostNodes ?? options.nodes;
  if (options.capacity.length > 1 && options.capacity.length !== most)
    return `there are ${options.capacity.length} capacities for nodes ${most}: give one for all, or one for each node`;
  if (options.zones.length > most)
    return `there are ${options.zones.length} zones for nodes ${most}: choose at most as many zones as nodes`;
  return undefined;
}
