// Decodes the page's administrative actions (moves, drains and their cancellation) and sends them as ordinary client
// requests.

import * as z from "zod";
import { faultIn } from "../../actors/router/faults.js";
import {
  bodyText,
  type OperationName,
  operationNames,
  operationOf,
  operations,
} from "../../src/api/protocol/operations.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { askCluster } from "../runtime/ask-cluster.js";
import type { Inbox } from "../runtime/inbox.js";
import { type Answer, json, plain } from "./server.js";
import type { Order } from "./topics.js";

const deadlineMs = 10_000;
const offered = operationNames.filter((op) => operationOf(op).onPage === true);

type KnownOrder = Order & { readonly order: OperationName };

export function decodeAction(body: unknown): KnownOrder | undefined {
  const { order, ...fields } = fieldsOf(body);
  const op = offered.find((name) => name === order);
  if (op === undefined || !z.strictObject(operations[op].body.shape).safeParse(fields).success) return undefined;
  return { order: op, ...fields };
}

export const actionUsage = `invalid action; send {"order"} with ${offered.map((op) => `"${op}" and ${bodyText(operations[op])}`).join(", or ")}`;

export async function carryOut(inbox: Inbox, { order, ...fields }: KnownOrder): Promise<Answer> {
  const why = order === "move" ? { why: "requested on the dashboard" } : {};
  const answer = await askCluster(inbox, order, { ...fields, ...why, deadlineMs }, deadlineMs + 1_000);
  if (answer === undefined) return plain(503, "no router replied; check the Events tab before retrying");
  const fault = faultIn(answer);
  return fault === undefined ? json(answer) : plain(409, `${fault.code}: ${fault.message}`);
}
