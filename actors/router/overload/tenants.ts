// Finds the tenant of a request before it is decoded.
// The result only decides the order of service here. Nodes derive the tenant of each operation themselves.

import { credentialOf } from "../../../src/api/tenant/credential.js";
import { isFields } from "../../../src/base/kernel/fields.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { decodeKeyValue } from "../../../src/data/table/key.js";
import type { TableDef } from "../../../src/data/table/table.js";
import { tenantOfKey } from "../../../src/data/table/tenant.js";
import { noTenant, type TenantGroup, tenantGroup } from "../../../src/prediction/load/tenant-group.js";
import { clusterTable, type QuerySubject } from "../query-subject.js";

const maxCachedUsers = 1024;

export class TenantTables {
  private readonly tables = new Map<string, TableDef>();
  private readonly users = new Map<string, TenantGroup>();

  update(views: readonly ClusterView[]): void {
    this.tables.clear();
    for (const { tables } of views)
      for (const table of tables.values()) if (table.tenantKey !== undefined) this.tables.set(table.name, table);
  }

  /** Whether a query with this subject may belong to a tenant. */
  covers({ table }: QuerySubject): boolean {
    return this.tables.size > 0 && (table === clusterTable || this.tables.has(table));
  }

  /** The tenant that a user is confined to by a tenant credential, or `noTenant`. */
  tenantOfUser(user: string): TenantGroup {
    let tenant = this.users.get(user);
    if (tenant === undefined) {
      if (this.users.size >= maxCachedUsers) this.users.clear();
      tenant = tenantGroup(credentialOf(user)?.tenant);
      this.users.set(user, tenant);
    }
    return tenant;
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
