// Recorded loads as monitoring tools, databases and spreadsheets export them: each form gives the same load.

import assert from "node:assert/strict";
import { fillBook } from "../../../../scripts/cli/trace-rows.js";
import type { CellFormat } from "../../../../src/prediction/recorded/cell-format.js";
import {
  type Trace,
  TraceBuilder,
  type TraceBuilderOptions,
} from "../../../../src/prediction/recorded/trace-builder.js";

async function* pieces(text: string): AsyncGenerator<string> {
  for (let at = 0; at < text.length; at += 1000) yield text.slice(at, at + 1000);
}

async function read(text: string, options: Partial<TraceBuilderOptions> = {}): Promise<Trace> {
  let spelling: CellFormat | undefined = {};
  let book = new TraceBuilder({ maxRows: 1e6 });
  for (let pass = 0; spelling !== undefined; pass++) {
    assert.ok(pass < 4, "it is read anew a few times at most");
    book = new TraceBuilder({ maxRows: 1e6, ...options });
    spelling = await fillBook(book, pieces(text), "load.csv", spelling);
  }
  const trace = book.finish();
  assert.ok(trace.ok, trace.ok ? "" : trace.why);
  return trace.value;
}

const startMs = Date.UTC(2026, 2, 1);
const orders = [1000, 964, 1250.5];
const users = [70, 71, 0];

function samplesIn({ series }: Trace): Record<string, readonly (readonly [number, number])[]> {
  return Object.fromEntries(
    [...series].map(([name, { samples }]) => [
      name,
      [...samples.timesMs].map((atMs, row) => [(atMs - startMs) / 3_600_000, samples.values[row] ?? 0] as const),
    ]),
  );
}

function hourly(values: readonly number[]): readonly (readonly [number, number])[] {
  return values.map((value, hour) => [hour, value] as const);
}

/** Formats rows of `[hour, orders, users]` as lines. */
function lines(make: (hour: number, one: number, other: number) => string): string {
  return orders.map((value, hour) => make(hour, value, users[hour] ?? 0)).join("\n");
}

function iso(hour: number): string {
  return new Date(startMs + hour * 3_600_000).toISOString();
}

const seconds = (hour: number): number => startMs / 1000 + hour * 3600;

/** Name, text, names of the two series. */
const exported: readonly (readonly [string, string, string, string])[] = [
  [
    "its own form",
    `timestamp_iso,series,value\n${lines((hour, one, other) => `${iso(hour)},orders,${one}\n${iso(hour)},users,${other}`)}`,
    "orders",
    "users",
  ],
  [
    "Grafana, joined by time",
    `"Time","{job=""orders""}","{job=""users""}"\n${lines((hour, one, other) => `${startMs + hour * 3_600_000},${one},${other}`)}`,
    '{job="orders"}',
    '{job="users"}',
  ],
  [
    "Grafana for Excel with formatted values",
    `\ufeffsep=,\r\n"Time","orders","users"\r\n${lines((hour, one, other) => `2026-03-01 0${hour}:00:00,${one} req/s,${other} req/s`)}`,
    "orders",
    "users",
  ],
  [
    "Grafana's older export",
    `Series;Time;Value\n${lines((hour, one, other) => `orders;2026-03-01T0${hour}:00:00+00:00;${one}\nusers;2026-03-01T0${hour}:00:00+00:00;${other}`)}`,
    "orders",
    "users",
  ],
  [
    "CloudWatch",
    `Id,,m1,m2\nLabel,,orders,users\nUnit,,Count,Count\nPeriod,,3600,3600\nStatistic,,Sum,Sum\n${lines((hour, one, other) => `2026/03/01 0${hour}:00:00,,${one},${other}`)}`,
    "orders",
    "users",
  ],
  [
    "InfluxDB",
    `#group,false,false,true,true,false,false,true\n#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,dateTime:RFC3339,double,string\n#default,_result,,,,,,\n,result,table,_start,_stop,_time,_value,job\n${lines((hour, one, other) => `,,0,2026-03-01T00:00:00Z,2026-03-02T00:00:00Z,${iso(hour)},${one},orders\n,,1,2026-03-01T00:00:00Z,2026-03-02T00:00:00Z,${iso(hour)},${other},users`)}`,
    "orders",
    "users",
  ],
  [
    "a query of PostgreSQL",
    `bucket,service,requests\n${lines((hour, one, other) => `2026-03-01 0${hour}:00:00+00,orders,${one}\n2026-03-01 0${hour}:00:00+00,users,${other}`)}`,
    "orders",
    "users",
  ],
  [
    "pandas, wide, with its index",
    `,time,orders,users\n${lines((hour, one, other) => `${hour},2026-03-01 0${hour}:00:00.000000+00:00,${one},${other}.0`)}`,
    "orders",
    "users",
  ],
  [
    "a spreadsheet in German",
    `Zeit;orders;users\n${lines((hour, one, other) => `01.03.2026 0${hour}:00;${one >= 1000 ? `1.${String(one).slice(1).replace(".", ",")}` : one};${other}`)}`,
    "orders",
    "users",
  ],
  [
    "a spreadsheet in American English",
    `Date,Time,Orders,Users\n${lines((hour, one, other) => `3/1/2026,${hour === 0 ? 12 : hour}:00 AM,"${one.toLocaleString("en-US")}",${other}`)}\n3/13/2026,1:00 AM,,`,
    "Orders",
    "Users",
  ],
  [
    "Datadog",
    `time,group,value\n${lines((hour, one, other) => `${iso(hour)},orders,${one}\n${iso(hour)},users,${other}`)}`,
    "orders",
    "users",
  ],
  [
    "times in seconds under another name, newest first",
    `at\torders\tusers\n${lines((hour, one, other) => `${seconds(hour)}\t${one}\t${other}`)
      .split("\n")
      .reverse()
      .join("\n")}`,
    "orders",
    "users",
  ],
  [
    "lines without names",
    lines((hour, one, other) => `${seconds(hour)},orders,${one}\n${seconds(hour)},users,${other}`),
    "orders",
    "users",
  ],
  [
    "Prometheus",
    JSON.stringify({
      status: "success",
      data: {
        resultType: "matrix",
        result: [
          { metric: { __name__: "asked", job: "orders" }, values: orders.map((one, at) => [seconds(at), String(one)]) },
          { metric: { __name__: "asked", job: "users" }, values: users.map((one, at) => [seconds(at), String(one)]) },
        ],
      },
    }),
    'asked{job="orders"}',
    'asked{job="users"}',
  ],
  [
    "VictoriaMetrics",
    [orders, users]
      .map((values, at) =>
        JSON.stringify({
          metric: { __name__: ["orders", "users"][at] },
          values,
          timestamps: values.map((_, hour) => seconds(hour) * 1000),
        }),
      )
      .join("\n"),
    "orders",
    "users",
  ],
  [
    "Graphite, indented",
    JSON.stringify(
      [orders, users].map((values, at) => ({
        target: ["orders", "users"][at],
        datapoints: values.map((value, hour) => [value, seconds(hour)]),
      })),
      null,
      2,
    ),
    "orders",
    "users",
  ],
  [
    "Datadog's API",
    JSON.stringify({
      status: "ok",
      series: [orders, users].map((values, at) => ({
        metric: "asked",
        expression: ["orders", "users"][at],
        pointlist: values.map((value, hour) => [seconds(hour) * 1000, value]),
      })),
    }),
    "orders",
    "users",
  ],
  [
    "CloudWatch's API",
    JSON.stringify({
      MetricDataResults: [orders, users].map((Values, at) => ({
        Id: `m${at}`,
        Label: ["orders", "users"][at],
        Timestamps: Values.map((_, hour) => iso(hour).replace(".000Z", "+00:00")),
        Values,
      })),
    }),
    "orders",
    "users",
  ],
  [
    "data frames of Grafana",
    JSON.stringify({
      results: {
        A: {
          frames: [orders, users].map((values, at) => ({
            schema: {
              fields: [
                { name: "Time", type: "time" },
                { name: "Value", type: "number", labels: { job: ["orders", "users"][at] } },
              ],
            },
            data: { values: [values.map((_, hour) => seconds(hour) * 1000), values] },
          })),
        },
      },
    }),
    '{job="orders"}',
    '{job="users"}',
  ],
  [
    "Splunk",
    `"_time",orders,users,"_span","_spandays"\n${lines((hour, one, other) => `"${iso(hour).replace("Z", "+0000")}",${one},${other},3600,0`)}`,
    "orders",
    "users",
  ],
  [
    "InfluxDB's API",
    JSON.stringify({
      results: [
        {
          series: [orders, users].map((values, at) => ({
            name: "asked",
            tags: { job: ["orders", "users"][at] },
            columns: ["time", "value"],
            values: values.map((value, hour) => [iso(hour), value]),
          })),
        },
      ],
    }),
    "orders",
    "users",
  ],
  [
    "Elasticsearch, one bucket a time",
    JSON.stringify({
      aggregations: {
        hours: {
          buckets: orders.map((one, hour) => ({ key: seconds(hour) * 1000, orders: one, users: users[hour] })),
        },
      },
    }),
    "orders",
    "users",
  ],
  [
    "pandas, by columns",
    JSON.stringify({ time: { ...orders.map((_, hour) => iso(hour)) }, orders: { ...orders }, users: { ...users } }),
    "orders",
    "users",
  ],
  [
    "a program that writes blanks between columns",
    `date time orders users\n${lines((hour, one, other) => `2026-03-01 0${hour}:00:00   ${one} ${other}`)}`,
    "orders",
    "users",
  ],
  [
    "two files behind each other",
    ["orders", "users"]
      .map((name, at) => `time,series,value\n${lines((hour, ...both) => `${iso(hour)},${name},${both[at]}`)}`)
      .join("\n"),
    "orders",
    "users",
  ],
  [
    "a list of objects",
    JSON.stringify(orders.map((one, hour) => ({ time: iso(hour), orders: one, users: users[hour] }))),
    "orders",
    "users",
  ],
  [
    "objects in lines",
    lines(
      (hour, one, other) =>
        `{"ts":${seconds(hour)},"service":"orders","rate":${one}}\n{"ts":${seconds(hour)},"service":"users","rate":${other}}`,
    ),
    "orders",
    "users",
  ],
];

const timesMs = orders.map((_, hour) => seconds(hour) * 1000);
const both = Object.entries({ orders, users });
const fieldsOf = (name: string) => [
  { name: "Time", type: "time" },
  { name, type: "number" },
];
const frameOf = (refId: string, values: readonly number[]) => ({
  schema: { refId, fields: fieldsOf("Value") },
  data: { values: [timesMs, values] },
});
const formatted = (cell: (value: number) => string): string =>
  `"Time","orders","users"\n${lines((hour, one, other) => `${iso(hour)},${cell(one)},${cell(other)}`)}`;
const scaled = (small: string, large: string, factor = 1000): string =>
  formatted((value) => (value < 1000 ? `${value}${small}` : `${value / factor}${large}`));

/** Exports whose series are named orders and users. */
const dashboards: Readonly<Record<string, string>> = {
  "Grafana, with requests per second in thousands": scaled(" req/s", "K req/s"),
  "Grafana, with short numbers": scaled("", "K"),
  "Grafana, with data rates": scaled(" B/s", " kB/s"),
  "Grafana, with binary sizes": scaled(" B", " KiB", 1024),
  "Grafana, with series as rows in different units": `Time,Metric,Value\n${lines((hour, one, other) => `${iso(hour)},orders,${one} req/s\n${iso(hour)},users,${other} ops/s`)}`,
  "Grafana, with a division by zero": `${formatted(String)}\n${iso(3)},+Inf,∞`,
  "Grafana's panel data": JSON.stringify({
    series: both.map(([name, values]) => ({
      fields: fieldsOf(name).map((field, at) => ({ ...field, values: at === 0 ? timesMs : values })),
    })),
  }),
  "CloudWatch, with one label for two resources": `Id,m1,m2\nStatusCode,Complete,Complete\nMessages,,\nFull label,orders,users\nLabel,Count,Count\n${lines((hour, one, other) => `2026/03/01 0${hour}:00:00,${one},${other}`)}`,
  "Graphite, as CSV": lines((hour, one, other) => `orders,${iso(hour)},${one}\nusers,${iso(hour)},${other}`),
  "Datadog's API v2": JSON.stringify({
    data: {
      attributes: {
        series: both.map(([name]) => ({ group_tags: [name], query_index: 0 })),
        times: timesMs,
        values: [orders, users],
      },
    },
  }),
  "InfluxDB, with annotations above each table": both
    .map(
      ([name, values]) =>
        `#datatype,long,dateTime,double,string\n,table,_time,_value,_field\n${Array.from({ length: 40 }, (_, hour) => `,0,${iso(hour)},${values[hour % 3]},${name}\n`).join("")}`,
    )
    .join("\n"),
  "InfluxDB's API, with two measurements": JSON.stringify({
    results: [
      {
        series: both.map(([name, values]) => ({
          name,
          columns: ["time", "mean"],
          values: values.map((value, hour) => [iso(hour), value]),
        })),
      },
    ],
  }),
};

describe("load traces are parsed as exported by", () => {
  it("Grafana's query inspector, with several queries of which one is empty", async () => {
    const empty = { schema: { fields: [] }, data: { values: [] } };
    const results = {
      A: { frames: [frameOf("A", orders)] },
      B: { frames: [empty] },
      C: { frames: [frameOf("C", users)] },
    };
    const text = JSON.stringify({ request: { data: { queries: [{ refId: "A" }] } }, response: { results } });
    assert.deepEqual(samplesIn(await read(text)), { "Value A": hourly(orders), "Value C": hourly(users) });
  });

  for (const [name, text, first = "orders", second = "users"] of [...exported, ...Object.entries(dashboards)]) {
    it(name, async () => {
      const found = samplesIn(await read(text));
      assert.deepEqual(Object.keys(found).sort(), [first, second].sort());
      assert.deepEqual((found[first] ?? []).slice(0, 3), hourly(orders));
      assert.deepEqual((found[second] ?? []).slice(0, 3), hourly(users));
    });
  }
});

/** A header and hourly rows; `cell` produces the last column. */
function table(head: string, count: number, cell: (hour: number) => string): string {
  return `${head}\n${Array.from({ length: count }, (_, hour) => `${iso(hour)},${cell(hour)}`).join("\n")}`;
}

describe("invalid load traces are rejected with cause and remedy", () => {
  const refusals: readonly (readonly [string, string, RegExp])[] = [
    [
      "dates that may have the day or the month first",
      "time,a\n3/1/2026 0:00,1\n3/1/2026 1:00,2",
      /"3\/1\/2026 0:00" is ambiguous, .* use the format 2026-01-31T08:00:00Z/,
    ],
    [
      "a point that may divide thousands",
      table("time,a", 4, (hour) => ["1.000", "964", "1.100", "950"][hour] ?? ""),
      /1\.000 .* 964 .*thousands separators/,
    ],
    ["units that change", table("time,a", 2, (hour) => ["950 ms", "1.2 s"][hour] ?? ""), /line 3: "1.2 s".* unit "ms"/],
    [
      "several series under one name",
      table("time,host,series,value", 8, (hour) => `${hour % 2},a,${hour}`).replaceAll(/T0[0-7]/g, "T00"),
      /7 rows of series "a" .*--repeats sum.*column "series"/,
    ],
    ["days of a spreadsheet", "time,a\n46082.5,1\n46082.6,2", /line 2: "46082.5".* spreadsheet/],
    ["a Prometheus instant query", '{"status":"success","data":{"resultType":"vector","result":[]}}', /query_range/],
    ["a Prometheus error response", '{"status":"error","errorType":"bad_data","error":"parse error"}', /parse error/],
    ["other JSON", '{"name":"x","version":1}', /no timestamp column was found/],
    [
      "a day in each row",
      `date,${Array.from({ length: 24 }, (_, hour) => hour).join(",")}\n2026-03-01${",5".repeat(24)}`,
      /column per hour.* row per timestamp/,
    ],
    ["a table as psql shows it", " time | a\n------+---\n 2026-03-01 | 5\n(1 row)", /psql --csv/],
    ["JSON with a comma too many", '{"status":"success",\n"data":{},}', /line 2, column 11: trailing comma/],
    ["two columns of one name", table("time,a,a", 2, () => "1,2"), /two columns are named "a"/],
    ["nothing but texts", table("time,a", 2, () => "x"), /no numeric column was found/],
    [
      "a line of a number column",
      table("time,a", 5, (hour) => (hour === 3 ? "many" : "1")),
      /line 5: "many" is not a number/,
    ],
    ["a negative load", table("time,a", 5, (hour) => (hour === 3 ? "-4" : "1")), /line 5: -4 is negative/],
    ["numbers in an unknown format", table("time,a", 2, () => "$5"), /column "a", "\$5".* number/],
    ["an answer without series", '{"data":{"resultType":"matrix","result":[]}}', /matched no series/],
    ["an empty file", " \n", /load\.csv: .* is empty/],
  ];
  for (const [name, text, why] of refusals) {
    it(name, async () => {
      await assert.rejects(read(text), (error: Error) => {
        assert.match(error.message, why);
        return true;
      });
    });
  }
});

describe("load traces", () => {
  const piece = (...hours: number[]): object => ({
    data: {
      result: hours.map((hour) => ({ metric: { __name__: "a" }, values: [[seconds(hour), `${orders[hour]}`]] })),
    },
  });

  it("join the pieces of an export, including overlapping and empty ones", async () => {
    const responses = [piece(0, 1), piece(), piece(1, 2)];
    const compact = responses.map((one) => JSON.stringify(one));
    const pretty = responses.map((one) => JSON.stringify(one, null, 2));
    const mixed = `${compact[0]}\n${pretty[2]}`;
    for (const text of [compact.join(""), compact.join(",\n"), pretty.join("\n"), mixed, JSON.stringify(responses)])
      assert.deepEqual(samplesIn(await read(text)), { a: hourly(orders) }, text);
    await assert.rejects(read(compact.join("").slice(0, -9)), /document 3: /);
    await assert.rejects(read(JSON.stringify([piece(0), { status: "error", error: "timeout" }])), /timeout/);
  });

  it("never contain an empty series", async () => {
    const pointlist = orders.map((value, hour) => [1000 * seconds(hour), value]);
    const datadog = await read(JSON.stringify({ series: [{ metric: "a", pointlist }], values: [], times: [] }));
    assert.deepEqual([samplesIn(datadog), datadog.notes], [{ a: hourly(orders) }, []]);
    const partly = await read(
      JSON.stringify({
        series: [
          { metric: "a", pointlist },
          { metric: "b", pointlist: [] },
        ],
      }),
    );
    assert.deepEqual(
      [[...partly.series.keys()], partly.notes],
      [["a"], ["series without values were left out (series b)"]],
    );
    await assert.rejects(read("Time,orders\n"), /no rows/);
  });

  it("sum rows that differ in an extra column, with a warning", async () => {
    const text = `time,host,series,value\n${lines((hour, one) => `${iso(hour)},web-1,orders,${one}\n${iso(hour)},web-2,orders,20`)}`;
    const trace = await read(text);
    assert.deepEqual(samplesIn(trace), { orders: hourly(orders.map((one) => one + 20)) });
    assert.match(trace.notes.join(), /added up \(series orders\)/);
  });

  it("warn that missing timestamps count as unknown", async () => {
    const rows = Array.from({ length: 48 }, (_, hour) => `${iso(hour)},5`).filter((_, hour) => hour % 24 > 6);
    const { notes } = await read(`time,a\n${rows.join("\n")}`);
    assert.match(notes.join(), /missing timestamps: 7 \(series a\).*add rows with 0/);
  });

  it("read JSON below comments, and count these in the line numbers of errors", async () => {
    const rows = lines((hour, value) => JSON.stringify({ time: iso(hour), orders: value }));
    for (const comment of ["# exported, by hand\n", "// a\r\n\r\n// b\r\n", "/* a\n b */\n"])
      for (const json of [rows, `[${rows.replaceAll("\n", ",\n")}]`])
        assert.deepEqual(samplesIn(await read(comment + json)), { orders: hourly(orders) }, comment + json);
    await assert.rejects(read(`# exported\n${rows}\n{"time": x}`), /line 5/);
  });

  it("warn about a cumulative counter", async () => {
    const { notes } = await read(table("time,total", 60, (hour) => String((hour % 40) * 7 + 3)));
    assert.match(notes.join(), /never decrease .*series total.*rate\(/);
  });

  it("keep the first of a few duplicate timestamps, or sum them on request", async () => {
    const text = `${table("time,a", 3, (hour) => String(hour + 1))}\n${iso(2)},10`;
    assert.deepEqual(samplesIn(await read(text)), { a: hourly([1, 2, 3]) });
    assert.deepEqual(samplesIn(await read(text, { repeats: "sum" })), { a: hourly([1, 2, 13]) });
  });

  it("normalise accents in names, and skip a line of units", async () => {
    const text = `time,series,value\n,,req/s\n${iso(0)},caf\u00e9,"1 000,5"\n${iso(1)},cafe\u0301,"964,25"`;
    assert.deepEqual(samplesIn(await read(text)), { "caf\u00e9": hourly([1000.5, 964.25]) });
  });

  it("keep only the selected series", async () => {
    const text = `time,a,b\n${lines((hour, one, other) => `${iso(hour)},${one},${other}`)}`;
    assert.deepEqual(Object.keys(samplesIn(await read(text, { series: ["b"] }))), ["b"]);
  });
});
