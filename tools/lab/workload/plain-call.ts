// Sends requests as a plain NATS client does: once each, with missing replies treated as docs/reference/protocol.md advises.

import { faultIn } from "../../../actors/router/faults.js";
import type { Call, Fields } from "../../../cluster/client/call.js";
import { FaultError } from "../../../cluster/client/index.js";
import { limits } from "../../../src/base/config/limits.js";
import { fault } from "../../../src/base/kernel/fault.js";

type Send = (
  subject: string,
  body: Fields,
  timeoutMs: number,
) => Promise<{ readonly kind: string; readonly body?: unknown }>;

const replyMarginMs = 1000;

export function plainCall(send: Send): Call {
  return async (subject, body) => {
    const outcome = await send(subject, body, Number(body.deadlineMs ?? limits.defaultDeadlineMs) + replyMarginMs);
    if (outcome.kind === "nobody") throw new FaultError(fault("UNAVAILABLE", "no responders"));
    if (outcome.kind !== "answer") throw new FaultError(fault("UNKNOWN_OUTCOME", "no reply"));
    const error = faultIn(outcome.body);
    if (error !== undefined) throw new FaultError(error);
    return outcome.body as Fields;
  };
}
