// Parses booleans as written by JSON, Excel, pandas and PostgreSQL.

const spellings: ReadonlyMap<string, boolean> = new Map([
  ...["true", "t", "yes", "y", "on", "1"].map((word) => [word, true] as const),
  ...["false", "f", "no", "n", "off", "0"].map((word) => [word, false] as const),
]);

/** Returns undefined if `text` is not a boolean. */
export function readBoolean(text: string): boolean | undefined {
  return spellings.get(text.trim().toLowerCase());
}
