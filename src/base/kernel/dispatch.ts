// Dispatches a message to an actor's handler for its kind.

import type { Context, Message } from "./context.js";
import type { Effects } from "./effect.js";

/** One handler per message kind. A missing handler is a compile error. */
export type Handlers<S, M extends Message> = {
  readonly [K in M["kind"]]: (state: S, message: Extract<M, { kind: K }>, context: Context) => Effects;
};

/** Calls the handler for the message's kind. */
export function dispatch<S, M extends Message>(
  handlers: Handlers<S, M>,
  state: S,
  message: M,
  context: Context,
): Effects {
  const handler = handlers[message.kind as M["kind"]] as (state: S, message: M, context: Context) => Effects;
  return handler(state, message, context);
}
