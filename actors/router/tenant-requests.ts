// Prepares the requests of tenant credentials. The nodes enforce which rows they reach (`src/api/tenant/access.ts`), so the
// router only rejects what never gets to a node, and keeps tenants apart in what it adds itself.
// - Only operations on rows are allowed, because all others describe the whole cluster.
// - Each tenant has its own request ids, so it cannot collide with another's, or learn which ones are in use.
// - An error never names a row of another tenant.

import { dataOperations, isDataOperation } from "../../src/api/protocol/data-operations.js";
import { transactOp } from "../../src/api/protocol/transaction-scope.js";
import {
  explainDenied,
  malformedCredential,
  otherTenantFault,
  readOnlyFault,
  tableFault,
  uncoveredFault,
  validityFault,
} from "../../src/api/tenant/access.js";
import { credentialOf, type TenantCredential } from "../../src/api/tenant/credential.js";
import { redacted } from "../../src/api/tenant/redact.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Fault, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { type Fields, fieldsOf, isFields } from "../../src/base/kernel/fields.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { tablesIn } from "../../src/data/query/decode-transaction.js";
import { isRequestId } from "../../src/data/query/request.js";
import { decodeKeyValue } from "../../src/data/table/key.js";
import type { TableDef } from "../../src/data/table/table.js";
import { tenantOfKey } from "../../src/data/table/tenant.js";
import { faultIn } from "./faults.js";
import { clusterTable, type QuerySubject } from "./query-subject.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

const notOnRows = fault("FORBIDDEN", "a tenant credential allows only operations on rows; use an operator's login");
const utf8 = new TextEncoder();

/** Returns the body to execute instead. */
export function admitTenantRequest(
  services: Services,
  pending: PendingRequest,
  { table, op }: QuerySubject,
  body: unknown,
  context: Context,
): Result<unknown> {
  const credential = credentialOf(pending.user);
  if (credential === undefined) return { ok: false, fault: malformedCredential };
  const tables = op === transactOp ? tablesIn(body) : table === clusterTable ? [] : [table];
  const denied = accessFault(services, credential, tables, context) ?? operationFault(credential, table, op);
  if (denied !== undefined) return { ok: false, fault: denied };
  if (!isFields(body)) return ok(body);
  const requestId = takesRequestId(op) ? (body.requestId ?? services.requestId(context)) : undefined;
  pending.amendReply = (reply) => {
    const why = faultIn(reply);
    if (why === undefined) return reply;
    const { step, table: named = typeof step === "number" ? tableOfStep(body, step) : undefined } = why.detail ?? {};
    const def = services.locations.table(typeof named === "string" ? named : table)?.def;
    return { fault: redacted(withRequestId(why, requestId), credential, def?.tenantKey) };
  };
  return ok(isRequestId(requestId) ? { ...body, requestId: ownRequestId(credential, requestId, services.hash) } : body);
}

function accessFault(
  { locations }: Services,
  credential: TenantCredential,
  tables: readonly string[],
  { wallMs }: Context,
): Fault | undefined {
  const [view] = locations.views();
  let denied = view && validityFault(credential, view, wallMs);
  for (const name of tables) denied ??= uncoveredFault(credential, name);
  return denied;
}

/** A reader's transaction may only check rows, which the nodes verify. */
function operationFault({ role }: TenantCredential, table: string, op: string): Fault | undefined {
  if (op === transactOp) return undefined;
  if (table === clusterTable) return op === "ping" ? undefined : notOnRows;
  return role === "reader" && isDataOperation(op) && dataOperations[op].access === "write" ? readOnlyFault : undefined;
}

/** Lets a scan or aggregate skip the fragments that cannot hold the tenant's rows. */
export function narrowToTenant(user: string, table: TableDef, op: string, body: unknown): Result<unknown> {
  const credential = credentialOf(user);
  if (credential === undefined) return { ok: false, fault: malformedCredential };
  const { partition, filter = {}, explain } = fieldsOf(body);
  const denied =
    tableFault(credential, table) ??
    (namesOtherTenant(credential, table, partition, filter) ? otherTenantFault(credential) : undefined) ??
    (explain === true ? explainDenied : undefined);
  if (denied !== undefined) return { ok: false, fault: denied };
  const isNarrowed = (op === "scan" || op === "aggregate") && isFields(body) && isFields(filter);
  return ok(isNarrowed ? { ...body, filter: { $tenant: credential.tenant, ...filter } } : body);
}

function namesOtherTenant({ tenant }: TenantCredential, table: TableDef, partition: unknown, filter: unknown): boolean {
  const { $tenant = tenant } = fieldsOf(filter);
  if (typeof $tenant === "string" && $tenant !== tenant) return true;
  const key = decodeKeyValue(table.key.partition, partition, "partition");
  return key.ok && table.tenantKey !== undefined && tenantOfKey(table.tenantKey, key.value) !== tenant;
}

/** A range delete is repeated with its cursor instead, and a reservation changes no row. */
function takesRequestId(op: string): boolean {
  return isDataOperation(op) && dataOperations[op].access === "write" && op !== "deleteRange" && op !== "reserve";
}

/** The part for the tenant is not influenced by the id, so a caller cannot construct a collision with another's ids. */
function ownRequestId({ tenant }: TenantCredential, requestId: string, hash: Hash): string {
  const digest = (text: string): string => hash.h64(utf8.encode(text)).toString(36);
  return `t${digest(tenant)}.${digest(requestId)}.${digest(`${requestId}.`)}`;
}

/** The caller retries with the id that it knows. */
function withRequestId(why: Fault, requestId: unknown): Fault {
  if (why.detail?.requestId === undefined || typeof requestId !== "string") return why;
  return { ...why, detail: { ...why.detail, requestId } };
}

function tableOfStep({ ops }: Fields, step: number): unknown {
  return Array.isArray(ops) ? fieldsOf(ops[step]).table : undefined;
}
