// The result type of text parsers: a value or a short reason for failure, which the caller turns into a fault.

export type Parsed<T> = { readonly ok: true; readonly value: T } | ParseError;
export interface ParseError {
  readonly ok: false;
  /** The cause and remedy, without the file name. */
  readonly why: string;
}

export function parsed<T>(value: T): Parsed<T> {
  return { ok: true, value };
}

export function parseError(why: string): ParseError {
  return { ok: false, why };
}
