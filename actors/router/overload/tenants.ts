// Finds the tenant of a request before it is decoded, and limits one tenant's share of the requests in flight.
// The result only decides the order of service here. Nodes derive the tenant of each operation themselves.

import { isFields } from "../../../src/kernel/fields.js";
import type { ClusterView } from "../../../src/ledger/view.js";
import { noTenant, type TenantGroup, tenantGroup } from "../../../src/load/tenant-group.js";
import { decodeKeyValue } from "../../../src/table/key.js";
import type { TableDef } from "../../../src/table/table.js";
import { tenantOfKey } from "../../../src/table/tenant.js";
import { clusterTable, type QuerySubject } from "../query-subject.js";

export class TenantTables {
  private readonly tables = new Map<string, TableDef>();

  update(views: readonly ClusterView[]): void {
    this.tables.clear();
    for (const { tables } of views)
      for (const table of tables.values()) if (table.tenantKey !== undefined) this.tables.set(table.name, table);
  }

  /** Whether a query with this subject may belong to a tenant. */
  covers({ table }: QuerySubject): boolean {
    return this.tables.size > 0 && (table === clusterTable || this.tables.has(table));
  }

  /** A query with several keys is attributed to the tenant of the first. */
  tenantOf(subject: QuerySubject, body: unknown): TenantGroup {
    if (!this.covers(subject) || !isFields(body)) return noTenant;
    const step: unknown = Array.isArray(body.ops) ? body.ops[0] : body;
    if (!isFields(step)) return noTenant;
    const table = this.tables.get(typeof step.table === "string" ? step.table : subject.table);
    if (table?.tenantKey === undefined) return noTenant;
    const key: unknown = Array.isArray(step.keys) ? step.keys[0] : step.key;
    // A prefix names a tenant only if it includes the separator or a whole element.
    const prefix = table.tenantKey !== "partition" || Array.isArray(step.prefix) ? step.prefix : undefined;
    const given: unknown = (Array.isArray(key) ? key[0] : key) ?? step.partition ?? prefix;
    if (given === undefined) return noTenant;
    const partition = decodeKeyValue(table.key.partition, given, "the partition key");
    return partition.ok ? tenantGroup(tenantOfKey(table.tenantKey, partition.value)) : noTenant;
  }
}

/** A tenant may hold this many times the free slots, so some stay free (Choudhury and Hahne, 1998). */
const slotsPerFreeSlot = 8;
/** A tenant with less than this share of the slots is never held back. */
const lightShare = 1 / 32;

/** The requests in flight of one client group's tenants. */
export class TenantSlots {
  private readonly held = new Map<TenantGroup, number>();

  constructor(private readonly slots: number) {}

  /** `used`: the requests in flight of the whole group. */
  hasRoom(tenant: TenantGroup, used: number): boolean {
    const held = this.held.get(tenant) ?? 0;
    return held < this.slots * lightShare || held < slotsPerFreeSlot * (this.slots - used);
  }

  count(tenant: TenantGroup, sign: 1 | -1): void {
    const held = (this.held.get(tenant) ?? 0) + sign;
    if (held === 0) this.held.delete(tenant);
    else this.held.set(tenant, held);
  }
}
