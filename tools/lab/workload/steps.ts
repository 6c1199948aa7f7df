// Draws the writes of one tenant, and converts them to the arguments of the client library.

import type { TransactionStep } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { Doc, Filter, Step } from "./model.js";
import { never, type Run } from "./run.js";
import { pick, type Tenant, type TestTable } from "./scenario.js";

export const uniqueFields = ["mail", "nick"] as const;
export const maxTtlMs = 6000;
/** Absolute expiry times are multiples of this, so that many rows expire at once. */
const expiryGridMs = 2000;
/** Upper bound for a bulk row without its key and padding. */
const rowOverheadBytes = 64;

export class StepSource {
  /** The last version that was read of each row. It outlives a drop of the table, as a cached one would. */
  readonly versions = new Map<string, NonNullable<Step["ifVersion"]>>();
  private readonly ops: readonly Step["op"][];
  private readonly ttlShare: number;
  private readonly conditionShare: number;
  private readonly hasLists: boolean;
  private readonly unindexedClashShare: number;
  private stamps = 0;

  constructor(
    private readonly run: Run,
    private readonly tenant: Tenant,
    private readonly random: Random,
  ) {
    const optional = (["insert", "update", "delete"] as const).filter(() => random.next() < 0.75);
    this.ops = ["put", ...optional, ...(run.has("counters") ? (["change"] as const) : [])];
    this.ttlShare = run.has("ttl") ? pick(random, tenant.isBulk ? [0, 0.5, 0.9, 0.9] : [0, 0.1, 0.5, 0.9]) : 0;
    this.conditionShare = pick(random, [0, 0.1, 0.3]);
    this.hasLists = run.random.fork("lists").next() < 0.3;
    this.unindexedClashShare = pick(random, [0, 0, 0.01, 0.3]);
  }

  step(table: TestTable, op = pick(this.random, this.ops), key = pick(this.random, this.tenant.keys)): Step {
    const { random } = this;
    const common = { table: table.id, key, op, ...(op === "insert" ? {} : this.condition(table, key)) };
    if (op === "delete" || op === "check") return common;
    const write = { ...common, ...this.expiry() };
    const doc = { ...this.identity(), flag: random.next() < 0.4, ...this.uniqueValues(table, key) };
    if (op === "put" || op === "insert") return { ...write, doc: { ...doc, n: random.below(5) } };
    const upsert = random.next() < 0.5;
    if (op === "update") return { ...write, doc, upsert };
    const n = random.next() < 0.5 ? { add: 1 + random.below(3) } : { add: -1, min: 0 };
    return { ...write, upsert, change: { tenant: { set: doc.tenant }, stamp: { set: doc.stamp }, n } };
  }

  /** Two to four steps, of which at least one writes; a key may occur more than once. */
  several(tables: readonly TestTable[], checkShare = 0): Step[] {
    const { random } = this;
    return Array.from({ length: 2 + random.below(3) }, (_, at) =>
      this.step(pick(random, tables), at !== 1 && random.next() < checkShare ? "check" : undefined),
    );
  }

  batch(table: TestTable): Step[] {
    return this.several([table]);
  }

  /** Sets `flag` on exactly one row. Few states are valid afterwards, so a torn read cannot pass for one of them. */
  elect(table: TestTable): Step[] {
    const winner = pick(this.random, this.tenant.keys);
    return this.tenant.keys.map((key): Step => {
      return { table: table.id, key, op: "update", upsert: true, doc: { ...this.identity(), flag: key === winner } };
    });
  }

  /** Writes that come close to the size limit, one of them to `other`. Updates make rows larger than the request. */
  bulk(table: TestTable, other: TestTable): Step[] {
    const { random, tenant } = this;
    const keys = tenant.keys.filter((_, at) => at < 2 || random.next() < 0.9);
    const rowBytes = (this.run.env.batchBytes * (1 - random.next() ** 2 * 0.7)) / keys.length;
    const odd = random.below(2);
    // Updates of many rows that may just have expired would have too many possible results to check.
    const expiry = this.ttlShare === 0 ? { expiresAtMs: null } : this.expiry();
    const isUpdate = this.ttlShare === 0 && random.next() < 0.5;
    const op = isUpdate ? ({ op: "update", upsert: true } as const) : ({ op: "put" } as const);
    return keys.map((key, at) => {
      const doc = {
        ...this.identity(),
        [isUpdate ? "more" : "pad"]: "_".repeat(Math.max(0, rowBytes - key.length - rowOverheadBytes)),
      };
      return { table: (at === odd ? other : table).id, key, ...op, doc, ...expiry };
    });
  }

  filter(): Filter {
    const { random, tenant } = this;
    const byValue = { [pick(random, uniqueFields)]: pick(random, tenant.keys) };
    const filters = tenant.isBulk ? [{}] : [{}, { flag: true }, { flag: true }, { n: random.below(5) }, byValue];
    return { ...pick<Filter>(random, filters), tenant: tenant.name };
  }

  identity(): { readonly tenant: string; readonly stamp: string } {
    return { tenant: this.tenant.name, stamp: `${this.tenant.name}.${++this.stamps}` };
  }

  private condition(table: TestTable, key: string): Pick<Step, "if" | "ifVersion"> {
    const { random } = this;
    if (random.next() >= this.conditionShare) return {};
    if (random.next() < 0.4) return { if: { flag: random.next() < 0.5 } };
    return { ifVersion: this.versions.get(`${table.name} ${key}`) ?? { version: 0, stamp: undefined } };
  }

  private expiry(): Pick<Step, "ttlMs" | "expiresAtMs"> {
    const { random } = this;
    if (random.next() >= this.ttlShare) return {};
    const ttlMs = 50 + Math.floor(random.next() ** 3 * (maxTtlMs - expiryGridMs - 50));
    const expiresAtMs = Math.ceil((this.run.now() + ttlMs) / expiryGridMs) * expiryGridMs;
    return pick(random, [{ ttlMs }, { ttlMs }, { ttlMs }, { expiresAtMs }, { expiresAtMs }, { expiresAtMs: null }]);
  }

  /** Without an index a row nearly always takes its own key as the value, so that most index builds can succeed. */
  private uniqueValues(table: TestTable, key: string): Doc {
    const { random, run, tenant } = this;
    const doc: Record<string, unknown> = {};
    for (const field of uniqueFields) {
      if (!run.has("unique") || random.next() < 0.3) continue;
      const rule = run.unique.findLast((one) => one.table === table.id && one.field === field);
      const clashShare = rule?.possible.endMs === never ? 0.5 : this.unindexedClashShare;
      const value = (): string => (random.next() < clashShare ? pick(random, tenant.keys) : key);
      doc[field] = this.hasLists ? pick(random, [value(), null, [value(), value()]]) : value();
    }
    return doc;
  }
}

/** Converts a step to the client library's format, copying its document. */
export function libraryStep(table: TestTable, { key, doc, ifVersion, expiresAtMs, ...rest }: Step): TransactionStep {
  return {
    ...rest,
    table: table.name,
    key: table.key(key),
    ...(doc === undefined ? {} : { [rest.op === "update" ? "patch" : "doc"]: { ...doc } }),
    ...(ifVersion === undefined ? {} : { ifVersion: ifVersion.version }),
    ...(expiresAtMs === undefined ? {} : { expiresAt: expiresAtMs === null ? null : new Date(expiresAtMs) }),
  } as TransactionStep;
}
