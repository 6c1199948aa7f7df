// Builds the ledger events in which release 0.2 stored table settings and quotas, to test their reader.

import type { LedgerEvent } from "../../src/control/ledger/event.js";

const pieceLength = 250;

export function settingsText(table: number, settings: object | undefined): LedgerEvent[] {
  return pieces(2 ** 32 + 1024 * table, settings);
}

export function quotaText(slot: number, quota: object | undefined): LedgerEvent[] {
  return pieces(2 ** 50 + 64 * slot, quota);
}

/** The text is followed by enough empty pieces to erase any earlier one of these tests. */
function pieces(first: number, value: object | undefined): LedgerEvent[] {
  const text = value === undefined ? "" : JSON.stringify(value);
  return Array.from({ length: 8 }, (_, at) => ({
    kind: "logStreamSeen",
    group: first + at,
    created: text.slice(at * pieceLength, (at + 1) * pieceLength),
  }));
}
