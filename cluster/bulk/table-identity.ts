// Tells a bulk writer whether a table still holds the rows that it has written. A name is not enough: the table may be
// in another cluster, have been recreated, or have lost writes in a forced recovery.

import * as z from "zod";
import { fault } from "../../src/base/kernel/fault.js";
import { mayHaveLostWrites } from "../../src/base/kernel/lost-versions.js";
import { type Client, FaultError, type TableInfo } from "../client/index.js";
import { withRetries } from "./retry.js";

export const tableIdentitySchema = z.object({
  clusterCreatedMs: z.number().optional(),
  /** A table's first fragment keeps its id through splits and merges, and no other table gets that id. */
  fragment: z.number(),
  epoch: z.number(),
});
export type TableIdentity = z.output<typeof tableIdentitySchema>;

export async function identifyTable(
  client: Client,
  name: string,
): Promise<{ readonly table: TableInfo; readonly identity: TableIdentity }> {
  const described = await client.cluster.table(name);
  const { id: fragment, epoch } = described.fragments[0] ?? {};
  return { table: described.table, identity: tableIdentitySchema.parse({ ...described, fragment, epoch }) };
}

/** What has happened to the table, if earlier writes may be missing. */
export function lossSince(then: TableIdentity, now: TableIdentity): string | undefined {
  if (then.clusterCreatedMs !== now.clusterCreatedMs) return "is in another cluster";
  if (then.fragment !== now.fragment) return "has been dropped and created again";
  return mayHaveLostWrites(then.epoch, now.epoch) ? "may have lost writes in a forced recovery" : undefined;
}

/** Call after the last write. */
export async function confirmTable(client: Client, name: string, identity: TableIdentity): Promise<void> {
  const loss = lossSince(identity, (await withRetries(() => identifyTable(client, name))).identity);
  if (loss !== undefined)
    throw new FaultError(fault("NOT_POSSIBLE", `table ${name} ${loss}, so rows may be missing; repeat the command`));
}
