// Parses recorded load values: numbers with any locale's separators, optional units, and gaps.
// Separators are consistent within a file. An ambiguous value such as 1.234 is resolved from other rows; if that fails,
// the file is rejected.

export type DecimalMarks = "point decimal" | "comma decimal";

export interface AmountReader {
  /** Returns NaN for a gap, or undefined for invalid text, in which case `lastError` gives the reason. */
  read(text: string, unit: UnitHolder): number | undefined;
  /** Error message for the last invalid text. */
  lastError(): string;
  /** Set once a value shows that earlier ones were misparsed. The caller must then reparse with these separators. */
  corrected(): DecimalMarks | undefined;
  /** At the end of the file, returns an error message if the separators are still ambiguous. */
  ambiguity(): string | undefined;
}

/** Enforces one unit across related values; otherwise 950 ms followed by 1.2 s would look like a drop. */
export interface UnitHolder {
  unit?: string;
}

/** Larger values are rejected, so that sums of squares stay finite. */
const maxValue = 1e100;
const plainNumbers = 'export plain numbers (in Grafana: "Formatted data" off)';
const gap = /^(?:nan|null|none|nil|n\/a|na|undefined|no data|[-+]inf|-?∞|-|\\n|#n\/a)?$/i;
/** One to three digits, a separator, and exactly three digits: possibly a thousands separator. */
const threeDigits = /^[1-9]\d{0,2}([.,])\d{3}$/;
const simple = /^\d{1,15}(?:\.\d{1,15})?$/;
const plain = /^[-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?$/;
/** Spaces and apostrophes that some locales use to group thousands. None is ever a decimal separator. */
const blanks = "'\\u2019 \\u00a0\\u2009\\u202f_";
const blankBetween = new RegExp(`(\\d)[${blanks}](?=\\d{3}(?!\\d))`, "g");
/** Matches a number with a unit, such as `1000 req/s`, `12%`, `1.2 K`, `3.4 Mil req/s` or `1.25K req/s`. */
const withUnit = new RegExp(`^([-+.,\\d${blanks}]*\\d)(\\s*%|\\s+[A-Za-z\\u00b5/]\\D*|[kKMBT](?:\\s\\D*)?)$`);
/** Units that dashboards scale with a prefix: `kB/s`, `MiB`, `Mbps`, `kreq/s`. */
const scaledUnit = /^([kKMGT]?)(i?)((?:B|b|bit|p|req|ops)(?:\/s|ps)?|rps|qps|Hz)$/;
const prefixes: ReadonlyMap<string, number> = new Map([
  ["K", 1e3],
  ["k", 1e3],
  ["M", 1e6],
  ["Mil", 1e6],
  ["G", 1e9],
  ["B", 1e9],
  ["Bil", 1e9],
  ["T", 1e12],
  ["Tri", 1e12],
]);

/** `marks` gives the separators if known. Otherwise `usual` is assumed until a value contradicts it. */
export function createAmountReader(usual: DecimalMarks, marks?: DecimalMarks): AmountReader {
  let known = marks;
  let why = "";
  let corrected: DecimalMarks | undefined;
  /** The first ambiguous value (`marked`), and the first small value without a separator (`bare`). */
  let marked: string | undefined;
  let bare: string | undefined;
  let isBareLarge = false;
  let hasRead = false;

  function learn(found: DecimalMarks): void {
    if (known === undefined && found !== usual && hasRead) corrected = found;
    known ??= found;
  }
  function refused(text: string): undefined {
    const advice = /\d/.test(text) ? plainNumbers : "a gap is an absent row or an empty value";
    why = `${JSON.stringify(text.slice(0, 80))} is not a number; ${advice}`;
    return undefined;
  }
  function inferMarks(text: string): void {
    const mark = threeDigits.exec(text)?.[1];
    if (mark === undefined) learn(marksOf(text));
    else if (mark === decimalOf(usual)) marked ??= text;
  }
  /** Parses a number that contains separators. */
  function marksRead(text: string): number {
    inferMarks(text);
    hasRead = true;
    const decimal = decimalOf(known ?? usual);
    const grouping = decimal === "." ? "," : ".";
    const [whole = "", fraction, ...more] = text.split(decimal);
    if (more.length > 0 || fraction?.includes(grouping) === true || !isGrouped(whole, grouping)) return Number.NaN;
    return Number(`${whole.replaceAll(grouping, "")}.${fraction ?? "0"}`);
  }
  function numberOf(text: string): number {
    const joined = text.replace(blankBetween, "$1");
    if (/[.,]/.test(joined) && !/[eE]/.test(joined)) return marksRead(joined);
    if (!plain.test(joined)) return Number.NaN;
    const value = Number(joined);
    if (value >= 1000) isBareLarge = true;
    else if (value > 0) bare ??= joined;
    return value;
  }
  function inUnit(text: string, holder: UnitHolder): number | undefined {
    const [, amount = "", suffix = ""] = withUnit.exec(text) ?? [];
    const value = amount === "" ? Number.NaN : numberOf(amount);
    if (Number.isNaN(value)) return refused(text);
    const { factor, unit } = scaleOf(suffix);
    if (value === 0) return 0;
    holder.unit ??= unit;
    if (holder.unit === unit) return value * factor;
    why = `${JSON.stringify(text)} does not match the unit ${JSON.stringify(holder.unit)} of earlier values: ${plainNumbers}`;
    return undefined;
  }
  function checked(value: number, text: string): number | undefined {
    if (!Number.isFinite(value) || value > maxValue) return refused(text);
    if (value >= 0) return value;
    if (value > -1e-9) return 0;
    why = `${text} is negative; load must be zero or more`;
    return undefined;
  }
  return {
    read(text, unit) {
      // Fast path for the common case; a trace may have ten million values.
      if (known === "point decimal" && simple.test(text)) return Number(text);
      if (gap.test(text)) return Number.NaN;
      const value = numberOf(text);
      const found = Number.isNaN(value) ? inUnit(text, unit) : value;
      return found === undefined ? undefined : checked(found, text);
    },
    lastError: () => why,
    corrected: () => corrected,
    ambiguity() {
      if (known !== undefined || marked === undefined || bare === undefined || isBareLarge) return undefined;
      const other = marked.replace(/[.,]/, "");
      return `${marked} is ambiguous next to ${bare} (either ${other} or ${marked.replace(",", ".")}): remove thousands separators, and use a decimal point that is not followed by exactly three digits`;
    },
  };
}

/** Splits what follows a number into a factor and the base unit. `2B` is two billion, `2 B` two bytes. */
function scaleOf(suffix: string): { readonly factor: number; readonly unit: string } {
  const [, prefix = "", binary, base] = scaledUnit.exec(suffix.trim()) ?? [];
  if (base !== undefined && suffix !== "B") {
    const power = ["", "K", "M", "G", "T"].indexOf(prefix.toUpperCase());
    return { factor: (binary === "i" ? 1024 : 1000) ** power, unit: base };
  }
  const [first = "", ...rest] = suffix.trim().split(/\s+/);
  const factor = prefixes.get(first);
  return { factor: factor ?? 1, unit: (factor === undefined ? [first, ...rest] : rest).join(" ") };
}

function decimalOf(marks: DecimalMarks): "." | "," {
  return marks === "point decimal" ? "." : ",";
}

/** Infers the decimal separator from a single value. */
function marksOf(text: string): DecimalMarks {
  const [point, comma] = [text.lastIndexOf("."), text.lastIndexOf(",")];
  if (point >= 0 && comma >= 0) return point > comma ? "point decimal" : "comma decimal";
  const mark = point >= 0 ? "." : ",";
  const isGrouping = text.indexOf(mark) !== text.lastIndexOf(mark);
  return (mark === ".") === isGrouping ? "comma decimal" : "point decimal";
}

function isGrouped(whole: string, grouping: string): boolean {
  return !whole.includes(grouping) || (/^[-+]?\d{1,3}(?:[.,]\d{3})+$/.test(whole) && whole.includes(grouping));
}
