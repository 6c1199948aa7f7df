// The history of client operations, which the simulator and live runs record for the checkers.
// - [invokeNs, returnNs] spans from before the request is sent until after the reply is received.
// - `unknown` may take effect at any time after invokeNs, or never; `fail` definitely had no effect.
// - A retried request is a single entry, from its first attempt to its last reply.

/** A row as the checkers see it. Each value is written to a given field only once. */
export interface Row {
  readonly version: number;
  readonly fields: Fields;
}
export type Fields = Readonly<Record<string, string>>;

/** Identifies a row across tables: `table/partition/sort`. */
export type Key = string;

export interface Step {
  readonly key: Key;
  readonly act: "put" | "insert" | "update" | "delete";
  /** Fields written: all of them for put and insert, the changed ones for update. */
  readonly fields: Fields;
  /** The version that the row must have; 0 means that it must not exist. */
  readonly ifVersion?: number;
}

export type Level = "strong" | "bounded" | "any";

export type Input =
  | { readonly op: "get"; readonly key: Key; readonly level: Level; readonly maxStaleMs: number }
  | { readonly op: "getMany"; readonly keys: readonly Key[]; readonly level: Level; readonly maxStaleMs: number }
  /** `maySpan` is set for a batch in a range table, where a split may put its rows into different fragments. */
  | {
      readonly op: "write";
      readonly steps: readonly Step[];
      readonly requestId: string;
      readonly maySpan?: boolean | undefined;
    }
  /** `keys`: all workload keys in the range, in scan order. */
  | { readonly op: "scan"; readonly keys: readonly Key[]; readonly level: Level; readonly maxStaleMs: number }
  | { readonly op: "count"; readonly keys: readonly Key[]; readonly level: Level; readonly maxStaleMs: number };

export type Output =
  | { readonly op: "rows"; readonly rows: readonly (Row | undefined)[] }
  | { readonly op: "versions"; readonly versions: readonly number[] }
  | { readonly op: "scan"; readonly rows: readonly ScannedRow[] }
  | { readonly op: "count"; readonly count: number }
  /** The reason for a failed or unknown outcome. */
  | { readonly op: "fault"; readonly code: string };

export interface ScannedRow extends Row {
  readonly key: Key;
}

export type Ending = "ok" | "fail" | "unknown";

export interface Entry {
  readonly client: number;
  /** Unique in the history. */
  readonly id: number;
  readonly input: Input;
  readonly ending: Ending;
  readonly output: Output;
  readonly invokeNs: number;
  readonly returnNs: number;
  /** Number of requests sent, including retries. */
  readonly tries: number;
}

/** Whether the error describes the state of the row rather than a failure of the cluster. */
export function isRefusal(code: string): boolean {
  return code === "EXISTS" || code === "NOT_FOUND" || code === "CONFLICT";
}
