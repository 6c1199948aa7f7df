// Declares the operations on rows, `foreshard.query.<table>.<name>`. Routing, permissions, discovery and the JSON
// Schemas all use this list.

export interface DataOperation {
  /** The permission that the caller needs on the table. */
  readonly access: "read" | "write";
  /** One sentence for discovery. */
  readonly description: string;
}

export const dataOperations = {
  get: { access: "read", description: "one row by key" },
  getMany: { access: "read", description: "several rows by key, in the order of the keys" },
  put: { access: "write", description: "insert or replace a row" },
  insert: { access: "write", description: "insert a row; fails if the key exists" },
  update: { access: "write", description: "merge a patch into a row (RFC 7386)" },
  change: { access: "write", description: "apply atomic field operations to a row, such as increment or append" },
  delete: { access: "write", description: "delete a row" },
  batch: { access: "write", description: "apply several writes to one table atomically" },
  scan: { access: "read", description: "rows of a range, in pages" },
  aggregate: { access: "read", description: "count, sum, min, max, avg over a range, in groups" },
  watch: { access: "read", description: "changes after a cursor, or from now on; waits for the first" },
  deleteRange: { access: "write", description: "delete the matching rows of a range, in steps" },
  updateRange: { access: "write", description: "update each matching row of a range once, in steps" },
  checkSchema: { access: "read", description: "the rows that violate the table's schema, in steps" },
  updateFirst: { access: "write", description: "update the first matching row that is not locked, and return it" },
  transact: { access: "write", description: "apply writes and check conditions atomically" },
  reserve: { access: "write", description: "make other writers of some rows wait briefly, for a transaction" },
  preview: { access: "read", description: "a row or page as it would be after some writes" },
  phantoms: { access: "read", description: "whether rows were written in a range since an earlier request" },
} as const satisfies Readonly<Record<string, DataOperation>>;

export type DataOperationName = keyof typeof dataOperations;

export const dataOperationNames = Object.keys(dataOperations) as readonly DataOperationName[];

export function isDataOperation(name: string): name is DataOperationName {
  return Object.hasOwn(dataOperations, name);
}

export function dataOperationsWith(access: DataOperation["access"]): readonly DataOperationName[] {
  return dataOperationNames.filter((name) => dataOperations[name].access === access);
}
