// Decodes `orderBy`: one field with its direction, or a list of them.

import { limits } from "../../base/config/limits.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { pathIn } from "./decode-parts.js";
import type { Order, OrderField } from "./query.js";
import { orderFieldShape, readFields } from "./request.js";
import { isFields } from "./value.js";

export interface DirectedOrder {
  readonly order: Order;
  readonly reverse: boolean;
}

const example = '{"field": "amount", "direction": "desc"}';

/** Undefined for key order, which an empty list also asks for. */
export function decodeOrderBy(given: unknown): Result<DirectedOrder | undefined> {
  if (given === undefined) return ok(undefined);
  const list: readonly unknown[] = Array.isArray(given) ? given : [given];
  const limit = limits.orderByFields;
  if (list.length > limit) return fail("BAD_REQUEST", `orderBy is limited to ${limit} fields`, { limit });
  const last = list.at(-1);
  const reverse = isFields(last) && last.direction === "desc";
  const fields: OrderField[] = [];
  for (const [at, one] of list.entries()) {
    if (!isFields(one)) return fail("BAD_REQUEST", `orderBy must be an object such as ${example}, or an array of them`);
    const place = Array.isArray(given) ? `orderBy[${at}]` : "orderBy";
    const asked = readFields(orderFieldShape, one, place);
    if (!asked.ok) return asked;
    const { field, direction, caseInsensitive = false } = asked.value;
    const path = pathIn(field);
    if (!path.ok) return fail("BAD_REQUEST", `${place}: ${path.fault.message}`);
    fields.push({ path: path.value, caseInsensitive, isInverted: (direction === "desc") !== reverse });
  }
  return ok(fields.length === 0 ? undefined : { order: { fields }, reverse });
}
