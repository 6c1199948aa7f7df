// Parses numbers with various decimal and grouping separators, and detects loss of precision.

export interface NumberFormat {
  readonly decimal: "." | ",";
  readonly grouping: "" | "," | ".";
}

export const pointFormat: NumberFormat = { decimal: ".", grouping: "" };

/**
 * Number formats, in order of preference. A leading zero or plus sign indicates text, such as a code (007) or phone
 * number (+49).
 */
const formats: readonly (NumberFormat & { readonly spelling: RegExp })[] = [
  {
    ...pointFormat,
    spelling: /^-?(?:0|[1-9]\d*|(?=\.\d))(?:\.\d+(?:[eE][+-]?\d+)?|[eE][+-]\d+)?$/,
  },
  { decimal: ",", grouping: "", spelling: /^-?(?:0|[1-9]\d*|(?=,\d))(?:,\d+(?:[eE][+-]?\d+)?|[eE][+-]\d+)?$/ },
  { decimal: ".", grouping: ",", spelling: /^-?(?:0|[1-9]\d{0,2}(?:,\d{3})*)(?:\.\d+)?$/ },
  { decimal: ",", grouping: ".", spelling: /^-?(?:0|[1-9]\d{0,2}(?:\.\d{3})*)(?:,\d+)?$/ },
];

const usual = /^-?[\d.,]+(?:[eE][-+]?\d+)?$/;
/** Only a program that formats numbers puts no-break or thin spaces between groups of three digits. */
const typeset = /^[^ '’]*[\u00a0\u2009\u202f][^ '’]*$/;
const spaced = /^-?\d{1,3}(?:[ '’]\d{3})+(?:[.,]\d+)?$/;

/**
 * Normalises spreadsheet and accounting notation: alternative minus signs, full-width digits and spaces between
 * thousands. `isSure` is false if the text could also be a phone number or a footnote: 555 123 456, (1).
 */
export function normalizeNumber(text: string): { readonly text: string; readonly isSure: boolean } {
  if (usual.test(text)) return { text, isSure: true };
  // NFKC turns spaces of any width into ordinary ones.
  const plain = text.normalize("NFKC").replace("\u2212", "-").trim();
  const below = /^\((.*)\)$|^([\d.,' ’]+)-$/.exec(plain);
  const signed = below === null ? plain : `-${below[1] ?? below[2]}`;
  const isSpaced = spaced.test(signed);
  return {
    text: isSpaced ? signed.replace(/[ '’]/g, "") : signed,
    isSure: below === null && (!isSpaced || typeset.test(text)),
  };
}

/** Whether `text` is a finite number in decimal-point notation that loses no digits. False for 007 and +49. */
export function isNumber(text: string): boolean {
  return (formats[0]?.spelling.test(text) ?? false) && Number.isFinite(Number(text)) && !losesDigits(text);
}

/** Parses `text` in the given format. Returns undefined unless it is a finite number. */
export function readNumber(text: string, { decimal, grouping }: NumberFormat): number | undefined {
  let plain = grouping === "" ? text : text.replaceAll(grouping, "");
  if (decimal === ",") plain = plain.includes(".") ? "" : plain.replace(",", ".");
  const value = plain.trim() === "" || !/^[-+.\d\seE]+$/.test(plain) ? Number.NaN : Number(plain);
  return Number.isFinite(value) ? value : undefined;
}

/**
 * True for a number beyond the safe integer range, without an exponent, that does not round-trip: 9007199254740993.
 * Such keys could collide. 1.23e100 and 9007199254740992 do round-trip.
 */
export function losesDigits(text: string): boolean {
  const whole = /^\s*[-+]?0*(\d{16,})(?:\.(\d*))?\s*$/.exec(text);
  if (whole === null) return false;
  const value = Number(text);
  return Math.abs(value) > Number.MAX_SAFE_INTEGER && significant(text) !== significant(String(value));
}

/** True if `value`, which was read from `text`, prints with other digits: 99999999999999.99, or 1e-400. */
export function roundsDigits(text: string, value = Number(text)): boolean {
  return (text.length > 15 || Math.abs(value) < 1e-307) && significant(text) !== significant(String(value));
}

/** The significant digits, without sign, separators, exponent, or leading and trailing zeros. */
function significant(text: string): string {
  const [mantissa = ""] = text.split(/[eE]/);
  return mantissa.replace(/\D/g, "").replace(/^0+|0+$/g, "");
}

/** Infers a column's number format. All cells must match one format: a single postcode 02134 makes the column text. */
export interface NumberColumn {
  /** Call for each non-empty cell. */
  see(cell: string): void;
  /**
   * The formats that match all cells, most likely first; empty for text. Several match only if no cell has a separator
   * or the separators are ambiguous, as in 1.234.
   */
  formats(): readonly NumberFormat[];
  /** Whether all cells so far are numbers in one format. */
  fits(): boolean;
  /** Whether a cell has a decimal or grouping separator: without one the format does not matter. */
  marked(): boolean;
}

export function createNumberColumn(): NumberColumn {
  let fitting = formats;
  let cells = 0;
  let marked = false;
  return {
    see(cell) {
      if (fitting.length === 0) return;
      cells++;
      marked ||= cell.includes(".") || cell.includes(",");
      if (fitting.some(({ spelling }) => !spelling.test(cell)))
        fitting = fitting.filter(({ spelling }) => spelling.test(cell));
      if (cell.length > 15 && losesDigits(cell)) fitting = [];
    },
    formats: () => (cells === 0 ? [] : fitting.map(({ decimal, grouping }) => ({ decimal, grouping }))),
    fits: () => fitting.length > 0,
    marked: () => marked,
  };
}
