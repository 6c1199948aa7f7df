// Decodes administrative requests to a leader, and their replies. Unknown fields are ignored.

import * as z from "zod";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { type AdminAnswer, adminAnswer, type LeaderRequest, leaderRequests } from "./admin.js";
import { check, word } from "./fields.js";
import { type BodyOf, type DirectOperation, operations } from "./operations.js";

/** A request that has the same name and fields as the client's operation. `by` is the caller's client group. */
type DirectForm<O extends DirectOperation> = { readonly kind: O; readonly by?: string | undefined } & Immutable<
  BodyOf<O>
>;
export type AdminRequest = LeaderRequest | { [O in DirectOperation]: DirectForm<O> }[DirectOperation];

const directForms = Object.entries(operations).flatMap(([name, operation]) =>
  operation.place === "leaders" && !("asks" in operation)
    ? [z.object({ ...operation.body.shape, kind: z.literal(name), by: word.optional() })]
    : [],
);
const request = z.discriminatedUnion("kind", [...leaderRequests, ...directForms]);

export function decodeAdminRequest(body: unknown): Result<AdminRequest> {
  // The cast is safe, because `DirectForm` and `directForms` derive from the same operation declarations.
  return check(request, body, "a valid administrative request") as Result<AdminRequest>;
}

export function decodeAdminAnswer(body: unknown): Result<AdminAnswer> {
  const checked = adminAnswer.safeParse(body);
  if (!checked.success) return fail("UNDECODABLE", "the leader's reply cannot be decoded");
  if ("done" in checked.data) return ok(checked.data);
  const { code, message, detail } = checked.data.fault;
  return ok({ fault: detail === undefined ? { code, message } : { code, message, detail } });
}
