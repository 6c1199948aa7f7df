// Declares every start option. The flag, the configuration key, its JSON Schema, the setting that hosts receive and the
// entry in the reference are derived from here. After a change, run `npm run docs:schemas`.

import { defaultTiming, limits } from "../../base/config/limits.js";
import { defaultFragmentBytes } from "../../control/ledger/reshape.js";
import { balancingModes } from "../../control/nats/balancer.js";
import { defaultParkedHours } from "../../data/fragment/parked.js";
import * as types from "./value-types.js";

export interface Declaration {
  readonly type: types.ValueType;
  /** The default as a user would write it. Without one, the option is undefined unless it is given. */
  readonly default?: string | number;
  /** Describes the default where no value can. */
  readonly defaultText?: string;
  readonly help: string;
  /**
   * The name under which the decoded value appears in the configuration of every host and actor. Names never change,
   * because a running supervisor may start hosts of a newer release.
   */
  readonly setting?: string;
  /** The option is rejected with `--nats`. */
  readonly needsManagedNats?: true;
  /** The option has no flag. */
  readonly isFileOnly?: true;
}

type Declarations = Readonly<Record<string, Declaration>>;

export const maxLocalNodes = 64;
/** The defaults of the options that the first start records in the data folder. */
export const fixedByFolder = { natsServers: 1, logGroups: limits.logGroups, controlPartitions: 1 } as const;

export const nodeRange = /^\s*(\d+)\s*(?:\.{2,3}|-|–|…)\s*(\d+)\s*$/;
const nodeCount = types.whole(1, maxLocalNodes);

const general = {
  nodes: {
    type: { ...nodeCount, json: { anyOf: [nodeCount.json, { type: "string", pattern: nodeRange.source }] } },
    default: 3,
    help: "number of data nodes; a range such as `2..6` scales with the load forecast",
  },
  scaleCommand: {
    type: types.text("command"),
    help: "with a range of nodes: a command or http(s) URL that starts and stops additional nodes on other machines",
  },
  replicas: {
    type: types.whole(0, limits.replicas),
    default: 0,
    defaultText: "3, at most the number of nodes",
    help: "replicas per fragment unless set by the table",
    setting: "tableReplicas",
  },
  zones: { type: types.names, help: "zones to spread the nodes over, such as `a,b,c`" },
  dataDir: { type: types.path("folder"), default: "./data", help: "data folder" },
  page: {
    type: types.textOrOff("address"),
    defaultText: "`127.0.0.1:8220`, or another port if that is taken",
    help: "address of the dashboard and metrics: `HOST:PORT` or `off`",
  },
  pageActions: {
    type: types.flag,
    default: "off",
    help: "allow moves and drains from the dashboard, with the token in `operator.json` in the data folder",
  },
  latencyObjective: {
    type: types.duration("10ms", "10s", "250ms"),
    defaultText: `${limits.defaultLatencyObjectiveMs}ms; 1s in a cluster created before release 0.4`,
    help: "p99 latency that defines the capacity and health of a node",
    setting: "latencyObjectiveMs",
  },
  capacity: {
    type: types.capacities,
    defaultText: "no limit",
    help: "limit per node in queries per second (`500`) or as a share of a core (`50%`), beyond which requests wait; a comma-separated list sets one for each node",
  },
  userRate: {
    type: types.limit(1_000_000),
    defaultText: "no limit",
    help: "maximum requests per second of one user at each router, and at each node for direct requests; further ones wait",
    setting: "userPerSecond",
  },
  restart: {
    type: types.oneOf(["always", "never"]),
    default: "always",
    help: "whether to restart a host after a crash",
  },
  holdVersion: {
    type: types.flag,
    default: "off",
    help: "keep an upgrade reversible until you run `foreshard upgrade release`",
    setting: "holdVersion",
  },
} as const satisfies Declarations;

const hosts = {
  isolation: {
    type: types.oneOf(["threads", "processes"]),
    default: "threads",
    help: "whether the hosts run as threads of one process, or as separate processes",
  },
  nodeThreads: {
    type: nodeCount,
    defaultText: "one each if there are enough cores",
    help: "threads that the nodes share",
  },
  routers: { type: types.whole(0, 16), default: 1, help: "routers, which serve NATS clients without the library" },
  control: { type: types.whole(0, 9), default: 2, help: "control hosts; one leads, the others stand by" },
  forecasters: { type: types.whole(0, 16), default: 1, help: "hosts that forecast the load; 0 turns forecasts off" },
  controlPartitions: {
    type: types.whole(1, limits.controlPartitions),
    defaultText: `${fixedByFolder.controlPartitions}`,
    help: "metadata partitions, each with its own leader; fixed at the first start",
  },
  logGroups: {
    type: types.whole(1, 256),
    defaultText: `${fixedByFolder.logGroups}`,
    help: "maximum number of log streams, which are created as nodes join; fixed at the first start",
  },
  logRetention: {
    type: types.retention,
    defaultText: "32 MiB for each fragment, up to 32 MiB for each log group",
    help: "history that the log keeps for watches and incremental backups: a total size, a time, or both, such as `20GiB,24h`; `foreshard health` shows the time that it covers",
    setting: "logRetention",
  },
  backup: {
    type: types.text("location"),
    help: "keep a continuous backup in this folder or in `s3://BUCKET/PREFIX`; of several machines with the same bucket and prefix, one writes and the others stand by",
  },
  backupRetention: {
    type: types.duration("1s", "3650d", "30d"),
    defaultText: "as before, or 7d",
    help: "how far back `--backup` can restore",
  },
  lease: {
    type: types.duration(`${defaultTiming.nodeLeaseMs}ms`, "30s", "5s"),
    default: `${defaultTiming.nodeLeaseMs}ms`,
    help: "how long a node may be silent before its primaries move; a longer lease tolerates longer stalls, and delays failover",
    setting: "leaseMs",
  },
} as const satisfies Declarations;

const externalNats = {
  nats: { type: types.text("url"), help: "an existing NATS cluster with JetStream, instead of one started here" },
  creds: {
    type: types.path("file"),
    help: 'credentials for `--nats`: JSON `{"user", "pass"}` or a NATS credentials file',
  },
  join: {
    type: types.path("file"),
    help: "join a cluster as `--machine`, with the file from `foreshard grow`",
    needsManagedNats: true,
  },
  machine: {
    type: types.name(32),
    help: "this machine's name among several on one NATS cluster; it is also the zone of its nodes",
  },
  streamCopies: {
    type: types.whole(1, 5),
    defaultText: "3 where there are three servers, else 1",
    help: "copies of each stream on the servers of `--nats`",
  },
} as const satisfies Declarations;

const managedNats = {
  port: {
    type: types.whole(0, 65_535, "port"),
    defaultText: "4222 if it is free, else any free one",
    help: "port of NATS, on loopback",
    needsManagedNats: true,
  },
  durability: {
    type: types.oneOf(["always", "interval"]),
    default: "always",
    help: "`always`: acknowledged writes survive a power loss; `interval`: faster, but it may cost the last second",
    needsManagedNats: true,
  },
  natsServer: {
    type: types.path("path"),
    defaultText: "the newest installed one, else the bundled one",
    help: "the nats-server to start",
    needsManagedNats: true,
  },
  natsServers: {
    type: types.oneOf([1, 3]),
    defaultText: `${fixedByFolder.natsServers}`,
    help: "3 starts a NATS cluster that replicates the log; after the first start, use `foreshard grow`",
    needsManagedNats: true,
  },
  natsAdvertise: {
    type: types.addresses,
    help: "addresses of the NATS servers behind a proxy or tunnel: `host:port` for each",
    needsManagedNats: true,
  },
  routeAdvertise: {
    type: types.addresses,
    help: "like `--nats-advertise`, for the routes between three NATS servers",
    needsManagedNats: true,
  },
  users: {
    type: types.users,
    help: "further client users, each with `user`, `pass`, the subjects that it may `publish` to, and optionally a client `group`",
    needsManagedNats: true,
    isFileOnly: true,
  },
  tlsCert: {
    type: types.path("file"),
    defaultText: "no TLS",
    help: "PEM certificate of the NATS servers, also presented by the hosts",
  },
  tlsKey: { type: types.path("file"), help: "private key for `--tls-cert`" },
  tlsCa: {
    type: types.path("file"),
    help: "PEM CA certificate; every client must present a certificate signed by it (mutual TLS)",
  },
} as const satisfies Declarations;

const background = {
  copyFloor: {
    type: types.whole(0, 10_000, "MiB/s"),
    default: 0,
    help: "minimum rate of each fragment copy, regardless of load; 0 chooses it by the load",
  },
  copyCeiling: {
    type: types.whole(1, 10_000, "MiB/s"),
    default: 256,
    help: "maximum rate of each fragment copy",
  },
  diskReads: {
    type: types.whole(1, 10_000_000, "reads/s"),
    defaultText: "3000, until the disk has been saturated",
    help: "read limit (IOPS) of each node's disk, for capacity estimates; a measured limit replaces it",
    setting: "diskReadsPerSecond",
  },
  backgroundIo: {
    type: types.whole(1, 10_000, "MiB/s"),
    default: 128,
    help: "maximum rate of a node's copies, scans and rewrites together; it falls while they delay requests",
    setting: "backgroundMiBPerSecond",
  },
  scrubRate: {
    type: types.whole(0, 10_000, "MiB/s"),
    default: 1,
    help: "rate of background replica verification per node; 0 disables it",
  },
  compaction: {
    type: types.onOrOff,
    default: "on",
    help: "has no effect, because RocksDB always compacts its files",
  },
  natsBalancing: {
    type: types.oneOf(balancingModes),
    default: "on",
    help: "balance stream leaders and move streams to added NATS servers; `leaders` never moves streams",
  },
  fragmentSize: {
    type: types.sizeOrOff("16KiB", "1TiB", "512MiB"),
    default: `${defaultFragmentBytes / 2 ** 20}MiB`,
    help: "size at which a fragment is split; such fragments are merged again at a quarter of it",
    setting: "fragmentBytes",
  },
  parkedHours: {
    type: types.whole(0, 8760),
    default: defaultParkedHours,
    help: "how long a node keeps the rows of a replica that it gave up; 0 disables it",
    setting: "parkedHours",
  },
  sampleInterval: {
    type: types.duration("100ms", `${limits.sampleIntervalMs / 1000}s`, "10s or 500ms"),
    default: "10s",
    help: "time between two load samples of a node",
    setting: "sampleIntervalMs",
  },
  loadHistoryDays: {
    type: types.whole(1, 366),
    default: 30,
    help: "how long load samples are kept, up to 1 GiB of them; roll-ups are kept regardless",
    setting: "loadHistoryDays",
  },
  calendar: {
    type: types.path("file"),
    defaultText: "the stored one",
    help: "special days for forecasts: an iCalendar file or a list of dates",
  },
  timeZone: {
    type: types.text("name"),
    defaultText: "that of the file, or UTC",
    help: "time zone of `--calendar`, such as `Europe/Oslo`",
  },
} as const satisfies Declarations;

const logging = {
  readyFile: {
    type: types.path("file"),
    help: "write addresses and process ids to this JSON file once the cluster is ready",
  },
  logLevel: {
    type: { ...types.oneOf(["debug", "info", "warn", "error"]), placeholder: "level" },
    default: "info",
    help: "`debug`, `info`, `warn` or `error`",
    setting: "logLevel",
  },
  logTo: {
    type: types.oneOf(["files", "stderr"]),
    default: "files",
    help: "where logs are written; the files are in the data folder",
  },
  traces: {
    type: types.httpUrl("the address of an OTLP/HTTP endpoint, such as http://127.0.0.1:4318"),
    help: "export query traces to this OTLP/HTTP endpoint; requires the OpenTelemetry packages",
    setting: "traces",
  },
} as const satisfies Declarations;

/** The options by heading, in the order of `--help` and the reference. */
export const optionGroups: Readonly<Record<string, Declarations>> = {
  Cluster: general,
  "Hosts and streams": hosts,
  "External NATS servers and multiple machines": externalNats,
  "Managed NATS servers": managedNats,
  "Background work": background,
  "Logging and tracing": logging,
};

export const declarations = { ...general, ...hosts, ...externalNats, ...managedNats, ...background, ...logging };
