// The error class of the client library, which wraps a fault.

import { type Detail, type Fault, type FaultCode, retryOf } from "../../src/base/kernel/fault.js";

/** The error thrown by all calls. Test `code` (see `docs/reference/protocol.md`) and `retry`, not the message. */
export class FaultError extends Error {
  override readonly name = "FaultError";
  readonly code: FaultCode;
  readonly detail: Readonly<Record<string, Detail>>;
  /** `no`: do not retry. `yes`: not executed, safe to retry. `ask`: outcome unknown, retry with the same request id. */
  readonly retry: "no" | "yes" | "ask";

  constructor(fault: Fault) {
    super(fault.message);
    this.code = fault.code;
    this.detail = fault.detail ?? {};
    // An unreachable server is retryable, but shares its code with a server that cannot start.
    this.retry = fault.code === "ENGINE" && fault.detail?.retry === "yes" ? "yes" : retryOf(fault.code);
  }
}

/** Creates an error for a shed request, where capturing a stack trace would cost more than serving the request. */
export function errorWithoutStack(fault: Fault): FaultError {
  const { stackTraceLimit } = Error;
  // Unlike an assignment, this does not throw under --frozen-intrinsics.
  Reflect.set(Error, "stackTraceLimit", 0);
  const error = new FaultError(fault);
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  return error;
}

/**
 * Converts the error of a call that has partly taken effect; `done` describes that part. A retryable error, which would
 * imply that nothing was executed, becomes `UNKNOWN_OUTCOME`.
 */
export function afterPartialWork(error: unknown, done: string, detail: Fault["detail"] = {}): unknown {
  if (!(error instanceof FaultError)) return error;
  return new FaultError({
    code: error.retry === "yes" ? "UNKNOWN_OUTCOME" : error.code,
    message: `${done}, then a request failed (${error.message}); it is safe to repeat the call`,
    detail: { cause: error.code, ...error.detail, ...detail },
  });
}

/**
 * Rewords `UNKNOWN_OUTCOME` for a write computed by the caller's function. The usual advice, to resend with the same
 * request id, does not apply because such a write cannot be resent.
 */
export function notRepeatable(error: unknown): unknown {
  if (!(error instanceof FaultError) || error.code !== "UNKNOWN_OUTCOME") return error;
  const message = "the function's writes may or may not have been carried out; read the rows before calling it again";
  return new FaultError({ code: error.code, message, detail: error.detail });
}
