// Keeps the metadata of a control partition small enough for its snapshots, whatever the length of its split keys.

import { type Fault, fault } from "../kernel/fault.js";
import type { PositionRange } from "../table/table.js";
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
