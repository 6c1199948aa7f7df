// Support. Owns how a process says what it knows beyond version 0.1: its incarnation ends with letters that no earlier version draws.
// - A node without transactions would pass over who holds a row, and write rows without their unique values: neither begins while one is there.
// - A node without shared subjects could not follow the log: no fragment shares while one is there.

const transactionsSign = "v";
const sharingSign = `s${transactionsSign}`;

/** Of a process of this version. */
export function withSupport(incarnation: string): string {
  return incarnation + sharingSign;
}

export function withTransactions(incarnation: string): string {
  return incarnation + transactionsSign;
}

export function knowsTransactions(incarnation: string): boolean {
  return incarnation.endsWith(transactionsSign);
}

export function knowsSharing(incarnation: string): boolean {
  return incarnation.endsWith(sharingSign);
}
