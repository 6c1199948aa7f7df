// Asks whether a request was applied before, without locking or logging anything. This is needed when a request finds
// nothing to prepare, possibly because of its own first execution.

import { emptyBytes } from "../../../src/kernel/bytes.js";
import type { Context } from "../../../src/kernel/context.js";
import type { Effects } from "../../../src/kernel/effect.js";
import { ok, type Result } from "../../../src/kernel/fault.js";
import { type IdempotencyKey, newTransactionId } from "../../../src/query/phase.js";
import type { Position } from "../../../src/table/table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { type OperationSpec, type Services, send } from "../services.js";
import { routeOf } from "./prepare.js";
import type { Callback } from "./read-rows.js";

export interface Recall {
  readonly pending: PendingRequest;
  readonly once: IdempotencyKey;
  /** The row of the transaction's primary lock. */
  readonly table: Located;
  readonly position: Position;
}

/** `then` gets undefined if the request was not applied. */
export function recall(
  services: Services,
  { pending, once, table, position }: Recall,
  then: Callback<Result<Pick<IdempotencyKey, "chosen"> | undefined>>,
  context: Context,
): Effects {
  const id = newTransactionId(context.wallMs, (bytes) => context.random.hex(bytes));
  const steps = [{ act: "check", position, document: emptyBytes }] as const;
  const spec: OperationSpec = {
    ...routeOf(services, { table, steps }),
    lane: "prompt",
    cannotCommit: true,
    opFor: () => ({ op: "write", requestId: id, steps, phase: { kind: "recall", id, once } }),
    done(outcome, later) {
      if ("fault" in outcome)
        return then(outcome.fault.code === "NOT_FOUND" ? ok(undefined) : { ok: false, fault: outcome.fault }, later);
      const chosen = outcome.result.op === "write" ? outcome.result.documents?.[0] : undefined;
      return then(ok(chosen ? { chosen } : {}), later);
    },
  };
  return send(services, pending, table, spec, context);
}
