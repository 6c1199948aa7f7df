// Collects the series of a trace during parsing and produces warnings about them at the end.

import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";
import { intervalOf, type Samples } from "../forecast/replay.js";
import { Recording, type Repeats, sumOf } from "./recording.js";

export interface TraceSeries {
  readonly samples: Samples;
  readonly unsortedRows: number;
  readonly repeatedRows: number;
}

export interface TraceBuilderOptions {
  /** Series to keep. Default: all. */
  readonly series?: readonly string[];
  /**
   * How to treat duplicate timestamps. By default the first row wins if duplicates are rare (as after a clock change);
   * otherwise the trace is rejected.
   */
  readonly repeats?: Repeats;
  readonly maxRows: number;
}

export interface Trace {
  readonly series: ReadonlyMap<string, TraceSeries>;
  /** Human-readable notes on corrections made and on possible misinterpretations. */
  readonly notes: readonly string[];
}

/** More series than this suggest that a column of numbers or comments was mistaken for names. */
const maxSeries = 50_000;
/** Fraction of conflicting duplicates above which a series is assumed to be several series mixed together. */
const maxRepeatShare = 0.05;
/** Fraction of missing timestamps above which a warning is given. */
const maxGapShare = 0.02;

export class TraceBuilder {
  private readonly recordings = new Map<string, Map<string, Recording>>();
  private readonly passedOver = new Set<string>();
  private readonly wanted: ReadonlySet<string> | undefined;
  private rows = 0;
  private parts = 0;

  constructor(private readonly options: TraceBuilderOptions) {
    this.wanted = options.series === undefined ? undefined : new Set(options.series.map((name) => name.normalize()));
  }

  /** All series names in the trace, including skipped ones. */
  names(): readonly string[] {
    return [...this.recordings.keys(), ...this.passedOver];
  }
  /** Returns an error message if a size limit is exceeded. */
  excess(): string | undefined {
    if (this.parts + this.passedOver.size > maxSeries)
      return `the file has more than ${maxSeries} series: remove columns whose value differs in every row`;
    if (this.rows <= this.options.maxRows) return undefined;
    return `the file has more than ${this.options.maxRows} rows: select series with --series, or use a shorter time range`;
  }
  /** The recording for one part of a series, or undefined if the series is not selected. */
  recordingOf(spelt: string, part: string): Recording | undefined {
    const known = this.recordings.get(spelt)?.get(part);
    if (known !== undefined) return known;
    // Accented letters may be composed or decomposed.
    const series = spelt.normalize();
    const found = series === spelt ? undefined : this.recordings.get(series)?.get(part);
    if (found !== undefined) return found;
    if (this.wanted?.has(series) === false) {
      if (!this.passedOver.has(series)) this.passedOver.add(ownCopy(series));
      return undefined;
    }
    const made = new Recording();
    const parts = this.recordings.get(series) ?? new Map<string, Recording>();
    if (parts.size === 0) this.recordings.set(ownCopy(series), parts);
    parts.set(ownCopy(part), made);
    this.parts++;
    return made;
  }
  push(recording: Recording, atMs: number, value: number): void {
    recording.push(atMs, value);
    this.rows++;
  }
  /** Returns the collected series and the warnings about them. Must be called only once. */
  finish(): Parsed<Trace> {
    const found = new Map<string, TraceSeries>();
    const tallies = {
      empty: new Tally(),
      unsorted: new Tally(),
      repeated: new Tally(),
      summed: new Tally(),
      missing: new Tally(),
      rising: new Tally(),
    };
    for (const [name, parts] of this.recordings) {
      const whole = this.wholeOf(name, parts);
      if (!whole.ok) return whole;
      const { unsortedRows, repeatedRows, samples } = whole.value;
      if (samples.values.every(Number.isNaN)) {
        tallies.empty.add(name, 1);
        continue;
      }
      found.set(name, whole.value);
      tallies.unsorted.add(name, unsortedRows);
      tallies.repeated.add(name, repeatedRows);
      tallies.summed.add(name, parts.size > 1 ? parts.size : 0);
      tallies.missing.add(name, missingTimes(samples));
      tallies.rising.add(name, isCounter(samples) ? 1 : 0);
    }
    if (found.size === 0 && this.recordings.size > 0)
      return parseError("it has no rows with values: check the query and its time range");
    const kept = this.options.repeats === "sum" ? "they were added up" : "the first of each was kept";
    const notes = [
      tallies.empty.note((_, where) => `series without values were left out (${where})`),
      tallies.unsorted.note((rows, where) => `rows out of order, now sorted: ${rows} (${where})`),
      tallies.repeated.note((rows, where) => `rows with a duplicate timestamp: ${rows} (${where}); ${kept}`),
      tallies.summed.note(
        (_, where) => `rows with the same timestamp that differ in another column were added up (${where})`,
      ),
      tallies.missing.note(
        (times, where) =>
          `missing timestamps: ${times} (${where}). They count as unknown; add rows with 0 for periods without load`,
      ),
      tallies.rising.note(
        (_, where) =>
          `the values never decrease (${where}): if this is a cumulative counter, export its rate, such as rate(requests_total[5m])`,
      ),
    ].filter((one) => one !== undefined);
    return parsed({ series: found, notes });
  }

  private wholeOf(name: string, parts: ReadonlyMap<string, Recording>): Parsed<TraceSeries> {
    let unsortedRows = 0;
    let repeatedRows = 0;
    const samples: Samples[] = [];
    for (const recording of parts.values()) {
      const part = recording.finish(this.options.repeats ?? "first");
      const hasManyConflicts =
        part.differingRows > 1 && part.differingRows > part.samples.timesMs.length * maxRepeatShare;
      if (hasManyConflicts && this.options.repeats === undefined)
        return parseError(
          `${part.differingRows} rows of series ${JSON.stringify(name)} repeat a timestamp with a different value. If they are parts of one load, add them up with --repeats sum; if they are several series, name them in a column "series"; --repeats first keeps the first row per timestamp`,
        );
      unsortedRows += part.unsortedRows;
      repeatedRows += part.repeatedRows;
      samples.push(part.samples);
    }
    const sum = sumOf(samples);
    if (sum.isDisjoint)
      return parseError(
        `series ${JSON.stringify(name)} consists of ${parts.size} parts with no common timestamps: add them up by the minute first, or name them in a column "series"`,
      );
    return parsed({ samples: sum.samples, unsortedRows, repeatedRows });
  }
}

/** Minimum number of increases before a monotonic series is taken for a counter. */
const minRises = 20;

export function isCounter({ values }: Samples): boolean {
  let rises = 0;
  for (let row = 1; row < values.length; row++) {
    const step = (values[row] ?? 0) - (values[row - 1] ?? 0);
    // Allow counter resets, which happen when the counting process restarts.
    if (step < 0 && (values[row] ?? 0) > (values[row - 1] ?? 0) / 20) return false;
    if (step > 0) rises++;
  }
  return rises >= minRises && rises > values.length / 2;
}

/** Number of missing timestamps between the first and the last row; 0 if there are only a few. */
function missingTimes(samples: Samples): number {
  const { timesMs } = samples;
  const apartMs = intervalOf(samples, Number.POSITIVE_INFINITY);
  if (apartMs === undefined) return 0;
  const times = Math.round(((timesMs.at(-1) ?? 0) - (timesMs[0] ?? 0)) / apartMs) + 1;
  const missing = times - timesMs.length;
  return missing > times * maxGapShare ? missing : 0;
}

/** Counts occurrences of one problem and remembers the affected series. */
class Tally {
  private total = 0;
  private readonly names: string[] = [];

  add(name: string, count: number): void {
    if (count === 0) return;
    this.total += count;
    this.names.push(name);
  }
  note(words: (total: number, where: string) => string): string | undefined {
    if (this.names.length === 0) return undefined;
    const [first = "", ...more] = this.names;
    return words(this.total, `series ${first}${more.length === 0 ? "" : ` and ${more.length} more`}`);
  }
}

/** Copies a string, because a retained substring would keep the whole input in memory. */
function ownCopy(text: string): string {
  return String(JSON.parse(JSON.stringify(text)));
}
