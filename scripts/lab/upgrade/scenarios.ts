// Features that the combined workload avoids until the last 0.2 process has stopped, because they are defective in 0.2
// even without an upgrade. Some defects need two features together, so two scenarios each exercise one of the pair.

import type { Deferrable } from "../combined/features.js";

/** Maps each postponed feature to the defect in release 0.2 that affects it. */
export type Deferrals = Readonly<Partial<Record<Deferrable, string>>>;

const always: Deferrals = {
  bulk: "a transaction near the size limit can be applied in part",
  drop: "dropping a table can undo a transaction's writes to other tables",
  spanningBatches: "a batch that spans fragments is rejected",
  plainFunctions: "routers lack the phantom check, which only the library's own router needs",
  fullTransactions: "a function cannot scan and write or read its own writes, and there is no updateFirst",
  merge: "a merge ends watches that lag, and expired rows are not deleted after it",
  alter: "tables cannot be altered",
  ordered: "scans have no orderBy",
  calendar: "there is no calendar of special days",
  repeatedKeys: "a transaction can insert one key twice",
  racingWrites: "the change feed shows only the last write of a row in one log record",
  startingRouters: "a router that has just started reports a cluster without nodes",
  tenants: "tables have no tenant key",
  tightQuotas: "locks are charged to a quota as rows",
};

export const scenarios = {
  unique: {
    ...always,
    ttl: "expired rows break splits, merges and unique indexes",
    rateQuota: "a throttled write with a unique value can be applied although it is rejected",
    uniqueNulls: "null values conflict in a unique index",
  },
  ttl: {
    ...always,
    unique: "an index that is built over expired rows admits duplicates",
    expiringCommits: "the change feed omits a transaction's write that expires before the commit is logged",
    split: "a split while rows expire loses writes",
  },
} satisfies Record<string, Deferrals>;
