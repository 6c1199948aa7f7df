// Chooses the heat map's rows, which cover all fragments in key order.
// - Beyond `maxSingleRows` fragments, neighbours share a row, and only those that stand out keep their own.

export interface Candidate {
  readonly table: string;
  /** The highest recorded or planned load. */
  readonly peak: number;
  readonly hasPlannedStep: boolean;
}

const maxSingleRows = 36;
const maxTables = 6;
const maxNotable = 12;
const sharedRows = 10;
/** A fragment stands out with this multiple of the mean peak. Noise in an even load then changes no row. */
const notableFactor = 3;

/** `fragments` are in order of table and key. The quietest of many tables share the last row. */
export function rowsOf<F extends Candidate>(fragments: readonly F[]): F[][] {
  if (fragments.length <= maxSingleRows) return fragments.map((fragment) => [fragment]);
  const meanPeak = fragments.reduce((sum, { peak }) => sum + peak, 0) / fragments.length;
  const notable = new Set(
    fragments
      .filter(({ peak, hasPlannedStep }) => hasPlannedStep || peak > notableFactor * meanPeak)
      .sort((a, b) => b.peak - a.peak)
      .slice(0, maxNotable),
  );
  const tables = busiestTables(fragments);
  const shown = fragments.filter(({ table }) => tables.has(table));
  const perRow = Math.ceil(shown.length / sharedRows);
  const rows: F[][] = [];
  for (const [at, fragment] of shown.entries()) {
    const [before, row] = [shown[at - 1], rows.at(-1)];
    const continues = before?.table === fragment.table && !notable.has(before) && !notable.has(fragment);
    if (continues && row !== undefined && row.length < perRow) row.push(fragment);
    else rows.push([fragment]);
  }
  const others = fragments.filter(({ table }) => !tables.has(table));
  return others.length === 0 ? rows : [...rows, others];
}

function busiestTables(fragments: readonly Candidate[]): ReadonlySet<string> {
  const peaks = new Map<string, number>();
  for (const { table, peak } of fragments) peaks.set(table, Math.max(peak, peaks.get(table) ?? 0));
  const ranked = [...peaks].sort(([, a], [, b]) => b - a);
  return new Set(ranked.slice(0, maxTables).map(([table]) => table));
}
