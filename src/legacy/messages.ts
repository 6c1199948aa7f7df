// Recognises conditions that releases 0.1 and 0.2 report only in the text of a message. Newer releases set a field.

import type { Fault } from "../kernel/fault.js";

/** Whether a write was rejected because its expiry time had already passed. */
export function isLegacyPastExpiry({ code, message }: Fault): boolean {
  return code === "BAD_REQUEST" && message.includes("expiresAt lies in the past");
}

/** Whether the planner distrusts a series because too few of its forecasts have been evaluated. */
export function isLegacyLearningReason(reason: string): boolean {
  return reason.endsWith("of its forecasts could be judged so far");
}
