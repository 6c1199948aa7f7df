// The tables of the manual's benchmark page: which figures each saved result contributes, and under which labels.
// Invariant: a figure that the result lacks is an error, never an empty cell.

import { formatDuration } from "../../../src/base/text/duration.js";
import { median } from "../live/figures.js";
import { backtestsSchema } from "./backtests.js";
import { meanScore } from "./forecast-score.js";
import { forecastsSchema, ratiosOf } from "./forecasts.js";
import { count } from "./markdown.js";
import { recordedSchema } from "./recorded.js";
import { failedRequests, type Phase, resultsSchema } from "./results.js";
import { savedRunsSchema, heads as scalingHeads, rowsOf as scalingRowsOf } from "./scaling.js";
import { soakSchema } from "./soak.js";

type Row = readonly string[];

interface Published {
  readonly head: Row;
  readonly rows: readonly Row[];
  /** Conditions and totals, which follow the command and the hardware. */
  readonly note?: string;
  readonly hasFailed?: boolean;
}

/** The tables that a program printed. */
interface Printed {
  /** The rows of the first table, by column name. */
  readonly rows: readonly Readonly<Record<string, string>>[];
  /** A cell of the first row in any table whose cells, joined by ": ", match `row`; or the first group of `part` in it. */
  cell(row: RegExp, column?: string, part?: RegExp): string;
}

function found<Value>(value: Value | undefined, what: string): Value {
  if (value === undefined) throw new Error(`found no ${what}`);
  return value;
}

function recorded(tableOf: (printed: Printed) => Published): (saved: unknown) => Published {
  return (saved) => {
    const { tables, passed } = recordedSchema.parse(saved);
    const named = tables.map(({ head, rows }) =>
      rows.map((cells) => ({
        text: cells.join(": "),
        cells: Object.fromEntries(cells.map((cell, at) => [head[at] ?? "", cell])),
      })),
    );
    const cell: Printed["cell"] = (row, column = "measured", part = /(.*)/) => {
      const { cells } = found(
        named.flat().find(({ text }) => row.test(text)),
        `row ${row}`,
      );
      const text = found(part.exec(found(cells[column], `column ${column}`))?.[1], `${part} in the row ${row}`);
      return text.replace(/(?<![\d.])\d{4,}/g, (digits) => count(Number(digits)));
    };
    return { ...tableOf({ rows: (named[0] ?? []).map(({ cells }) => cells), cell }), hasFailed: !passed };
  };
}

/** All rows of the first table, with the given columns under new heads. */
function columnsOf({ rows }: Printed, heads: Readonly<Record<string, string>>): Published {
  return {
    head: Object.values(heads),
    rows: rows.map((row) => Object.keys(heads).map((column) => found(row[column], `column ${column}`))),
  };
}

const rate = /(\d+)\/s/;
const firstMs = /([\d.]+ ms)/;
const medianTime = /(?:median )?([\d.]+ s|never)/;
const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;
const stores: Readonly<Record<string, string>> = {
  foreshard: "Foreshard",
  postgres: "PostgreSQL",
  mongodb: "MongoDB",
  kv: "JetStream bucket",
};

function peers(saved: unknown): Published {
  const { settings, systems } = resultsSchema.parse(saved);
  const shown = systems.filter(({ name }) => name in stores);
  const row = (label: string, phase: string, field: keyof Phase): Row => [
    label,
    ...shown.map(({ rounds }) => {
      const value = found(median(rounds.map((round) => found(round[phase], phase)[field])), "round");
      return field === "perSecond" ? count(value) : value.toFixed(2);
    }),
  ];
  const steady = found(settings.rates[0], "fixed rate");
  const failed = shown.reduce((sum, system) => sum + failedRequests(system), 0);
  return {
    head: ["", ...shown.map(({ name }) => stores[name] ?? name)],
    rows: [
      row(`gets a second, one client with ${settings.callers} callers`, "peak get", "perSecond"),
      row("puts a second, the same client", "peak put", "perSecond"),
      row(`gets a second, ${settings.clients} separate clients`, "separate get", "perSecond"),
      row("puts a second, the same clients", "separate put", "perSecond"),
      row("p50 of a single get, ms", "single get", "p50Ms"),
      row("p50 of a single put, ms", "single put", "p50Ms"),
      row(`p99 at ${count(steady)} requests a second, ms`, `mixed ${steady}`, "p99Ms"),
      row("server cores at that rate", `mixed ${steady}`, "serverCores"),
    ],
    note: `Medians of ${settings.rounds} rounds, with ${count(settings.rows)} rows of ${count(settings.valueBytes)} bytes; ${failed} requests failed.`,
  };
}

function large({ cell }: Printed): Published {
  const row = (label: string, printed: RegExp, part?: RegExp): Row => [
    label,
    ...["measured", "PostgreSQL", "MongoDB"].map((column) => cell(printed, column, part)),
  ];
  const gets = (label: string, kind: string): Row => {
    const against = (store: string, part: RegExp): string =>
      cell(new RegExp(`${kind} gets beat ${store}`), "measured", part);
    return [
      label,
      against("PostgreSQL", rate),
      ...["PostgreSQL", "MongoDB"].map((one) => against(one, /against (\d+)/)),
    ];
  };
  return {
    head: ["", "Foreshard, three nodes", "PostgreSQL", "MongoDB"],
    rows: [
      row("inserts a second into the full table", /^load: the last/, rate),
      row("rows imported a second", /^load: bulk load/, rate),
      gets("gets a second, uniform keys", "uniform"),
      gets("gets a second, Zipfian keys", "zipfian"),
      row("sum of a field", /^sum: it finishes/),
      row("index build", /^index: it finishes/),
      row("backup", /^backup: it finishes/),
      row("p99 of a light client during a flood", /^flood: its p99/, firstMs),
      row("size of one copy", /^load: a replica takes/, /(\d+ MiB)/),
    ],
  };
}

function largeStore({ cell }: Printed): Published {
  return {
    head: ["", "measured"],
    rows: [
      ["size of one copy, relative to the JSON", cell(/^load: a replica takes/, "measured", /([\d.]+),/)],
      ["inserts a second into the full table", cell(/^load: the last/, "measured", rate)],
      ["device reads for an insert, on each replica", cell(/^load: an insert makes/)],
      ["uniform gets, as a share of the disks' read limit", cell(/^gets: uniform gets reach/, "measured", /(\d+ %)/)],
      ["p99 of a light client during a flood", cell(/^flood: its p99/, "measured", firstMs)],
      ["sum of a field", cell(/^sum: it finishes/)],
      ["its device reads for 1,000 rows", cell(/^sum: it makes at most/)],
      ["index build", cell(/^index: it finishes/)],
    ],
  };
}

function bulk({ cell }: Printed): Published {
  const costs = (part: string): string[] =>
    [/([\d.]+);/, /([\d.]+) with/].map((figure) => cell(new RegExp(`^${part}: .* costs at most`), "measured", figure));
  const row = (label: string, part: string): Row => [
    label,
    cell(new RegExp(`^${part}: it reaches`)),
    ...costs(part),
    cell(new RegExp(`^${part}: its p99`), "measured", firstMs),
  ];
  return {
    head: ["", "rate", "CPU-seconds per GB", "with the light client", "its p99"],
    rows: [
      [
        "import, three replicas",
        `${cell(/^load: bulk load/, "measured", rate)} rows/s`,
        ...costs("load"),
        "not recorded",
      ],
      row("backup to a folder", "backup"),
      row("restore, three replicas", "restore"),
      row("first copies to a fourth node", "join"),
    ],
    note: `The light client's p99 is otherwise ${cell(/^backup: its p99/, "measured", /idle (.*)/)}.`,
  };
}

function overload({ cell }: Printed): Published {
  const row = (label: string, part: string, criterion: string, figure: RegExp): Row => [
    label,
    ...["library", "router"].map((path) => cell(new RegExp(`^${part}, ${path}: ${criterion}`), "measured", figure)),
  ];
  return {
    head: ["", "client library", "through a router"],
    rows: [
      row("peak, requests a second", "goodput", "goodput", /of (\d+)\/s/),
      row("goodput at twice the peak", "goodput", "goodput", rate),
      row("largest flood, requests a second", "fivefold", "the client offers", rate),
      row("goodput in that flood", "fivefold", "goodput", rate),
      row("p99 of a light tenant", "tenants", "the light tenant's p99", firstMs),
      row("its p99 while another floods", "tenants", "the light tenant's p99", /then (.*)/),
    ],
  };
}

function resize({ rows, cell }: Printed): Published {
  const sizes = [...new Set(rows.flatMap(({ scenario = "" }) => /^(\d+) rows$/.exec(scenario)?.[1] ?? []))];
  const row = (label: string, criterion: string, part?: RegExp, format = (text: string) => text): Row => [
    label,
    ...sizes.map((size) => format(cell(new RegExp(`^${size} rows: ${criterion}`), "measured", part))),
  ];
  const range = (list: string): string => {
    const values = list.split(", ").map((one) => Number.parseFloat(one.replace(",", "")));
    return `${count(Math.min(...values))} to ${count(Math.max(...values))}`;
  };
  return {
    head: ["", ...sizes.map((size) => `${count(Number(size))} rows`)],
    rows: [
      row("first scale-out, s", "first copies", /for ([\d.]+)/, (text) => count(Number(text.replace(",", "")))),
      row("later scale-outs, s", "a scale-out takes", undefined, range),
      row("scale-ins, s", "a scale-in takes", undefined, range),
      row("p99 without a resize, ms", "p99 during first", /steady ([\d.]+)/),
      row("p99 in the first scale-out, ms", "p99 during first", /(\d+) ms/),
      row("p99 in later scale-outs, ms", "p99 during a scale-out", /(.*) ms;/, range),
      row("failed requests", "no request fails", undefined, (text) =>
        count((text.replaceAll(",", "").match(/\d+/g) ?? []).reduce((sum, one) => sum + Number(one), 0)),
      ),
    ],
  };
}

function recovery({ cell }: Printed): Published {
  const row = (label: string, printed: RegExp): Row => [label, cell(printed, "measured", medianTime)];
  return {
    head: ["killed", "median time"],
    rows: [
      row("a node", /^kill -9 of a node/),
      row("the leader", /^kill -9 of the leader/),
      row("the router", /^kill -9 of the router/),
      row("the only NATS server", /^kill -9 of the only/),
      row("the busiest of three NATS servers", /^kill -9 of the busiest/),
      row("all processes, followed by a restart", /^kill -9 of all/),
    ],
    note: `Acknowledged writes lost: ${cell(/^acknowledged writes lost/)}.`,
  };
}

function availability(printed: Printed): Published {
  return {
    ...columnsOf(printed, {
      fault: "machine and fault",
      primary: "the fragment's primary",
      "new leaders": "elections",
      "any reads resumed": "`any` reads",
      "strong reads resumed": "`strong` reads",
      "writes resumed": "writes",
      "plain reads resumed": "reads through a router",
    }),
    note: `Failed calls: ${printed.cell(/^failed calls/)}. Lost writes: ${printed.cell(/^lost writes/)}.`,
  };
}

function hosts(printed: Printed): Published {
  return columnsOf(printed, {
    fault: "machine and fault",
    "from its start until all fragments answer": "from its start until all fragments answer",
    "from its end until all replicas are ready": "from its end until all replicas are ready",
  });
}

function faults({ cell }: Printed): Published {
  const outcomes = ["acknowledged", "rejected", "failed", "unknown", "lost"];
  return {
    head: ["", "acknowledged", "rejected", "failed", "outcome unknown", "lost"],
    rows: ["writes to shared rows", "rows inserted once", "reads, scans, counts"].map((kind) => [
      kind,
      ...outcomes.map((outcome) => cell(new RegExp(`^${kind}`), outcome)),
    ]),
  };
}

function launch(printed: Printed): Published {
  return columnsOf(printed, {
    "": "load",
    "failed requests": "failed requests",
    violations: "seconds with violations",
    fragments: "fragments",
    moves: "moves",
  });
}

function backtests(saved: unknown): Published {
  const { traces } = backtestsSchema.parse(saved);
  const runsOf = (name: string) =>
    traces.map(({ policies }) =>
      found(
        policies.find(({ policy }) => policy === name),
        `policy ${name}`,
      ),
    );
  const row = (name: string, rival: string): Row => {
    const [own, other] = [runsOf(name), runsOf(rival)];
    const wins = own.filter(({ violations }, at) => violations < (other[at]?.violations ?? 0));
    const total = (field: "violations" | "bytes"): number => own.reduce((sum, run) => sum + run[field], 0);
    return [name, count(total("violations")), count(total("bytes") / 2 ** 30), `${wins.length} of ${traces.length}`];
  };
  return {
    head: ["mode", "overloaded windows", "GiB copied", "traces with fewer overloads"],
    rows: [row("reactive", "predictive"), row("predictive", "reactive")],
  };
}

function nodeCounts({ rows }: Printed): Published {
  const row = (minutes: string): Row => {
    const cases = rows.filter((one) => one["resize, min"] === minutes);
    // A rival that is "over budget" at every setting has no cost, and ranks last.
    const values = (column: string): number[] =>
      cases
        .map((one) => found(one[column], column))
        .map((text) => Number.parseFloat(text.replace(/^over.*/, "Infinity")));
    const middle = (column: string): string => found(median(values(column)), column).toFixed(2);
    const worst = (column: string): string => Math.max(...values(column)).toFixed(2);
    return [
      `${minutes} min`,
      ...["predictive", "timetable", "Kubernetes", "optimum"].map(middle),
      worst("predictive"),
      `${worst("overloaded")} %`,
    ];
  };
  return {
    head: [
      "resize time",
      "predictive",
      "timetable",
      "Kubernetes",
      "optimum",
      "predictive, worst",
      "its worst overload",
    ],
    rows: [...new Set(rows.map((one) => found(one["resize, min"], "resize time")))].map(row),
    note: `Medians of ${new Set(rows.map(({ trace }) => trace)).size} loads.`,
  };
}

function predictive(saved: unknown): Published {
  const { days } = savedRunsSchema.parse(saved);
  const times = days.map(({ resizeMs }) => (resizeMs / 1000).toFixed(0)).join(" and ");
  return { head: scalingHeads, rows: scalingRowsOf(days), note: `A resize took up to ${times} s before the runs.` };
}

function totalForecast(printed: Printed): Published {
  const heads = ["ahead", "loss / the fragments' model", "loss / the previous day", "in the 90 % interval"];
  const note = `Geometric means of ${printed.cell(/hour/, "loads")} loads.`;
  return { ...columnsOf(printed, Object.fromEntries(heads.map((head) => [head, head]))), note };
}

function forecast(saved: unknown): Published {
  const { accuracy } = forecastsSchema.parse(saved);
  const models = {
    spar: "sparse periodic auto-regression",
    gbm: "gradient boosting",
    stl_arima: "MSTL with ARIMA",
    prophet: "Prophet",
    snaive: "the previous day",
    holt_winters: "Holt-Winters",
  };
  const ratios = new Map(ratiosOf(accuracy).map((one) => [one.model, one]));
  return {
    head: ["reference model", "Foreshard's relative loss", "traces"],
    rows: Object.entries(models).map(([model, label]) => {
      const { ratio, traces } = found(ratios.get(model), `model ${model}`);
      return [label, ratio.toFixed(2), String(traces)];
    }),
    note: `The 90 % interval covered ${percent(meanScore(accuracy).cover90)} of the values.`,
  };
}

function traffic({ rows, cell }: Printed): Published {
  const sizes = Object.keys(rows[0] ?? {}).filter((column) => column !== "nodes");
  return {
    head: ["nodes", "puts a second", "bytes received per byte written"],
    rows: sizes.map((size) => [size, cell(/^puts\/s/, size), cell(/^bytes received/, size)]),
  };
}

function backup({ cell }: Printed): Published {
  const row = (label: string, printed: RegExp): Row => [
    label,
    ...[/p50 ([\d.]+ ms)/, /p99 ([\d.]+ ms)/].map((part) => cell(printed, "measured", part)),
  ];
  return {
    head: ["queries", "p50", "p99"],
    rows: [
      row("alone", /^without/),
      row("during a backup", /^during the backup/),
      row("during a restore", /^during the restore/),
    ],
  };
}

function start({ cell }: Printed): Published {
  return {
    head: ["", "measured"],
    rows: [
      ["start in a new folder", cell(/^ready to serve after npm start/, "measured", medianTime)],
      ["`foreshard get`", cell(/^duration of foreshard get/, "measured", medianTime)],
      ["memory while idle", cell(/^resident memory/)],
      ["CPU while idle", cell(/^CPU while idle/)],
    ],
  };
}

function requests(printed: Printed): Published {
  return columnsOf(printed, Object.fromEntries(Object.keys(printed.rows[0] ?? {}).map((head) => [head, head])));
}

function soak(saved: unknown): Published {
  const { durationMs, totals, failures, trends } = soakSchema.parse(saved);
  const row = (label: string, resource: string, owner: string): Row => {
    const { levels, peak } = found(
      trends.find((one) => one.resource === resource && one.owner.startsWith(owner)),
      `${resource} of ${owner}`,
    );
    return [label, ...[...levels, peak].map((value) => count(found(value ?? undefined, `samples of ${owner}`)))];
  };
  return {
    head: ["MiB", ...[1, 2, 3].map((third) => `to ${formatDuration((third * durationMs) / 3)}`), "peak"],
    rows: [
      row("memory of the cluster", "memory MiB", "whole cluster"),
      row("memory of one node", "memory MiB", "n1"),
      row("memory of one NATS server", "memory MiB", "nats-0"),
      row("disk of that node", "disk MiB", "n1"),
      row("disk of that server", "disk MiB", "nats-0"),
    ],
    note: `The run made ${count(totals.checks)} checks under ${totals.faults} faults.`,
    hasFailed: failures.length > 0,
  };
}

/** By the name of the result in docs/benchmarks. */
export const published: ReadonlyMap<string, (saved: unknown) => Published> = new Map([
  ["peers.json", peers],
  ["large.json", recorded(large)],
  ["large-store.json", recorded(largeStore)],
  ["bulk.json", recorded(bulk)],
  ["overload.json", recorded(overload)],
  ["traffic.json", recorded(traffic)],
  ["resize.json", recorded(resize)],
  ["recovery.json", recorded(recovery)],
  ["availability.json", recorded(availability)],
  ["hosts.json", recorded(hosts)],
  ["faults.json", recorded(faults)],
  ["launch.json", recorded(launch)],
  ["backtests.json", backtests],
  ["node-counts.json", recorded(nodeCounts)],
  ["scaling.json", predictive],
  ["forecast-held-out.json", forecast],
  ["total-forecast.json", recorded(totalForecast)],
  ["backup.json", recorded(backup)],
  ["start.json", recorded(start)],
  ["requests.json", recorded(requests)],
  ["soak.json", soak],
]);
