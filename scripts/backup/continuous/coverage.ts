// Decides from a catalog which times can be restored, when a table is copied again, and which files are obsolete.
// Invariant: pruning never removes anything that a time within the retention period needs.

import { isRestorable } from "../../../src/ledger/backup-reports.js";
import { formatDuration } from "../../../src/text/duration.js";
import { refusal } from "../manifest.js";
import { type Base, type Catalog, changesAfter, type Span } from "./catalog.js";

export interface Coverage {
  readonly oldestMs: number;
  readonly coveredUntilMs: number;
  readonly gaps: readonly { readonly fromMs: number; readonly toMs: number }[];
}

/** Fewer changes than this do not justify a new copy, however small the table is. */
const minChangeBytes = 64 * 1024 * 1024;

/** The period for which all tables can be restored. It ends where a table still lacks its copy. */
export function coverageOf(catalog: Catalog): Coverage {
  const { spans, oldestMs, coveredMs } = catalog;
  const lacking = spansWithoutCopy(catalog);
  const coveredUntilMs = Math.min(coveredMs, ...lacking.map(({ beganMs }) => Math.max(beganMs, oldestMs)));
  const gaps = spans
    .filter(({ origin }) => origin === "gap")
    .map((span) => ({ fromMs: span.beganMs, toMs: Math.min(firstTimeOf(span), span.end?.atMs ?? coveredMs) }))
    .filter(({ toMs }) => toMs > oldestMs);
  return { oldestMs: Math.min(firstCopiedMs(catalog), coveredUntilMs), coveredUntilMs, gaps: joined(gaps) };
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

/** The spans of the tables that existed at `atMs`. Throws if the backup does not reach that time. */
export function spansAt(catalog: Catalog, atMs: number): readonly Span[] {
  const { oldestMs, coveredMs, retentionMs, spans } = catalog;
  if (coveredMs === 0) throw refusal("this continuous backup has recorded nothing yet; let it run, and try again");
  if (atMs > coveredMs)
    throw refusal(
      `${timeText(atMs)} is after the end of the backup, ${timeText(coveredMs)}: choose an earlier time, or run the backup until it has caught up`,
    );
  if (atMs < oldestMs) {
    const coverage = coverageOf(catalog);
    const remedy = isRestorable(coverage)
      ? `the earliest time is ${timeText(coverage.oldestMs)}`
      : "run the backup until it has copied every table, and choose a later time";
    throw refusal(
      `${timeText(atMs)} is before the backup began or outside its retention period of ${formatDuration(retentionMs)}: ${remedy}`,
    );
  }
  return spans.filter(({ beganMs, end }) => beganMs < atMs && atMs <= (end?.atMs ?? atMs));
}

/** The latest copy from which the table can be restored as of `atMs`. Throws if that time is in a gap. */
export function baseAt(span: Span, atMs: number): Base {
  const { table, end, bases, origin, beganMs } = span;
  const base = bases.findLast(({ fromMs }) => fromMs <= atMs);
  const cannot = `${table} cannot be restored as of ${timeText(atMs)}`;
  const remedy = "choose another time, or leave the table out with --tables";
  if (base === undefined) {
    const toMs = bases[0]?.fromMs ?? end?.atMs;
    const until = toMs === undefined ? "until now" : `until ${timeText(toMs)}`;
    const why = origin === "gap" ? `the backup has a gap from ${timeText(beganMs)}` : "its first copy was being taken";
    throw refusal(`${cannot}, because ${why} ${until}: ${remedy}`);
  }
  if (end !== undefined && atMs > end.coveredMs)
    throw refusal(`${cannot}, because it was dropped and its backup ends at ${timeText(end.coveredMs)}: ${remedy}`);
  return base;
}

/** Whether a new copy would shorten restores, or let old files go before they are twice the retention period old. */
export function needsBase(span: Span, { coveredMs, retentionMs }: Catalog): boolean {
  const last = span.bases.at(-1);
  if (span.end !== undefined || last === undefined) return span.end === undefined;
  const changed = bytesOf(changesAfter(span, last));
  if (changed > Math.max(minChangeBytes, 2 * bytesOf(last.files))) return true;
  return changed > 0 && coveredMs - last.fromMs > retentionMs / 2;
}

function bytesOf(files: readonly { readonly bytes: number }[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Advances the start of the retention period, and removes what only earlier times need. */
export function prune(catalog: Catalog): void {
  // After a long gap, the only copy of a table may be older than the retention period.
  if (spansWithoutCopy(catalog).some(({ origin }) => origin === "gap")) return;
  const oldestMs = Math.max(catalog.oldestMs, catalog.coveredMs - catalog.retentionMs);
  catalog.oldestMs = oldestMs;
  catalog.settings = inForceFrom(catalog.settings, oldestMs);
  catalog.spans = catalog.spans.filter(({ end }) => end === undefined || end.atMs >= oldestMs);
  for (const span of catalog.spans) {
    span.definitions = inForceFrom(span.definitions, oldestMs);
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
