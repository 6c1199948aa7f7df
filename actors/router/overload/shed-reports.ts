// Collects the demand that was shed here, until a message to the node concerned can carry it.
// - Only operations that no node has seen are reported, because nodes count their own rejections.
// - A late retry is deducted, because its node has already counted it as unserved, and will count it again.
// - A report is sent at most once. If its message is lost, so is the report.

import type { NodeId } from "../../../src/base/names/subjects.js";
import { maxShedPerOperation, type ShedDemand } from "../../../src/data/query/exec-options.js";
import { kindOf } from "../../../src/prediction/load/kinds.js";
import { noTenant } from "../../../src/prediction/load/tenant-group.js";
import type { Call } from "../call.js";
import type { Target } from "./targets.js";

interface Entry extends ShedDemand {
  readonly table: string;
  readonly sinceMs: number;
  count: number;
}

/** Counts accumulate for this long, so that most messages carry no report. */
const minAgeMs = 100;
/** Older counts would be attributed to the wrong sample. */
const maxAgeMs = 3000;
const maxEntries = 4096;
const maxEntriesPerMessage = 256;
/** Beyond this many entries for a node, further tenants are reported as their client group. */
const maxTenantEntries = 128;

export class ShedReports {
  private readonly nodes = new Map<NodeId, Map<string, Entry>>();
  private readonly rateLimitedMs = new Map<string, number>();

  /** Demand beyond a group's or tenant's configured rate is not load. */
  noteRateLimit(group: string, nowMs: number): void {
    if (this.rateLimitedMs.size >= maxEntries) this.rateLimitedMs.clear();
    this.rateLimitedMs.set(group, nowMs);
  }

  add(
    { node, table, fragment, kind, count }: Target,
    caller: string,
    bySender: boolean,
    nowMs: number,
    tenant = noTenant,
  ): void {
    if (this.isRateLimited(caller, nowMs) || this.isRateLimited(tenant, nowMs)) return;
    let entries = this.nodes.get(node);
    if (entries === undefined) {
      entries = new Map();
      this.nodes.set(node, entries);
    }
    const prefix = `${fragment} ${kind} ${bySender} `;
    const group =
      tenant !== noTenant && (entries.size < maxTenantEntries || entries.has(prefix + tenant)) ? tenant : caller;
    const key = prefix + group;
    const entry = entries.get(key);
    if (entry !== undefined) entry.count += count;
    else if (entries.size < maxEntries)
      entries.set(key, { table, fragment, kind, group, bySender, count, sinceMs: nowMs });
  }

  addCall(call: Call, nowMs: number): void {
    if (!call.reachedNode) this.countCall(call, 1, nowMs);
  }

  /** Deducts a late retry from the counts that follow. */
  retractCall(call: Call, nowMs: number): void {
    call.retryByMs = Number.POSITIVE_INFINITY;
    this.countCall(call, -1, nowMs);
  }

  private countCall({ node, fragment, operation, tenant }: Call, count: number, nowMs: number): void {
    if (fragment === undefined) return;
    const kind = kindOf(operation.opFor(fragment));
    const target = { node, table: operation.table.def.name, fragment: fragment.id, kind, count };
    this.add(target, operation.group, false, nowMs, tenant);
  }

  /** How long the call waited for its node. A wait for a rate is not load either. */
  queuedMsOf({ queuedMs, group, member }: Call, nowMs: number): number {
    return queuedMs === 0 || this.isRateLimited(group, nowMs) || this.isRateLimited(member, nowMs) ? 0 : queuedMs;
  }

  isRateLimited(group: string, nowMs: number): boolean {
    return nowMs - (this.rateLimitedMs.get(group) ?? Number.NEGATIVE_INFINITY) < maxAgeMs;
  }

  /** Removes the counts for a message of `operations` to carry. A client may report only on the message's `table`. */
  take(node: NodeId, table: string | undefined, operations: number, nowMs: number): ShedDemand[] | undefined {
    const entries = this.nodes.get(node);
    if (entries === undefined) return undefined;
    const taken: ShedDemand[] = [];
    let allowance = operations * maxShedPerOperation;
    for (const [key, entry] of entries) {
      const ageMs = nowMs - entry.sinceMs;
      if (ageMs < minAgeMs || allowance === 0 || taken.length === maxEntriesPerMessage) break;
      if (entry.count > 0 && ageMs <= maxAgeMs && (table === undefined || table === entry.table)) {
        const count = Math.min(allowance, entry.count);
        taken.push({ ...entry, count });
        allowance -= count;
        entry.count -= count;
      }
      if (entry.count === 0 || ageMs > maxAgeMs) entries.delete(key);
    }
    if (entries.size === 0) this.nodes.delete(node);
    return taken.length === 0 ? undefined : taken;
  }
}
