// Service discovery metadata for the operations on rows: a description and the shapes of request and reply.

import type * as z from "zod";
import { checkSchemaShape } from "../../../actors/router/queries/check-rows.js";
import { phantomsShape } from "../../../actors/router/queries/phantoms.js";
import { previewShape } from "../../../actors/router/transactions/preview.js";
import { reserveShape } from "../../../actors/router/transactions/reserve.js";
import {
  type DataOperationName,
  dataOperationNames,
  dataOperations,
} from "../../../src/api/protocol/data-operations.js";
import { transactionShape } from "../../../src/data/query/decode-transaction.js";
import { deleteRangeShape } from "../../../src/data/query/delete-range.js";
import { shapes } from "../../../src/data/query/request.js";
import { updateFirstShape } from "../../../src/data/query/update-first.js";
import { updateRangeShape } from "../../../src/data/query/update-range.js";

export interface OperationInfo {
  readonly description: string;
  /** Fields of the body. */
  readonly body: string;
  readonly answer: string;
}

/** The schemas with which routers decode the requests. */
export const requestShapes: { readonly [O in DataOperationName]: z.ZodObject } = {
  ...shapes,
  deleteRange: deleteRangeShape,
  updateRange: updateRangeShape,
  checkSchema: checkSchemaShape,
  transact: transactionShape,
  phantoms: phantomsShape,
  updateFirst: updateFirstShape,
  reserve: reserveShape,
  preview: previewShape,
};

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
  aggregate: "{groups: [{group, <as>: value}], rowsSeen} | {cursor, rowsSeen}",
  watch: "{changes: [{key, version, doc | null}], cursor}",
  deleteRange: "{deleted, cursor: string | null}",
  updateRange: "{updated, cursor: string | null}",
  checkSchema: "{examined, violating, violations: [{key, field, message}], cursor: string | null}",
  updateFirst: "{row: {key, version, doc} | null}",
  transact: "{committed}",
  reserve: "{reservation}",
  preview: "{read, row} | {read, rows, cursor, scanned, more} | {read, error}",
  phantoms: "{marks} | {changed}",
};

export const tableOperations: Readonly<Record<string, OperationInfo>> = Object.fromEntries(
  dataOperationNames.map((op) => [
    op,
    {
      description: dataOperations[op].description,
      body: `{${Object.keys(requestShapes[op].shape).join(", ")}}`,
      answer: answers[op],
    },
  ]),
);
