// Tries a public limit just under, at and just over its value. The first two must succeed, the third must be rejected
// for good, and writes of other rows that travel in the same messages must not be affected.

import { type Client, FaultError } from "../../../cluster/client/index.js";
import { pick } from "../workload/scenario.js";
import { allEnded, times } from "./sequences.js";
import type { Context } from "./testbed.js";
import type { TrackedTable } from "./tracked-table.js";

/** The limits of one group share a table, which `workloads.ts` prepares. */
export type Group = "keys" | "documents" | "requests" | "queries" | "definitions" | "metadata" | "tables" | "fragments";

export interface Probe extends Context {
  readonly table: TrackedTable;
  readonly client: Client;
  /** Starts writes of other rows. Call it in the same turn of the event loop as the write under test. */
  addNeighbours(): void;
}

/** Sends a request of the given size, and checks the reply if it is accepted. Sizes are tried in ascending order. */
export type Attempt = (probe: Probe, size: number) => Promise<unknown>;

export interface Boundary {
  readonly group: Group;
  /** The ways in which a client can reach the limit, by name. */
  readonly attempts: Readonly<Record<string, Attempt>>;
}

export async function probeBoundary(
  context: Context,
  table: TrackedTable,
  { name, limit, attempts }: Boundary & { readonly name: string; readonly limit: number },
): Promise<void> {
  const { bed, random } = context;
  for (const [way, attempt] of Object.entries(attempts))
    for (const size of [limit - 1, limit, limit + 1]) {
      const client = pick(random, [bed.db, bed.db, bed.plain]);
      const subject = `${table.name}, ${name} ${size} by ${way} (${client === bed.db ? "library" : "plain"})`;
      const neighbours: Promise<boolean>[] = [];
      const write = () => allEnded(times(4, () => table.put(table.row(), client)));
      const addNeighbours = () =>
        void neighbours.push(bed.verdicts.check("replies", `writes beside ${subject}`, write));
      const send = () => attempt({ ...context, table, client, addNeighbours }, size);
      await bed.verdicts.check("limits", subject, () => (size <= limit ? send() : expectRejection(send())));
      await Promise.all(neighbours);
    }
}

/** Returns false if the request was rejected as invalid or too large, and rethrows every other error. */
export async function isAccepted(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return true;
  } catch (error) {
    if (error instanceof FaultError && /^BAD_|TOO_(LARGE|DEEP|MANY)|^NOT_POSSIBLE$/.test(error.code)) return false;
    throw error;
  }
}

async function expectRejection(request: Promise<unknown>): Promise<void> {
  if (await isAccepted(request)) throw new Error("it was accepted");
}
