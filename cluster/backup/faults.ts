// The errors that backups and restores have in common.

import { fault } from "../../src/base/kernel/fault.js";
import { FaultError } from "../client/index.js";

export function damaged(path: string, why: string, remedy = "restore from another copy of this backup"): FaultError {
  return new FaultError(fault("UNDECODABLE", `${path} is damaged: ${why}; ${remedy}`));
}

export function refusal(why: string): FaultError {
  return new FaultError(fault("NOT_POSSIBLE", why));
}

export function tableReplaced(table: string): FaultError {
  return refusal(`${table} was dropped, replaced or rolled back during the backup: back up again`);
}

export function otherWriter(path: string): FaultError {
  const why = `another backup is writing to ${path}: stop it, or choose another prefix`;
  return new FaultError(fault("CONFLICT", why, { isOtherWriter: true }));
}

export function isOtherWriter(error: unknown): boolean {
  return error instanceof FaultError && error.detail.isOtherWriter === true;
}
