// Optional fields of an exec request, sent as a map once the cluster version allows it.
// A node ignores fields that it does not know, so a field must not change what an operation means.

import { limits } from "../../base/config/limits.js";
import { isFields } from "../../base/kernel/fields.js";

/** Operations that the sender rejected for overload, and that no node has seen. */
export interface ShedDemand {
  readonly fragment: number;
  /** The client group. Nodes accept this field only from routers. */
  readonly group: string;
  /** Index into `loadKinds`. */
  readonly kind: number;
  readonly count: number;
  /** The sender's own process was saturated, not the node. */
  readonly bySender: boolean;
}

export interface ExecOptions {
  /** The latest cluster time known to the sender. Reads omit rows that had expired by then. */
  readonly seenMs?: number | undefined;
  /** The longest time that one of the operations waited for the sender's concurrency limit for this node. */
  readonly queuedMs?: number | undefined;
  readonly shed?: readonly ShedDemand[] | undefined;
  /** The id of the router that reports `shed`. */
  readonly router?: string | undefined;
  /** The `LedgerPoint` of the view in which a client located the last part's fragment. */
  readonly point?: { readonly createdMs: number; readonly history: string; readonly seq: number } | undefined;
}

/** Bounds the load that a sender can report, relative to the load that it sends. */
export const maxShedPerOperation = 32;

/** Returns undefined if no field is set. */
export function encodeExecOptions({ seenMs, queuedMs, shed, router, point }: ExecOptions): object | undefined {
  if (seenMs === undefined && queuedMs === undefined && shed === undefined && point === undefined) return undefined;
  const wire: Record<string, unknown> = {};
  if (seenMs !== undefined) wire.seenMs = seenMs;
  if (queuedMs !== undefined) wire.queuedMs = queuedMs;
  if (point !== undefined) wire.point = [point.createdMs, point.history, point.seq];
  if (router !== undefined) wire.router = router;
  if (shed !== undefined) wire.shed = shed.map((one) => [one.fragment, one.group, one.kind, one.count, one.bySender]);
  return wire;
}

/** Returns undefined if `seenMs` or `point` is malformed. Malformed statistics are dropped, and fail no operation. */
export function decodeExecOptions(given: unknown): ExecOptions | undefined {
  if (!isFields(given)) return undefined;
  const { seenMs, queuedMs, shed, router, point } = given;
  const options: { -readonly [K in keyof ExecOptions]: ExecOptions[K] } = {};
  if (typeof seenMs === "number" && seenMs >= 0) options.seenMs = seenMs;
  else if (seenMs !== undefined) return undefined;
  if (isCount(queuedMs)) options.queuedMs = Math.min(queuedMs, limits.deadlineMs);
  if (Array.isArray(shed)) options.shed = shed.flatMap(decodeShedDemand);
  if (isLabel(router)) options.router = router;
  if (point === undefined) return options;
  const [createdMs, history, seq]: readonly unknown[] = Array.isArray(point) ? point : [];
  if (typeof createdMs !== "number" || typeof history !== "string" || !isCount(seq)) return undefined;
  options.point = { createdMs, history, seq };
  return options;
}

function decodeShedDemand(given: unknown): ShedDemand[] {
  const [fragment, group, kind, count, bySender]: readonly unknown[] = Array.isArray(given) ? given : [];
  const isValid = isCount(fragment) && isLabel(group) && isCount(kind) && isCount(count);
  return isValid ? [{ fragment, group, kind, count, bySender: bySender === true }] : [];
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function isLabel(value: unknown): value is string {
  return typeof value === "string" && value.length > 0 && value.length <= limits.nameLength;
}
