// Copies logins between clusters: users and tenant keys through a supervisor, and revocations in pages.
// Invariant: revocations are imported before the keys that make the revoked credentials verifiable.

import { decodeBody, type OperationName } from "../../src/api/protocol/operations.js";
import { fault } from "../../src/base/kernel/fault.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { revocationsPerImport } from "../../src/control/ledger/revocations.js";
import { FaultError } from "../platform/fault-error.js";
import type { Fields } from "./call.js";

/** The logins of a cluster, as plain JSON. It holds password hashes and public keys, but no secret. */
export interface SavedLogins {
  /** Changes whenever the rest does. */
  readonly revision: string;
  readonly users: readonly { readonly user: string }[];
  /** Users that were removed. */
  readonly removed: readonly unknown[];
  readonly tenantKeys: readonly unknown[];
  readonly revocations: readonly unknown[];
}

export interface ImportedLogins {
  /** The users that can log in with their exported password. */
  readonly users: readonly string[];
  readonly skipped: readonly { readonly user: string; readonly why: string }[];
  /** The number of revocations in the export. */
  readonly revocations: number;
}

type Ask = (op: OperationName, body: object) => Promise<Fields>;

export async function exportLogins(ask: Ask, unless: string | undefined): Promise<SavedLogins | undefined> {
  const [knownLogins = "", knownRevocations = ""] = unless?.split("/") ?? [];
  const logins = await ask("exportLogins", { unless: knownLogins });
  const isSame = logins.users === undefined;
  let page = await ask("exportRevocations", isSame ? { unless: knownRevocations } : {});
  if (page.revocations === undefined) return undefined;
  if (isSame) return exportLogins(ask, undefined);
  const revision = `${logins.revision}/${page.revision}`;
  const pages = [page.revocations];
  while (typeof page.next === "string") {
    page = await ask("exportRevocations", { after: page.next });
    pages.push(page.revocations ?? []);
  }
  const { users, removed, tenantKeys } = logins;
  return { revision, users, removed, tenantKeys, revocations: pages.flat() } as SavedLogins;
}

export async function importLogins(ask: Ask, saved: SavedLogins): Promise<ImportedLogins> {
  const { users, removed, tenantKeys, revocations } = fieldsOf(saved);
  if (!Array.isArray(revocations))
    throw new FaultError(fault("BAD_REQUEST", "importLogins takes the result of exportLogins"));
  const requests: [OperationName, Fields][] = [];
  for (let at = 0; at < revocations.length; at += revocationsPerImport)
    requests.push(["importRevocations", { revocations: revocations.slice(at, at + revocationsPerImport) }]);
  requests.push(["importLogins", { users, removed, tenantKeys }]);
  for (const [op, body] of requests) {
    const checked = decodeBody(op, body);
    if (!checked.ok) throw new FaultError(checked.fault);
  }
  let reply: Fields = {};
  for (const [op, body] of requests) reply = await ask(op, body);
  return { users: reply.users, skipped: reply.skipped, revocations: revocations.length } as ImportedLogins;
}
