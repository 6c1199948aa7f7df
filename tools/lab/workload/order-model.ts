// Reference model of ordering, case-insensitive uniqueness and time buckets, as docs/develop describes them.
// It imports nothing, so that a bug in the engine cannot also be a bug in the model.

export type Doc = Readonly<Record<string, unknown>>;

export interface OrderBy {
  readonly field: string;
  readonly direction: "asc" | "desc";
  readonly caseInsensitive?: boolean;
}

/** Sufficient for the letters that the workload uses. */
export function anyCase(text: string): string {
  return text.toUpperCase().toLowerCase();
}

export function isObject(value: unknown): value is Doc {
  return Object.prototype.toString.call(value) === "[object Object]";
}

export function fieldOf(root: unknown, path: string): unknown {
  return path.split(".").reduce((value, name) => (isObject(value) ? value[name] : undefined), root);
}

/** Sorts rows that are given in key order. */
export function inOrder<Row extends { readonly doc: Doc }>(
  rows: readonly Row[],
  order: OrderBy | readonly OrderBy[],
): Row[] {
  const fields = [order].flat();
  const directed = fields.at(-1)?.direction === "desc" ? rows.toReversed() : rows;
  return directed.toSorted((a, b) => fields.reduce((found, one) => found || compareDocs(a.doc, b.doc, one), 0));
}

export function compareDocs(a: Doc, b: Doc, { field, direction, caseInsensitive }: OrderBy): number {
  const [left, right] = [a, b].map((doc) => rankOf(fieldOf(doc, field), caseInsensitive === true));
  if (left === undefined || right === undefined) return Number(left === undefined) - Number(right === undefined);
  const difference = left.type - right.type || left.number - right.number || Buffer.compare(left.bytes, right.bytes);
  return direction === "desc" ? -difference : difference;
}

function rankOf(value: unknown, ignoresCase: boolean): { type: number; number: number; bytes: Uint8Array } | undefined {
  const bytes = new Uint8Array(0);
  if (typeof value === "boolean") return { type: 0, number: Number(value), bytes };
  if (typeof value === "number") return { type: 1, number: value, bytes };
  if (typeof value === "string")
    return { type: 2, number: 0, bytes: Buffer.from(ignoresCase ? anyCase(value) : value) };
  if (value instanceof Date) return { type: 3, number: value.getTime(), bytes };
  return value instanceof Uint8Array ? { type: 4, number: 0, bytes: value } : undefined;
}

/** The key of another row whose `mail` differs from this one's at most in case. */
export function ownerOfMail(rows: ReadonlyMap<string, Doc>, key: string, { mail }: Doc): string | undefined {
  if (typeof mail !== "string") return undefined;
  const isSame = (other: unknown): boolean => typeof other === "string" && anyCase(other) === anyCase(mail);
  return [...rows].find(([other, doc]) => other !== key && isSame(doc.mail))?.[0];
}

/** Names the day, month or year of a time in a time zone. */
export function periodNames(unit: "day" | "month" | "year", timeZone: string): (at: Date) => string {
  const format = new Intl.DateTimeFormat("en", {
    timeZone,
    year: "numeric",
    ...(unit !== "year" && { month: "numeric" }),
    ...(unit === "day" && { day: "numeric" }),
  });
  return (at) => format.format(at);
}
