// Point reads (get and getMany). Each key is one operation, and rows are returned in the order of the keys.

import { limits } from "../../../src/base/config/limits.js";
import type { Effect, Effects } from "../../../src/base/kernel/effect.js";
import { fault } from "../../../src/base/kernel/fault.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { projectBytes } from "../../../src/data/fragment/project-row.js";
import type { Op } from "../../../src/data/query/exec.js";
import { createProjection, type Projection } from "../../../src/data/query/projection.js";
import type { ReadLevel } from "../../../src/data/query/query.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Operation, Outcome } from "../call.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { type Row, rowOf } from "../rows.js";
import { type QueryHandler, rejectForFragment, type Services, sendOperation } from "../services.js";

export const startGet: QueryHandler<"get"> = (services, pending, table, { position, read, fields }, context) => {
  const projection = fields === undefined ? undefined : createProjection(fields);
  const operation = new GetOperation(services, pending, table, position, read, projection, replyWithRow);
  return sendOperation(services, pending, operation, context);
};

function replyWithRow(outcome: Outcome, { services, pending, table, position, projection }: GetOperation): Effects {
  if ("fault" in outcome) return services.tracker.reject(pending, outcome.fault);
  if (outcome.result.op !== "get") return none;
  const { row } = outcome.result;
  return services.tracker.reply(pending, {
    row: row === undefined ? null : rowOf(table.def, position, row, projection),
  });
}

/** A class rather than closures, because gets are the most frequent operation and this allocates one small object. */
class GetOperation implements Operation {
  constructor(
    readonly services: Services,
    readonly pending: PendingRequest,
    readonly table: Located,
    readonly position: Position,
    private readonly read: ReadLevel,
    readonly projection: Projection | undefined,
    private readonly onOutcome: (outcome: Outcome, operation: GetOperation) => Effects,
  ) {}

  done(outcome: Outcome): Effects {
    return this.onOutcome(outcome, this);
  }
  get access(): "read" {
    return "read";
  }
  get lane(): "quick" {
    return "quick";
  }
  get group(): string {
    return this.pending.group;
  }
  get trace(): string | undefined {
    return this.pending.trace;
  }
  get deadlineMs(): number {
    return this.pending.deadlineMs;
  }
  get attemptTimeoutMs(): number {
    return this.services.config.timing.askTimeoutMs;
  }
  get anyReplica(): boolean {
    return this.read.level !== "strong";
  }
  get bytes(): number {
    return this.position.length + 32;
  }
  find(): FragmentView | undefined {
    return this.services.locations.fragmentAt(this.table, this.position);
  }
  opFor(): Op {
    return { op: "get", position: this.position, read: this.read };
  }
}

export const startGetMany: QueryHandler<"getMany"> = (services, pending, table, query, context) => {
  const rows: (Row | null)[] = query.positions.map(() => null);
  let left = rows.length;
  let bytes = 0;
  const projection = query.fields === undefined ? undefined : createProjection(query.fields);
  if (left === 0) return services.tracker.reply(pending, { rows });
  const effects: Effect[] = [];
  for (const [index, position] of query.positions.entries()) {
    const operation = new GetOperation(services, pending, table, position, query.read, projection, (outcome) => {
      if ("fault" in outcome) return rejectForFragment(services, pending, outcome);
      if (outcome.result.op !== "get") return none;
      const { row } = outcome.result;
      if (row !== undefined) {
        const document = projection === undefined ? row.document : projectBytes(projection, row.document);
        bytes += document.length;
        if (bytes > limits.replyBytes) return services.tracker.reject(pending, tooLarge);
        if (!services.tracker.reserveBytes(pending, document.length)) return services.tracker.reject(pending, noRoom);
        rows[index] = rowOf(table.def, position, { version: row.version, document }, undefined);
      }
      left--;
      return left === 0 ? services.tracker.reply(pending, { rows }) : none;
    });
    effects.push(...sendOperation(services, pending, operation, context));
    if (pending.finished) break;
  }
  return effects;
};

const none: Effects = [];
const tooLarge = fault(
  "TOO_LARGE",
  `the requested rows exceed ${limits.replyBytes} bytes in total; request fewer keys at once`,
  {
    limit: limits.replyBytes,
  },
);
const noRoom = fault("OVERLOADED", "the router's reply buffers are full; try again later", {
  retryAfterMs: 50,
});
