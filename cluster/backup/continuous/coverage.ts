// Decides from a catalog which times can be restored, when a table is copied again, and which files are obsolete.
// Invariant: pruning never removes anything that a time within the retention period needs.

import { formatDuration } from "../../../src/base/text/duration.js";
import { isRestorable } from "../../../src/control/ledger/backup-reports.js";
import { partsIn } from "../checkpoints/stored-files.js";
import { refusal } from "../faults.js";
import { type Base, type Catalog, changesAfter, type Span } from "./catalog.js";
import { type ClockRange, clockRanges, clockTimeOf, type Interval, intersection, retentionStart } from "./timeline.js";

/** In clock time. */
export interface Coverage {
  readonly oldestMs: number;
  readonly coveredUntilMs: number;
  readonly gaps: readonly Interval[];
}

/** Fewer changes than this do not justify a new copy, however small the table is. */
const minChangeBytes = 64 * 1024 * 1024;

/** The period for which all tables can be restored. It ends where a table is late or still lacks its copy. */
export function coverageOf(catalog: Catalog): Coverage {
  const { spans, coveredMs } = catalog;
  const endsMs = [...spansWithoutCopy(catalog).map(({ beganMs }) => beganMs), ...lateTimes(spans)];
  const untilMs = Math.min(coveredMs, ...endsMs.map((endMs) => Math.max(endMs, catalog.oldestMs)));
  const fromMs = Math.min(firstCopiedMs(catalog), untilMs);
  const coveredUntilMs = clockTimeOf(catalog, untilMs);
  const ranges = clockRanges(catalog, fromMs);
  const earliestMs = Math.min(clockTimeOf(catalog, fromMs), ranges[0]?.fromMs ?? coveredUntilMs, coveredUntilMs);
  const oldestMs = fromMs < untilMs ? earliestMs : coveredUntilMs;
  const doubtful = between(ranges, { fromMs: oldestMs, toMs: clockTimeOf(catalog, coveredMs) });
  const gaps = [...tableGaps(catalog), ...doubtful].filter((gap) => gap.fromMs < gap.toMs);
  return { oldestMs, coveredUntilMs, gaps: joined(gaps) };
}

/** The gap of a load is no fault of the backup, and would otherwise raise an alert for the whole retention period. */
function tableGaps(catalog: Catalog): Interval[] {
  const gaps = catalog.spans.flatMap((span) => {
    const toMs = Math.min(firstTimeOf(span), span.end?.atMs ?? catalog.coveredMs);
    const isFault = span.origin === "gap" && span.wasLoaded !== true;
    return [...(isFault ? [{ fromMs: span.beganMs, toMs }] : []), ...(span.gaps ?? [])];
  });
  return clockRanges(catalog, catalog.oldestMs).flatMap((range) =>
    gaps.map(({ fromMs, toMs }) =>
      intersection(range, { fromMs: fromMs - range.offsetMs, toMs: toMs - range.offsetMs }),
    ),
  );
}

/** The parts of `whole` before, between and after the ranges. Some may be empty. */
function between(ranges: readonly ClockRange[], whole: Interval): Interval[] {
  const startsMs = [whole.fromMs, ...ranges.map(({ toMs }) => toMs)];
  return startsMs.map((fromMs, at) => intersection(whole, { fromMs, toMs: ranges[at]?.fromMs ?? whole.toMs }));
}

function lateTimes(spans: readonly Span[]): number[] {
  return spans.flatMap(({ lateFromMs }) => lateFromMs ?? []);
}

/** Whether every table can be restored as of the latest time. */
export function coversAllTables(catalog: Catalog): boolean {
  return catalog.coveredMs > 0 && spansWithoutCopy(catalog).length === 0 && lateTimes(catalog.spans).length === 0;
}

/** The earliest retained time at which every table has a copy. A drop or a gap can end a span before it has one. */
function firstCopiedMs({ spans, oldestMs }: Catalog): number {
  let atMs = oldestMs;
  for (const span of spans.toSorted((a, b) => a.beganMs - b.beganMs))
    if (span.origin === "start" || span.beganMs < atMs)
      atMs = Math.max(atMs, Math.min(firstTimeOf(span), (span.end?.atMs ?? Number.POSITIVE_INFINITY) + 1));
  return atMs;
}

/** The tables that cannot be restored as of the latest time, because their copy is not complete. */
export function spansWithoutCopy({ spans, coveredMs }: Catalog): readonly Span[] {
  return spans.filter((span) => span.end === undefined && firstTimeOf(span) > coveredMs);
}

function firstTimeOf({ bases }: Span): number {
  return bases[0]?.fromMs ?? Number.POSITIVE_INFINITY;
}

function joined(gaps: Coverage["gaps"]): Coverage["gaps"] {
  const all: { readonly fromMs: number; toMs: number }[] = [];
  for (const gap of gaps.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = all.at(-1);
    if (last !== undefined && gap.fromMs <= last.toMs) last.toMs = Math.max(last.toMs, gap.toMs);
    else all.push({ ...gap });
  }
  return all;
}

/** Converts a clock time, by default the latest, to backup time. Throws if it is doubtful or not in the backup. */
export function backupTimeOf(catalog: Catalog, atMs: number | undefined): number {
  const { oldestMs, coveredMs, retentionMs } = catalog;
  if (coveredMs === 0) throw refusal("this continuous backup has recorded nothing yet; let it run, and try again");
  if (atMs === undefined) return coveredMs;
  const ranges = clockRanges(catalog, oldestMs);
  const before = ranges.findLast(({ fromMs }) => fromMs <= atMs);
  if (before !== undefined && atMs <= before.toMs) return atMs + before.offsetMs;
  const endMs = clockTimeOf(catalog, coveredMs);
  if (atMs > endMs)
    throw refusal(
      `${timeText(atMs)} is after the end of the backup, ${timeText(endMs)}: choose an earlier time, or run the backup until it has caught up`,
    );
  if (before === undefined && atMs < clockTimeOf(catalog, oldestMs)) {
    const coverage = coverageOf(catalog);
    const remedy = isRestorable(coverage)
      ? `the earliest time is ${timeText(coverage.oldestMs)}`
      : "run the backup until it has copied every table, and choose a later time";
    throw refusal(
      `${timeText(atMs)} is before the backup began or outside its retention period of ${formatDuration(retentionMs)}: ${remedy}`,
    );
  }
  const nearest = [before?.toMs, ranges.find(({ fromMs }) => fromMs > atMs)?.fromMs].flatMap((timeMs) => timeMs ?? []);
  const choice = nearest.length === 0 ? "" : `choose ${nearest.map(timeText).join(" or ")}, or `;
  throw refusal(
    `${timeText(atMs)} cannot be restored, because the cluster's clock jumped and may have skipped or repeated that time: ${choice}omit --at for the latest state`,
  );
}

/** The spans of the tables that existed at a backup time. */
export function spansAt({ spans }: Catalog, atMs: number): readonly Span[] {
  return spans.filter(({ beganMs, end }) => beganMs < atMs && atMs <= (end?.atMs ?? atMs));
}

/** The latest copy from which the table can be restored as of `atMs`. Throws if that time is in a gap. */
export function baseAt(catalog: Catalog, span: Span, atMs: number): Base {
  const text = (timeMs: number): string => timeText(clockTimeOf(catalog, timeMs));
  const { table, end, bases, origin, beganMs, lateFromMs } = span;
  const base = bases.findLast(({ fromMs }) => fromMs <= atMs);
  const cannot = `${table} cannot be restored as of ${text(atMs)}`;
  const remedy = "choose another time, or leave the table out with --tables";
  if (base === undefined) {
    const toMs = bases[0]?.fromMs ?? end?.atMs;
    const until = toMs === undefined ? "until now" : `until ${text(toMs)}`;
    const cause = span.wasLoaded ? "an import or a restore of it has left" : "the backup has";
    const why = origin === "gap" ? `${cause} a gap from ${text(beganMs)}` : "its first copy was being taken";
    throw refusal(`${cannot}, because ${why} ${until}: ${remedy}`);
  }
  const gap = span.gaps?.find(({ fromMs, toMs }) => fromMs < atMs && atMs < toMs);
  if (gap !== undefined)
    throw refusal(
      `${cannot}, because the backup has a gap from ${text(gap.fromMs)} until ${text(gap.toMs)}: ${remedy}`,
    );
  if (lateFromMs !== undefined && atMs > lateFromMs)
    throw refusal(
      `${cannot}, because rows of it were unavailable and its backup ends at ${text(lateFromMs)}: ${remedy}`,
    );
  if (end !== undefined && atMs > end.coveredMs)
    throw refusal(`${cannot}, because it was dropped and its backup ends at ${text(end.coveredMs)}: ${remedy}`);
  return base;
}

/** Whether a new copy would shorten restores, or let old files go before they are twice the retention period old. */
export function needsBase(span: Span, { coveredMs, retentionMs }: Catalog): boolean {
  const last = span.bases.at(-1);
  if (span.end !== undefined || last === undefined) return span.end === undefined;
  const changed = bytesOf(changesAfter(span, last));
  if (changed > Math.max(minChangeBytes, 2 * bytesOf([...last.files, ...partsIn(last.checkpoints)]))) return true;
  return changed > 0 && coveredMs - last.fromMs > retentionMs / 2;
}

function bytesOf(files: readonly { readonly bytes: number }[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Advances the start of the retention period, and removes what only earlier times need. */
export function prune(catalog: Catalog): void {
  // After a long gap, the only copy of a table may be older than the retention period.
  if (spansWithoutCopy(catalog).some(({ origin }) => origin === "gap")) return;
  // The backup may be all that is left of a late table. One more millisecond keeps the period from being empty.
  const lastStatesMs = lateTimes(catalog.spans.filter(({ bases }) => bases.length > 0)).map((timeMs) => timeMs - 1);
  const oldestMs = Math.max(catalog.oldestMs, Math.min(retentionStart(catalog), ...lastStatesMs));
  catalog.periods = catalog.periods?.filter(({ toMs }) => toMs >= oldestMs);
  catalog.oldestMs = oldestMs;
  catalog.settings = inForceFrom(catalog.settings, oldestMs);
  catalog.spans = catalog.spans.filter(({ end }) => end === undefined || end.atMs >= oldestMs);
  for (const span of catalog.spans) {
    span.definitions = inForceFrom(span.definitions, oldestMs);
    span.gaps = span.gaps?.filter(({ toMs }) => toMs > oldestMs);
    span.bases = inForceFrom(span.bases, oldestMs);
    if (span.bases[0] !== undefined) span.changes = changesAfter(span, span.bases[0]);
  }
}

/** The item that applies at `timeMs`, and all later ones. The first item also applies to earlier times. */
export function inForceFrom<T extends { readonly fromMs: number }>(items: readonly T[], timeMs: number): T[] {
  const first = items.findLastIndex(({ fromMs }) => fromMs <= timeMs);
  return items.slice(Math.max(0, first));
}

export function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString();
}
