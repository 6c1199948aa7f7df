// Validates requests to `foreshard.query._cluster.<op>` and dispatches them to the component that executes them.
// The router in a client library has only a partial view, so it forwards all of them to a router of the cluster.

import type { ForecastQuery } from "../../src/api/protocol/forecast.js";
import {
  type BodyOf,
  decodeBody,
  isAt,
  isOperation,
  type OperationName,
  operationNames,
  operations,
} from "../../src/api/protocol/operations.js";
import type { SupervisorRequest } from "../../src/api/protocol/supervisor.js";
import { limits } from "../../src/base/config/limits.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { AskOutcome, Effects, Ticket } from "../../src/base/kernel/effect.js";
import { type Fault, fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { type Fields, isFields } from "../../src/base/kernel/fields.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { isName, subjects } from "../../src/base/names/subjects.js";
import { ownedKeys } from "../../src/control/quota/quota.js";
import { type ClusterServices, clusterOps } from "./cluster-ops.js";
import { unknownOperation, unknownTable } from "./errors.js";
import type { Locations } from "./locations.js";
import type { PendingRequest } from "./request-tracker.js";

export interface ClusterRequests {
  accept(pending: PendingRequest, op: string, body: unknown, context: Context): Effects;
  answered(ticket: Ticket, outcome: AskOutcome): Effects | undefined;
}

/** The body is untyped here; `withBody` validates it for the operation. */
type Handler = (services: ClusterServices, pending: PendingRequest, body: unknown, context: Context) => Effects;

/**
 * Whether the operation must wait until the router has read the ledger. The `view` operation returns an error instead.
 */
export function needsView(op: string): boolean {
  return isOperation(op) && op !== "ping" && op !== "view" && !isAt("supervisor", op);
}

/** The operations whose field `name` is an existing table. */
const namesTable: readonly OperationName[] = ["table", "alterTable", "dropTable"];

function tablesNamed(op: OperationName, { name, table, keys }: Fields): readonly string[] {
  if (op !== "setQuota") return [namesTable.includes(op) ? name : table].filter(isName);
  return [keys]
    .flat()
    .map((key) => typeof key === "string" && ownedKeys(key).table)
    .filter(isName);
}

export function createClusterRequests(services: ClusterServices, tickets: Tickets): ClusterRequests {
  const { tracker, locations, leaders } = services;
  const forwarded = new Map<Ticket, { readonly pending: PendingRequest; readonly nobody: Fault }>();

  /** Forwards a request to a cluster router, a forecaster or the supervisor, and relays the reply. */
  function forward(pending: PendingRequest, subject: string, body: object, nobody: Fault): Effects {
    const ticket = tickets.next();
    forwarded.set(ticket, { pending, nobody });
    const ask = { kind: "ask", subject, body, timeoutMs: pending.timeoutMs, ticket } as const;
    return [pending.trace === undefined ? ask : { ...ask, behalf: [{ trace: pending.trace }] }];
  }

  /** Another router may have created a table a moment ago, so it is reported as unknown only from a current view. */
  function whenCurrent(pending: PendingRequest, op: OperationName, fields: Fields, context: Context): Effects {
    const isKnown = (name: string): boolean => {
      const id = locations.table(name)?.def.id;
      return id !== undefined && id === (fields.id ?? id);
    };
    // An event that names no table applies to all that fit it.
    const partitions =
      op === "expect"
        ? locations.views().map(({ partition }) => partition)
        : tablesNamed(op, fields)
            .filter((name) => !isKnown(name))
            .map(locations.partitionOf);
    return services.barrier.waitForAll(pending, partitions, context, (later) => carryOut(pending, op, fields, later));
  }

  function carryOut(pending: PendingRequest, op: OperationName, fields: Fields, context: Context): Effects {
    if (isAt("router", op))
      return withBody(pending, op, fields, (body) => (clusterOps[op] as Handler)(services, pending, body, context));
    if (isAt("leaders", op))
      return withBody(pending, op, fields, (body) => leaders.execute(pending, op, body, context));
    if (isAt("forecaster", op)) return withBody(pending, op, fields, (body) => onForecast(pending, body));
    countChange(pending, op);
    const asked: SupervisorRequest = { op, by: pending.user, body: fields };
    return forward(pending, subjects.keeperAsk, asked, noSupervisor);
  }

  function withBody<O extends OperationName>(
    pending: PendingRequest,
    op: O,
    fields: Fields,
    next: (body: BodyOf<O>) => Effects,
  ): Effects {
    const body = decodeBody(op, fields);
    return body.ok ? next(body.value) : tracker.reject(pending, body.fault);
  }

  function onForecast(pending: PendingRequest, body: BodyOf<"forecast">): Effects {
    const query = forecastQuery(locations, body);
    return query.ok
      ? forward(pending, subjects.forecasterAsk, query.value, noForecaster)
      : tracker.reject(pending, query.fault);
  }

  return {
    accept(pending, op, body, context) {
      if (!isOperation(op)) return tracker.reject(pending, unknownOperation(op, operationNames));
      const fields = body === undefined || body === null || body === "" ? {} : body;
      if (!isFields(fields)) return tracker.reject(pending, fault("BAD_REQUEST", "the body must be an object"));
      const deadlineMs = fields.deadlineMs ?? limits.defaultDeadlineMs * 2;
      if (typeof deadlineMs !== "number" || !(deadlineMs > 0) || deadlineMs > limits.deadlineMs)
        return tracker.reject(
          pending,
          fault("BAD_REQUEST", `deadlineMs must be a number above 0 and at most ${limits.deadlineMs}`, {
            limit: limits.deadlineMs,
          }),
        );
      tracker.setDeadline(pending, deadlineMs, context);
      const granted = { ...fields, deadlineMs };
      if (services.config.reach === "core") return whenCurrent(pending, op, granted, context);
      countChange(pending, op);
      return forward(pending, subjects.cluster(op), granted, noRouter);
    },
    answered(ticket, outcome) {
      const passed = forwarded.get(ticket);
      if (passed === undefined) return undefined;
      forwarded.delete(ticket);
      const { pending, nobody } = passed;
      if (outcome.kind === "answer" && typeof outcome.body === "object" && outcome.body !== null)
        return tracker.reply(pending, outcome.body);
      if (outcome.kind === "nobody") return tracker.reject(pending, nobody);
      return tracker.reject(pending, pending.adminChanges > 0 ? noAnswer : noAnswerToQuestion);
    },
  };
}

/** A forwarded change may take effect without a reply, so a timeout must report an unknown outcome. */
function countChange(pending: PendingRequest, op: OperationName): void {
  if ("audited" in operations[op]) pending.adminChanges++;
}

const noRouter = fault(
  "UNAVAILABLE",
  "no router of the cluster answers; check that one is running and that this user has permission",
);
const noSupervisor = fault(
  "UNAVAILABLE",
  "the supervisor of the cluster does not answer: is it running, on the machine where the cluster was started?",
);
const noForecaster = fault(
  "UNAVAILABLE",
  "no forecaster answers: is one starting, or was the cluster started with --forecasters 0?",
);
const noAnswer = fault(
  "UNKNOWN_OUTCOME",
  "the cluster did not answer in time; check whether the request took effect before trying again",
);
const noAnswerToQuestion = fault("DEADLINE_EXCEEDED", "the cluster did not answer in time; try again");

// Converts a client's forecast request to a query for a forecaster, resolving the table name to fragments.

function forecastQuery(
  locations: Locations,
  { table: name, fragment, group, horizon, skip }: BodyOf<"forecast">,
): Result<ForecastQuery> {
  const table = locations.table(name);
  if (table === undefined) return { ok: false, fault: unknownTable(name) };
  const fragments = locations.fragmentsIn(table, new Uint8Array(0), undefined).map(({ id }) => id);
  const wanted = fragment === undefined || fragment === null ? fragments : fragments.filter((id) => id === fragment);
  if (wanted.length === 0)
    return fail(
      "UNKNOWN_FRAGMENT",
      `table ${name} has no fragment ${JSON.stringify(fragment)}; it has ${fragments.slice(0, 8).join(", ")}${fragments.length > 8 ? ", …" : ""}`,
    );
  return ok({ table: name, fragments: wanted, group: group ?? undefined, horizon, skip });
}
