// Recovers heartbeats, and answers to them, that were rejected for a part on which the lease does not depend.
// A wrong statistic of one replica must not cost its node the lease for all others.

import type { Result } from "../../base/kernel/fault.js";
import { isFields } from "../../base/kernel/fields.js";
import {
  decodeHeartbeat,
  decodeHeartbeatAnswer,
  type Heartbeat,
  type HeartbeatAnswer,
  heartbeatFields,
  statusFields,
} from "./control.js";

interface Schema {
  safeParse(value: unknown): { readonly success: boolean };
}

/** Omits invalid optional fields, statuses and incidents. The fields that identify the node must be valid. */
export function salvageHeartbeat(body: unknown): Result<Heartbeat> {
  if (!isFields(body) || !Array.isArray(body.statuses) || !Array.isArray(body.incidents)) return decodeHeartbeat(body);
  const statuses = body.statuses
    .map((status) => ({ rows: 0, bytes: 0, ...validFields(statusFields, status) }))
    .filter((status) => heartbeatFields.statuses.element.safeParse(status).success);
  const incidents = body.incidents.filter((incident) => heartbeatFields.incidents.element.safeParse(incident).success);
  return decodeHeartbeat({ ...validFields(heartbeatFields, body), statuses, incidents });
}

/** Omits the quota shares, the only statistics in an answer. */
export function salvageHeartbeatAnswer(body: unknown): Result<HeartbeatAnswer> {
  return decodeHeartbeatAnswer(isFields(body) ? { ...body, quotas: [] } : body);
}

function validFields(schemas: Readonly<Record<string, Schema>>, value: unknown): Record<string, unknown> {
  if (!isFields(value)) return {};
  const valid = Object.entries(schemas).filter(([name, schema]) => schema.safeParse(value[name]).success);
  return Object.fromEntries(valid.map(([name]) => [name, value[name]]));
}
