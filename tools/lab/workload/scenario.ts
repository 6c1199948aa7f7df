// The tables and tenants of one run, drawn from its seed. No request involves two tenants, so that each tenant's
// history can be checked on its own; tenants still share tables, fragments and indexes.

import type { CreateTableOptions, Key } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { Feature } from "./features.js";
import type { Operation, QuotaRule } from "./model.js";

export interface Tenant {
  readonly name: string;
  /** The tenant's keys, of the form `tenant/partition/name`. Every table uses the same keys. */
  readonly keys: readonly string[];
  readonly isBulk: boolean;
  readonly history: Operation[];
  readonly quotas: QuotaRule[];
}

export class TestTable {
  /** How often the table was dropped. */
  generation = 0;
  /** False from the start of a drop until the table exists again. */
  isOpen = true;
  /** Requests and operator actions in progress. */
  users = 0;
  /** Until this time, a request that got no reply may still be executed. */
  unsettledUntilMs = 0;

  constructor(
    readonly definition: CreateTableOptions,
    readonly hasSortKey: boolean,
  ) {}

  get name(): string {
    return this.definition.name;
  }

  /** In the model, a recreated table is a different table. */
  get id(): string {
    return `${this.name}#${this.generation}`;
  }

  key(text: string): Key {
    return keyOf(text, this.hasSortKey);
  }
}

export const tableNames = ["mixed-a", "mixed-b", "mixed-c"] as const;
/** A restricted writer may only read this table. */
export const readOnlyTable = tableNames[1];
/** The table that is dropped and recreated. */
export const droppedTable = tableNames[2];

/** With tenant keys and rate quotas, this tenant has a rate of its own. */
export const throttledTenant = "t2";

const smallTenants = 3;
const bulkRowBytes = 450;

function keyOf(text: string, hasSortKey: boolean): Key {
  const cut = text.lastIndexOf("/");
  return hasSortKey ? [text.slice(0, cut), text.slice(cut + 1)] : text;
}

export function keyText(key: Key): string {
  return [key].flat().join("/");
}

export function pick<T>(random: Random, list: readonly T[]): T {
  if (list.length === 0) throw new Error("cannot pick from an empty list");
  return list[random.below(list.length)] as T;
}

export function drawTenants(random: Random, features: readonly Feature[], batchBytes: number): Tenant[] {
  const tenant = (name: string, count: number, keyLength: number): Tenant => {
    const keys = Array.from({ length: count }, (_, at) =>
      `${name}/${at % 3}/${at}`.padEnd(at < 2 ? 0 : keyLength, "_"),
    );
    return { name, keys, isBulk: keyLength > 0, history: [], quotas: [] };
  };
  const tenants = Array.from({ length: smallTenants }, (_, at) => tenant(`t${at}`, 2 + random.below(7), 0));
  if (!features.includes("bulk")) return tenants;
  return [...tenants, tenant("t1bulk", Math.floor(batchBytes / bulkRowBytes), 20 + random.below(280))];
}

export function drawTables(random: Random, features: readonly Feature[], tenants: readonly Tenant[]): TestTable[] {
  return tableNames.slice(0, features.includes("drop") ? 3 : 2).map((name, at) => {
    const hasPartitions = features.includes("partitionSplits") && at < 2;
    const hasSortKey = random.next() < 0.3 || hasPartitions;
    const cuts = new Set(Array.from({ length: random.below(4) }, () => pick(random, pick(random, tenants).keys)));
    const layout =
      random.next() < 0.5 || hasPartitions
        ? { fragments: cuts.size + 1 }
        : ({ partitioning: "range", splitAt: [...cuts].sort().map((cut) => keyOf(cut, hasSortKey)) } as const);
    const key = hasSortKey ? ({ partition: "string", sort: "string" } as const) : "string";
    const ttl = features.includes("ttl") && random.next() < 0.3 ? { ttlMs: pick(random, [3000, 86_400_000]) } : {};
    // The second table has no tenant key, so that batches and transactions mix both kinds.
    const tenancy = features.includes("tenants") && at !== 1 ? ({ tenantKey: "prefix:/" } as const) : {};
    return new TestTable({ name, key, ...layout, ...ttl, ...tenancy }, hasSortKey);
  });
}
