// Reads the columns of a list of dates that qualify a row: flags that say whether it is a special day at all, and
// numbers of days that extend it.

import { quoted } from "../../base/kernel/quoted.js";
import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";
import { dateText, dayMs } from "../../base/text/time-zone.js";
import { maxPeriods } from "../forecast/calendar.js";
import { momentOf, type SpecialDay } from "./days.js";

const yes = /^(?:1(?:\.0)?|t|true|y|yes)$/i;
const no = /^(?:0(?:\.0)?|f|false|n|no)$/i;
const missing = /^(?:|na|nan|null)$/i;

/** Column names without case or punctuation. The windows are those of Prophet's table of holidays. */
const flagNames = {
  special: /^(?:is)?(?:\w*holiday|special(?:day)?|event|dayoff|offday|closed|active|enabled)(?:flag)?$/,
  ordinary: /^(?:is)?(?:(?:work|working|business)day|cancell?ed|transferred|disabled)(?:flag)?$/,
  allDay: /^(?:is)?allday(?:event)?$/,
} as const;
const countNames = {
  before: /^(?:lowerwindow|daysbefore)$/,
  after: /^(?:upperwindow|daysafter)$/,
  days: /^(?:duration|length|numberof|num)?(?:in)?days$/,
} as const;

type Role = keyof typeof flagNames | keyof typeof countNames | "status";
type Row = readonly string[];

export function plainName(title: string): string {
  return title.toLowerCase().replace(/[^a-z]/g, "");
}

export class Qualifiers {
  private readonly roles: readonly (string | undefined)[];

  constructor(titles: Row, rows: readonly Row[]) {
    this.roles = titles.map(plainName).map((name, at) => {
      const cells = rows.map((row) => row[at] ?? "").filter((cell) => !missing.test(cell));
      if (name === "status" && cells.every((cell) => /^(?:confirmed|tentative|cancell?ed)$/i.test(cell))) return name;
      const isFlag = cells.length > 0 && cells.every((cell) => yes.test(cell) || no.test(cell));
      return Object.entries({ ...(isFlag && flagNames), ...countNames }).find(([, form]) => form.test(name))?.[0];
    });
  }

  has(column: number): boolean {
    return this.roles[column] !== undefined;
  }

  /** Whether the row says that its day is not special. */
  excludes(row: Row): boolean {
    const special = this.cells(row, "special");
    if (special.length > 0 && !special.some((cell) => yes.test(cell))) return true;
    return this.isSet(row, "ordinary") || this.cells(row, "status").some((cell) => /^cancel/i.test(cell));
  }

  /** Applies the row's numbers of days, and its mark for whole days. */
  extend(given: SpecialDay, row: Row): Parsed<SpecialDay> {
    const cells = (["before", "after", "days"] as const).map((role) =>
      this.cells(row, role).find((cell) => !missing.test(cell)),
    );
    const [before = 0, after = 0, days] = cells.map((cell) => (cell === undefined ? undefined : Number(cell)));
    const counts = [Math.abs(before), after, (days ?? 1) - 1];
    const invalid = counts.findIndex((count) => !(Number.isInteger(count) && count >= 0 && count < maxPeriods));
    if (invalid >= 0) return parseError(`${quoted(cells[invalid] ?? "")} is not a valid number of days`);
    const day = this.isSet(row, "allDay") ? wholeDays(given) : given;
    const moreDays = after + (day.to === undefined ? (days ?? 1) - 1 : 0);
    if (before === 0 && moreDays === 0) return parsed(day);
    return parsed({ ...day, from: shifted(day.from, -Math.abs(before)), to: shifted(day.to ?? day.from, moreDays) });
  }

  private isSet(row: Row, role: Role): boolean {
    return this.cells(row, role).some((cell) => yes.test(cell));
  }

  private cells(row: Row, role: Role): string[] {
    return this.roles.flatMap((own, at) => (own === role ? [row[at] ?? ""] : []));
  }
}

/** An end at midnight excludes the day that begins there. */
function wholeDays({ from, to, kind }: SpecialDay): SpecialDay {
  const dateOf = (moment: string): string => moment.replace(/T\d.*/, "");
  return { from: dateOf(from), to: to && dateOf(shifted(to, /T00:00:00/.test(to) ? -1 : 0)), kind };
}

/** An invalid date is returned unchanged. */
function shifted(moment: string, days: number): string {
  const localMs = momentOf(moment)?.localMs;
  return localMs === undefined ? moment : dateText(localMs + days * dayMs) + moment.slice(10);
}
