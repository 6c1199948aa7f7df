// Outgoing headers as text, which is much cheaper to build than the NATS library's objects.

import type { MsgHdrs } from "nats";

/** Zero or more lines of printable ASCII, each of the form `Name: value\r\n`. */
export type HeaderLines = string;

export const statusLine = "NATS/1.0\r\n";

/** The caller must have validated the name and the value. */
export function headerLine(name: string, value: string | number): HeaderLines {
  return `${name}: ${value}\r\n`;
}

/** The complete header block; empty if there are no lines. */
export function headerBlockOf(lines: HeaderLines): string {
  return lines === "" ? "" : `${statusLine}${lines}\r\n`;
}

/** Options for the library's `publish` and `respond`, which only call `encode`. */
export function headerOptionsOf(lines: HeaderLines): { readonly headers?: MsgHdrs } {
  if (lines === "") return {};
  const block = Buffer.from(headerBlockOf(lines));
  return { headers: { encode: () => block } as unknown as MsgHdrs };
}
