// The kinds of requests that a caller sends, and their conversion to calls of the client library.

import type { FaultError, Table, TransactionStep, TransactionTable } from "../../../cluster/client/index.js";
import type { Feature } from "./features.js";
import type { Read, Step } from "./model.js";
import type { Tenant, TestTable } from "./scenario.js";
import { libraryStep, type StepSource } from "./steps.js";

export type Action =
  | "get"
  | "getMany"
  | "scan"
  | "write"
  | "batch"
  | "transact"
  | "elect"
  | "bulk"
  | "function"
  | "snapshot"
  | "scanAndWrite"
  | "writeAndRead"
  | "updateFirst";

/** The feature that enables each optional action. */
export const actionFeatures: Readonly<Partial<Record<Action, Feature>>> = {
  batch: "batches",
  transact: "transactions",
  elect: "transactions",
  bulk: "bulk",
  function: "functions",
  snapshot: "functions",
  scanAndWrite: "functions",
  writeAndRead: "functions",
  updateFirst: "transactions",
};

export interface CallerOptions {
  readonly name: string;
  readonly kind: "library" | "plain";
  /** `restricted` may only read one of the tables; `throttled` has a rate quota. */
  readonly user: "restricted" | "throttled" | undefined;
  readonly tenant: Tenant;
  readonly source: StepSource;
  readonly actions: readonly Action[];
  /** The caller only moves a flag among the rows of the first table, and scans for the flagged row. */
  readonly isElection: boolean;
  /** The tables that the caller can use, if not all. */
  readonly tables?: readonly TestTable[];
}

/** The request in progress. */
export interface Request {
  readonly action: Action;
  readonly label: string;
  readonly tables: readonly TestTable[];
  readonly startMs: number;
  readonly deadlineMs: number;
  reads: readonly Read[];
  steps: readonly Step[];
}

/** The function conflicted with other writers until its deadline. */
export function isExhausted({ code, detail }: FaultError): boolean {
  return code === "CONFLICT" && detail.attempts !== undefined;
}

export function tableOf({ tables }: Request, step: Step): TestTable {
  const table = tables.find(({ id }) => id === step.table);
  if (table === undefined) throw new Error(`${step.table} was recreated during a request`);
  return table;
}

export function librarySteps(request: Request): TransactionStep[] {
  return request.steps.map((step) => libraryStep(tableOf(request, step), step));
}

export function sendStep(target: Table | TransactionTable, step: TransactionStep, more: object): Promise<unknown> {
  const positional = ["table", "op", "key", "doc", "patch", "change"];
  const options = {
    ...Object.fromEntries(Object.entries(step).filter(([name]) => !positional.includes(name))),
    ...more,
  };
  switch (step.op) {
    case "put":
    case "insert":
      return target[step.op](step.key, step.doc, options);
    case "update":
      return target.update(step.key, step.patch, options);
    case "change":
      return target.change(step.key, step.change, options);
    case "delete":
      return target.delete(step.key, options);
    case "check":
      throw new Error("check exists only in a list of steps");
  }
}
