// Tracks the file-wide formats needed to parse cells: date order and number separators. Parsing starts with defaults,
// and restarts with the detected formats if a later row contradicts them.

import { type AmountReader, createAmountReader, type DecimalMarks } from "./amounts.js";
import { createTimestampReader, type DateOrder, type TimestampReader } from "./timestamps.js";

export interface CellFormat {
  readonly dates?: DateOrder;
  readonly marks?: DecimalMarks;
}

export interface CellReader {
  readonly moments: TimestampReader;
  readonly amounts: AmountReader;
  /** Returns the corrected formats if the file must be reparsed. */
  corrected(): CellFormat | undefined;
  /** At the end of the file, returns an error message if a format is still ambiguous. */
  ambiguity(): string | undefined;
}

/** `usualMarks` is the default number format for this file type. */
export function createCellReader(usualMarks: DecimalMarks, spelling: CellFormat): CellReader {
  const moments = createTimestampReader(spelling.dates);
  const amounts = createAmountReader(usualMarks, spelling.marks);
  return {
    moments,
    amounts,
    corrected() {
      const [dates, marks] = [moments.corrected(), amounts.corrected()];
      if (dates === undefined && marks === undefined) return undefined;
      return { ...spelling, ...(dates === undefined ? {} : { dates }), ...(marks === undefined ? {} : { marks }) };
    },
    ambiguity() {
      const date = moments.doubtful();
      if (date === undefined) return amounts.ambiguity();
      return `${JSON.stringify(date)} is ambiguous, because either the day or the month may come first: use the format 2026-01-31T08:00:00Z`;
    },
  };
}
