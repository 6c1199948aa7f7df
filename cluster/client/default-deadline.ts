// The deadline that `connect` sets for all calls that have none of their own.

import { limits } from "../../src/base/config/limits.js";
import { fault } from "../../src/base/kernel/fault.js";
import { subjects } from "../../src/base/names/subjects.js";
import { isDeadline } from "../../src/data/query/request.js";
import { FaultError } from "../platform/fault-error.js";
import type { Call, Fields } from "./call.js";
import { adminTuning } from "./tuning.js";

const clusterPrefix = subjects.everyCluster.slice(0, -1);
const transactSubject = subjects.cluster("transact");

export function checkDefaultDeadline(deadlineMs: unknown): void {
  if (isDeadline(deadlineMs)) return;
  const rule = `a whole number of milliseconds from 1 to ${limits.deadlineMs}`;
  throw new FaultError(fault("CONFIG", `deadlineMs of connect must be ${rule}`));
}

export function withDefaultDeadline(call: Call, defaultMs: number): Call {
  function bounded(subject: string, body: Fields): Promise<Fields> {
    // A watch waits for changes, and its deadline would end that wait.
    if (body.deadlineMs !== undefined || subject.endsWith(".watch")) return call(subject, body);
    const isAdministrative = subject.startsWith(clusterPrefix) && subject !== transactSubject;
    const deadlineMs = isAdministrative ? Math.max(defaultMs, adminTuning.deadlineMs) : defaultMs;
    return call(subject, { ...body, deadlineMs });
  }
  return Object.assign(bounded, { defaultDeadlineMs: defaultMs });
}

/** For calls that divide one deadline among several requests. */
export function defaultDeadlineOf({ defaultDeadlineMs = limits.defaultDeadlineMs }: Call): number {
  return defaultDeadlineMs;
}
