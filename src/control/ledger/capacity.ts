// Keeps the metadata of a control partition small enough for its snapshots, whatever the length of its split keys.

import { limits } from "../../base/config/limits.js";
import { type Fault, fault } from "../../base/kernel/fault.js";
import type { PositionRange } from "../../data/table/table.js";
import { isExtendedSchema } from "../../data/validation/table-schema.js";
import { unsupportedByCluster } from "./node-versions.js";
import type { ClusterView } from "./view.js";

/** The snapshot stream drops its oldest part beyond this number. It must hold a snapshot and its replacement. */
export const snapshotPartsKept = 64;

/** Three quarters of the largest snapshot that can be replaced safely. */
const maxFragmentsMiB = 12;
const bytesBesidesBounds = 100;

/** Why the partition cannot take more fragments with these bounds, if it cannot. */
export function capacityFault(view: ClusterView, added: readonly PositionRange[]): Fault | undefined {
  let bytes = 0;
  for (const { from, to } of [...view.fragments.values(), ...added])
    bytes += bytesBesidesBounds + from.length + (to?.length ?? 0);
  if (bytes <= maxFragmentsMiB * 2 ** 20) return undefined;
  return fault(
    "NOT_POSSIBLE",
    `the fragments and split keys of a control partition are limited to ${maxFragmentsMiB} MiB; merge fragments or drop a table first`,
  );
}

/** Why the table `name` cannot have this schema, if it cannot. */
export function schemaFault(view: ClusterView, name: string, schema: string | null | undefined): Fault | undefined {
  if (schema == null) return undefined;
  const others = [...view.tables.values()].filter((table) => table.name !== name);
  const utf8 = new TextEncoder();
  const bytes = [{ schema }, ...others].reduce((sum, table) => sum + utf8.encode(table.schema ?? "").length, 0);
  const limit = limits.partitionSchemaBytes;
  const what = "a schema with lookahead, a discriminator, further formats or a nested $id";
  if (bytes <= limit)
    return isExtendedSchema(schema) ? unsupportedByCluster(view, "generatedSchemas", what)?.fault : undefined;
  const note = `the schemas of a control partition are limited to ${limit} bytes together; remove or shorten one first`;
  return fault("NOT_POSSIBLE", note, { limit });
}
