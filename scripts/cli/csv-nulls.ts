// Distinguishes SQL NULL from strings in the text columns of a CSV file. Databases write NULL unquoted (PostgreSQL and
// SQLite as an empty cell, MySQL as \N or NULL) and quote strings that look the same. NULL becomes an absent field.

import type { CsvRecord } from "../../src/base/text/csv.js";
import type { Column } from "./csv-columns.js";

interface Spellings {
  quotedText: boolean;
  bareText: boolean;
  quotedNull: boolean;
}

export class CsvNulls {
  readonly notes = new Set<string>();
  private readonly columns: Spellings[] = [];
  private hasBareCell: boolean;
  private hasQuotedEmpty = false;
  private hasBackslashNull = false;

  /** `isSample`: `see` will not get every record. */
  constructor(private readonly isSample: boolean) {
    this.hasBareCell = isSample;
  }

  /** Call for each sampled record before the first `read`. */
  see({ cells, quoted }: CsvRecord): void {
    cells.forEach((text, at) => {
      this.columns[at] ??= { quotedText: false, bareText: false, quotedNull: false };
      const column = this.columns[at];
      if (quoted?.has(at) === true) {
        column.quotedText = true;
        column.quotedNull ||= text === "NULL";
        this.hasQuotedEmpty ||= text === "";
      } else {
        column.bareText ||= text !== "NULL";
        this.hasBareCell = true;
        this.hasBackslashNull ||= text === "\\N";
      }
    });
  }

  /** The value of a cell of a text column; undefined for NULL. */
  read(text: string, isQuoted: boolean, column: Column): string | undefined {
    if (text === "") return this.readEmpty(isQuoted, column);
    if (!isQuoted && (text === "\\N" || text === "NULL")) {
      const isNull = text === "\\N" || this.usesNullWord(column);
      this.note(column, `${text} without quotes is ${isNull ? "read as missing" : "stored as text"}`);
      return isNull ? undefined : text;
    }
    if (this.hasBackslashNull && text.includes("\\")) this.note(column, "backslash escapes are stored as they are");
    return text;
  }

  private readEmpty(isQuoted: boolean, column: Column): string | undefined {
    const isText = column.asked === "string";
    if (!isQuoted) {
      const isNullSpeltOut = this.hasBackslashNull || this.usesNullWord(column);
      return !this.hasQuotedEmpty && (isNullSpeltOut || isText) ? "" : undefined;
    }
    if (this.isSample && isText && !this.hasQuotedEmpty)
      this.note(column, 'empty cells and "" are both stored as empty text; import from a file to keep them apart');
    // If the file quotes every cell, quoting does not distinguish an empty string from NULL.
    return isText || this.hasBareCell ? "" : undefined;
  }

  private usesNullWord({ at }: Column): boolean {
    const column = this.columns[at];
    return column !== undefined && (column.quotedNull || (column.quotedText && !column.bareText));
  }

  private note({ name }: Column, text: string): void {
    this.notes.add(`column ${name}: ${text}`);
  }
}
