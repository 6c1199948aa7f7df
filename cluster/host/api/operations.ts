// Service discovery metadata for the operations on rows: a description and the shapes of request and reply.

import { type DataOperationName, dataOperationNames, dataOperations } from "../../../src/protocol/data-operations.js";
import { isQueryOp } from "../../../src/query/decode.js";
import { shapes } from "../../../src/query/request.js";

export interface OperationInfo {
  readonly description: string;
  /** Fields of the body. */
  readonly body: string;
  readonly answer: string;
}

const answers: { readonly [O in DataOperationName]: string } = {
  get: "{row: {key, version, doc} | null}",
  getMany: "{rows: [{key, version, doc} | null]}",
  put: "{version}",
  insert: "{version}",
  update: "{version}",
  change: "{version, doc}",
  delete: "{version}",
  batch: "{versions}",
  scan: "{rows: [{key, version, doc}], cursor: string | null}",
  aggregate: "{groups: [{group, <as>: value}], rowsSeen}",
  watch: "{changes: [{key, version, doc | null}], cursor}",
  deleteRange: "{deleted, cursor: string | null}",
  updateFirst: "{row: {key, version, doc} | null}",
  transact: "{committed}",
  reserve: "{reservation}",
  preview: "{read, row} | {read, rows, cursor, scanned, more} | {read, error}",
  phantoms: "{marks} | {changed}",
};

export const tableOperations: Readonly<Record<string, OperationInfo>> = Object.fromEntries(
  dataOperationNames.map((op) => [
    op,
    { description: dataOperations[op].description, body: fieldsOf(op), answer: answers[op] },
  ]),
);

function fieldsOf(op: string): string {
  const shape = isQueryOp(op) ? shapes[op].shape : {};
  return `{${Object.keys(shape).join(", ")}}`;
}
