// The supervisor's endpoint for operations on processes and users, which routers forward to it.
// - One of the cluster's supervisors answers each request. `machineStatus` is answered by all, because NATS would keep
//   choosing a supervisor that is frozen. The router uses the first reply.
// - Authorisation relies on the NATS permissions for `foreshard.query._cluster.<op>`.

import { type BodyOf, decodeBody, isAt, isOperation, type OperationsAt } from "../../../src/api/protocol/operations.js";
import { limits } from "../../../src/base/config/limits.js";
import { fail, type Result } from "../../../src/base/kernel/fault.js";
import { type Fields, fieldsOf } from "../../../src/base/kernel/fields.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { Log } from "../../platform/log.js";
import type { Connection } from "../../runtime/connection.js";
import { openInbox } from "../../runtime/inbox.js";
import { createRequests } from "../../runtime/requests.js";

export type SupervisorAnswer = Result<object>;
/** `grantedMs` is the caller's timeout, and `by` its user. */
export type SupervisorHandlers = {
  readonly [O in OperationsAt<"supervisor">]: (
    body: BodyOf<O>,
    grantedMs: number,
    by: unknown,
  ) => Promise<SupervisorAnswer>;
};

export interface SupervisorService {
  close(): void;
}

const everySupervisor = "everyKeeper";

export function openSupervisorService(
  connection: Connection,
  handlers: SupervisorHandlers,
  log: Log,
): SupervisorService {
  const inbox = openInbox(connection);
  const requests = createRequests({
    connection,
    inbox,
    request(actor, { body, from }) {
      if ((fieldsOf(body).op === "machineStatus") !== (actor === everySupervisor)) return;
      void answer(body).then((said) => requests.reply(from, said.ok ? said.value : { fault: said.fault }));
    },
  });

  async function answer(asked: unknown): Promise<SupervisorAnswer> {
    const { op, body, by } = fieldsOf(asked);
    if (typeof op !== "string" || !isOperation(op) || !isAt("supervisor", op))
      return fail("UNKNOWN_OPERATION", "the supervisor does not support this operation");
    try {
      return await carryOut(op, fieldsOf(body), by);
    } catch (error) {
      log("error", "keeperFailed", {
        op,
        why: error instanceof Error ? (error.stack ?? error.message) : String(error),
      });
      return fail("INTERNAL", "the operation failed in the supervisor; see its log");
    }
  }

  async function carryOut<O extends OperationsAt<"supervisor">>(
    op: O,
    fields: Fields,
    by: unknown,
  ): Promise<SupervisorAnswer> {
    const body = decodeBody(op, fields);
    if (!body.ok) return body;
    const handler: SupervisorHandlers[O] = handlers[op];
    // Older routers forward no deadline unless the client gave one.
    const { deadlineMs } = fields;
    return handler(body.value, typeof deadlineMs === "number" ? deadlineMs : 2 * limits.defaultDeadlineMs, by);
  }

  requests.openEndpoint({ subject: subjects.keeperAsk, actor: "keeper", queue: "supervisors" });
  requests.openEndpoint({ subject: subjects.keeperAsk, actor: everySupervisor });
  return {
    close() {
      requests.close();
      inbox.close();
    },
  };
}
