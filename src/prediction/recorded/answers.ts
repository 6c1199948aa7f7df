// Parses JSON responses of monitoring systems: Prometheus and compatible APIs, VictoriaMetrics, Grafana, Graphite,
// Datadog and CloudWatch. Any other list of objects is read as a table, with one row per object.

import { type Fields, fieldsOf, isFields } from "../../base/kernel/fields.js";
import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";

export interface AnswerSeries {
  readonly name: string;
  /** The query, which distinguishes series of the same name. */
  readonly query?: string;
  /** Same length as `values`. */
  readonly times: readonly unknown[];
  readonly values: readonly unknown[];
}

export type Answer =
  /** The list is empty if the query matched nothing. */
  | { readonly kind: "series"; readonly series: readonly AnswerSeries[] }
  | { readonly kind: "rows"; readonly rows: readonly Fields[] };

/** Parses a JSON document, or one line of a JSON Lines file. */
export function readAnswer(value: unknown): Parsed<Answer> {
  const refused = errorOf(value);
  if (refused !== undefined) return parseError(refused);
  if (matchesNothing(value)) return parsed({ kind: "series", series: [] });
  const table = tableIn(value);
  if (table !== undefined) return parsed({ kind: "rows", rows: table });
  const lists = [...listsIn(value)];
  // A panel with several queries has a list for each, and its request may come before them.
  const series = lists.flatMap((list) => {
    const found = list.map(seriesOf);
    return found.every((one) => one !== undefined) ? found.flat() : [];
  });
  if (series.length > 0) return parsed({ kind: "series", series: namedApart(series) });
  const pieces = Array.isArray(value) && value.every(hasLists) ? joinedAnswers(value) : undefined;
  if (pieces !== undefined) return pieces;
  for (const list of lists) {
    const rows = list.filter(isFields);
    if (rows.length > 0 && rows.length === list.length) return parsed({ kind: "rows", rows });
  }
  return parseError(
    "unrecognised JSON format: use a response of Prometheus' /api/v1/query_range, a list of objects with a time and a value, or CSV of timestamp,series,value",
  );
}

function hasLists(value: unknown): boolean {
  return errorOf(value) !== undefined || matchesNothing(value) || listsIn(value, 1).next().done !== true;
}

/** Reads a list of responses, as `jq --slurp` writes it. Undefined if the list is something else. */
function joinedAnswers(values: readonly unknown[]): Parsed<Answer> | undefined {
  const answers = values.map(readAnswer);
  const series = answers.flatMap((answer) => (answer.ok && answer.value.kind === "series" ? answer.value.series : []));
  return series.length === 0 ? undefined : (answers.find(({ ok }) => !ok) ?? parsed({ kind: "series", series }));
}

function matchesNothing(value: unknown): boolean {
  const { data, series, MetricDataResults } = fieldsOf(value);
  const found = Array.isArray(value) ? value : (fieldsOf(data).result ?? series ?? MetricDataResults);
  return Array.isArray(found) && found.length === 0;
}

function namedApart(series: readonly AnswerSeries[]): readonly AnswerSeries[] {
  const queries = new Map(series.map(({ name, query }) => [name, query]));
  const shared = new Set(series.filter(({ name, query }) => queries.get(name) !== query).map(({ name }) => name));
  return series.map((one) => (shared.has(one.name) ? { ...one, name: `${one.name} ${one.query ?? ""}`.trim() } : one));
}

export function cellOf(value: unknown): string {
  if (typeof value === "string") return value;
  return value === null || value === undefined ? "" : JSON.stringify(value);
}

function errorOf(value: unknown): string | undefined {
  if (!isFields(value)) return undefined;
  if (value.status === "error") return `the file contains an error response: ${cellOf(value.error).slice(0, 200)}`;
  const type = isFields(value.data) ? value.data.resultType : undefined;
  if (type !== "vector" && type !== "scalar") return undefined;
  return "the file contains an instant query result from /api/v1/query: use /api/v1/query_range with start, end and step";
}

/** Yields the lists that may contain series, outermost first. */
function* listsIn(value: unknown, depth = 0): Generator<readonly unknown[]> {
  if (Array.isArray(value)) {
    if (value.length > 0) yield value;
    return;
  }
  if (!isFields(value) || depth > 4) return;
  if (seriesOf(value) !== undefined) yield [value];
  for (const inner of Object.values(value)) yield* listsIn(inner, depth + 1);
  if (depth === 0 && Object.values(value).every((inner) => !isFields(inner) && !Array.isArray(inner))) yield [value];
}

/**
 * Reads tables as InfluxDB and pandas write them: {columns: [name, …], values or data or rows: [[…], …]}, or {name:
 * {row: value}}.
 */
function tableIn(value: unknown, depth = 0): readonly Fields[] | undefined {
  if (Array.isArray(value)) {
    // InfluxDB gives a named table for each measurement.
    const hasNames = new Set(value.map((one) => fieldsOf(one).name)).size > 1;
    const tables = value.map((one) =>
      tableIn(one, depth + 1)?.map((row) => (hasNames ? { measurement: fieldsOf(one).name, ...row } : row)),
    );
    return tables.length > 0 && tables.every((one) => one !== undefined) ? tables.flat() : undefined;
  }
  if (!isFields(value) || depth > 6) return undefined;
  const { columns, tags } = value;
  const rows = value.values ?? value.data ?? value.rows;
  if (Array.isArray(columns) && Array.isArray(rows) && rows.every((row) => Array.isArray(row))) {
    const labels = isFields(tags) ? tags : {};
    return rows.map((row) => ({
      ...labels,
      ...Object.fromEntries(columns.map((name, at) => [cellOf(name), row[at]])),
    }));
  }
  const inner = Object.values(value);
  const [first] = inner;
  if (depth === 0 && inner.length > 1 && isFields(first) && inner.every((one) => isFields(one) && "0" in one))
    return Object.keys(first).map((row) =>
      Object.fromEntries(
        Object.entries(value).map(([name, cells]) => [name, isFields(cells) ? cells[row] : undefined]),
      ),
    );
  const lists = inner.filter((one) => typeof one === "object" && one !== null);
  return lists.length === 1 ? tableIn(lists[0], depth + 1) : undefined;
}

type Reader = (one: Fields) => readonly AnswerSeries[] | undefined;

function seriesOf(value: unknown): readonly AnswerSeries[] | undefined {
  if (!isFields(value)) return undefined;
  for (const read of readers) {
    const found = read(value);
    if (found !== undefined) return found;
  }
  return undefined;
}

const readers: readonly Reader[] = [
  // Prometheus: {metric: {…}, values: [[seconds, "1"], …]}.
  // VictoriaMetrics: {metric, values: [1, …], timestamps: [ms, …]}.
  ({ metric, values, timestamps }) => {
    if (!isFields(metric) || !Array.isArray(values)) return undefined;
    const name = metricName(metric);
    return [Array.isArray(timestamps) ? { name, times: timestamps, values } : pairs(name, values, 0, 1)];
  },
  // Graphite: {target, datapoints: [[1, seconds], …]}.
  ({ target, datapoints }) => (Array.isArray(datapoints) ? [pairs(cellOf(target), datapoints, 1, 0)] : undefined),
  // Datadog: {metric, scope, pointlist: [[ms, 1], …]}.
  ({ expression, metric, scope, pointlist }) => {
    if (!Array.isArray(pointlist)) return undefined;
    return [pairs(cellOf(expression ?? [metric, scope].map(cellOf).join(" ").trim()), pointlist, 0, 1)];
  },
  // CloudWatch: {Label, Timestamps: […], Values: […]}, or {Label, Datapoints: [{Timestamp, Sum}, …]}.
  ({ Label, Id, Timestamps, Values }) =>
    Array.isArray(Timestamps) && Array.isArray(Values)
      ? [{ name: cellOf(Label ?? Id), query: cellOf(Id), times: Timestamps, values: Values }]
      : undefined,
  ({ Label, Datapoints }) => (Array.isArray(Datapoints) ? [datapointsOf(cellOf(Label), Datapoints)] : undefined),
  // Datadog, API v2: {series: [{group_tags, query_index}], times: [ms, …], values: [[1, …], …]}.
  ({ series, times, values }) => {
    if (!Array.isArray(series) || !Array.isArray(times) || !Array.isArray(values)) return undefined;
    // A response of API v1 has these lists too, but empty.
    if (series.some((one) => "pointlist" in fieldsOf(one))) return undefined;
    return series.map(fieldsOf).map(({ group_tags: tags, query_index: query }, at) => ({
      name: Array.isArray(tags) && tags.length > 0 ? tags.join(" ") : "*",
      query: cellOf(query),
      times,
      values: Array.isArray(values[at]) ? values[at] : [],
    }));
  },
  frameOf,
  // Grafana's panel data has the values inside the fields.
  (frame) => {
    const values = Array.isArray(frame.fields) ? frame.fields.map((field) => fieldsOf(field).values) : undefined;
    return frameOf({ schema: frame, data: { values } });
  },
];

function pairs(name: string, points: readonly unknown[], time: 0 | 1, value: 0 | 1): AnswerSeries {
  const part = (place: 0 | 1): unknown[] => points.map((point) => (Array.isArray(point) ? point[place] : point));
  return { name, times: part(time), values: part(value) };
}

function datapointsOf(name: string, points: readonly unknown[]): AnswerSeries {
  const fields = points.filter(isFields);
  const statistics = ["Sum", "SampleCount", "Average", "Maximum", "Minimum"];
  return {
    name,
    times: fields.map(({ Timestamp }) => Timestamp),
    values: fields.map((point) => point[statistics.find((statistic) => statistic in point) ?? ""]),
  };
}

/** A data frame of Grafana: {schema: {fields: [{name, type, labels}]}, data: {values: [[ms, …], [1, …]]}}. */
function frameOf({ schema, data }: Fields): readonly AnswerSeries[] | undefined {
  if (!isFields(schema) || !isFields(data) || !Array.isArray(schema.fields) || !Array.isArray(data.values))
    return undefined;
  const columns = data.values;
  const fields = schema.fields.filter(isFields);
  const times = columns[fields.findIndex(({ type }) => type === "time")];
  // A query without results gives a frame without fields.
  if (!Array.isArray(times) || schema.name === "exemplar") return [];
  return fields.flatMap(({ name, type, labels, config }, at) => {
    const values = columns[at];
    if (type !== "number" || !Array.isArray(values)) return [];
    const shown = isFields(config) ? config.displayNameFromDS : undefined;
    const label = isFields(labels) && Object.keys(labels).length > 0 ? metricName(labels) : cellOf(name ?? schema.name);
    return [{ name: shown === undefined ? label : cellOf(shown), query: cellOf(schema.refId), times, values }];
  });
}

/** Formats a metric's name as Prometheus and Grafana do: `http_requests{job="orders"}`. */
function metricName({ __name__: name, ...labels }: Fields): string {
  const inner = Object.entries(labels).map(([label, value]) => `${label}=${JSON.stringify(cellOf(value))}`);
  return `${cellOf(name)}${inner.length === 0 ? "" : `{${inner.join(", ")}}`}`;
}
