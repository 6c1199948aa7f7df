// Arithmetic on storage usage: rows, and bytes of keys and documents.

export interface Amount {
  readonly rows: number;
  readonly bytes: number;
}

export const nothing: Amount = { rows: 0, bytes: 0 };

export function plus(a: Amount, b: Amount): Amount {
  return { rows: a.rows + b.rows, bytes: a.bytes + b.bytes };
}

export function minus(a: Amount, b: Amount): Amount {
  return { rows: a.rows - b.rows, bytes: a.bytes - b.bytes };
}

export function larger(a: Amount, b: Amount): Amount {
  return { rows: Math.max(a.rows, b.rows), bytes: Math.max(a.bytes, b.bytes) };
}

/** Negative fields become zero. */
export function positive({ rows, bytes }: Amount): Amount {
  return { rows: Math.max(0, rows), bytes: Math.max(0, bytes) };
}

export const amountFields = ["rows", "bytes"] as const;
