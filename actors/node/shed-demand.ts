// Adds the demand that routers and clients have shed to this node's load, and tracks senders that are saturated.
// A client can report only for its own group or a tenant, for the table of its request, and in proportion to what it sends.

import type { SaturatedSender } from "../../src/control/health/signals.js";
import type { ExecRequest } from "../../src/data/query/exec.js";
import { maxShedPerOperation, type ShedDemand } from "../../src/data/query/exec-options.js";
import { addUnserved, type Cell } from "../../src/prediction/load/counter.js";
import { loadKinds } from "../../src/prediction/load/kinds.js";

const maxSenders = 32;

export class ShedDemandMeter {
  /** Senders that were saturated in the last sample interval. */
  senders: SaturatedSender[] = [];
  private readonly counts = { router: new Map<string, number>(), client: new Map<string, number>() };

  /** `clientGroup` is undefined for a router. `cellOf` returns no cell for a fragment that the sender may not use. */
  record(
    { shed = [], router = "unknown", parts }: ExecRequest,
    clientGroup: string | undefined,
    cellOf: (fragment: number, group: string, demand: ShedDemand) => Cell | undefined,
  ): void {
    const counts = clientGroup === undefined ? this.counts.router : this.counts.client;
    const name = clientGroup ?? router;
    let allowance = maxShedPerOperation * parts.reduce((sum, { ops }) => sum + ops.length, 0);
    for (const demand of shed) {
      const { fragment, group, kind, count, bySender } = demand;
      if (kind >= loadKinds.length || count > allowance) continue;
      const cell = cellOf(fragment, clientGroup ?? group, demand);
      if (cell === undefined) continue;
      allowance -= count;
      addUnserved(cell, kind, count, 0);
      if (bySender && (counts.has(name) || counts.size < maxSenders)) counts.set(name, (counts.get(name) ?? 0) + count);
    }
  }

  closeInterval(spanMs: number): void {
    this.senders = [];
    for (const kind of ["router", "client"] as const) {
      for (const [name, count] of this.counts[kind])
        this.senders.push({ kind, name, shedQps: (1000 * count) / Math.max(1, spanMs) });
      this.counts[kind].clear();
    }
  }
}
