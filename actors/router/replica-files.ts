// Passes the operations on files (`file-operations.ts`) to a replica, by default the primary.

import type { PeerRequest } from "../../src/api/protocol/peer.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { unsupportedByCluster } from "../../src/control/ledger/node-versions.js";
import { fromBase64 } from "../../src/data/query/base64.js";
import { unknownTable } from "./errors.js";
import type { NodeSurvey } from "./node-survey.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

interface Place {
  readonly table: string;
  readonly id?: number | undefined;
  readonly at: string;
  readonly node?: string | undefined;
}

export function askReplica(
  { tracker, locations, survey }: Services & { readonly survey: NodeSurvey },
  pending: PendingRequest,
  { table: name, id, at, node }: Place,
  requestFor: (fragment: number) => PeerRequest,
): Effects {
  const table = locations.table(name);
  const view = locations.views().find(({ partition }) => partition === table?.partition);
  if (
    table === undefined ||
    view === undefined ||
    table.def.valuesOf !== undefined ||
    table.def.id !== (id ?? table.def.id)
  )
    return tracker.reject(pending, unknownTable(name));
  const unsupported = unsupportedByCluster(view, "clientFiles", "a transfer of files");
  if (unsupported !== undefined) return tracker.reject(pending, unsupported.fault);
  const position = fromBase64(at);
  const fragment = position && locations.fragmentAt(table, position);
  if (fragment === undefined) return tracker.reject(pending, fault("BAD_REQUEST", "at must be a position in base64"));
  if (node !== undefined && !fragment.replicas.some((replica) => replica.node === node))
    return tracker.reject(pending, fault("UNKNOWN_FRAGMENT", `fragment ${fragment.id} is not on that node`));
  return survey.relay(pending, node ?? fragment.primary, requestFor(fragment.id));
}
