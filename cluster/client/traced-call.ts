// Wraps a library call and its retries in one span. Used only if the application has registered a tracer provider.

import { FaultError } from "../platform/fault-error.js";
import type { Tracing } from "../runtime/tracing/tracing.js";
import { type Ask, type Call, createCall } from "./call.js";

export function createTracedCall(ask: Ask, tracing: Tracing, shed?: Parameters<typeof createCall>[1]): Call {
  return async (subject, body) => {
    const visit = tracing.called(subject);
    const call = createCall((to, asked, done) => ask(to, asked, done, visit.trace), shed);
    try {
      const answer = await call(subject, body);
      visit.end();
      return answer;
    } catch (error) {
      visit.end(error instanceof FaultError ? error.code : "INTERNAL");
      throw error;
    }
  };
}
