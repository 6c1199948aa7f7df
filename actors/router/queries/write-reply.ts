// The reply to a write. Rows get their versions only after a transaction has committed, so these are fetched then.
// The write is applied by that time: if the fetch fails, the caller gets UNKNOWN_OUTCOME, never a refusal.

import { type Bytes, byteText, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { isInReceipts, receiptsFor } from "../../../src/data/fragment/receipts.js";
import type { Op } from "../../../src/data/query/exec.js";
import { newTransactionId } from "../../../src/data/query/phase.js";
import type { Result } from "../call.js";
import { tableGone } from "../errors.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { documentOf } from "../rows.js";
import { type OperationSpec, type QueryOf, type Services, send } from "../services.js";
import { type Part, partsOf } from "../transactions/parts.js";
import { routeOf } from "../transactions/prepare.js";
import type { Commit } from "../transactions/request.js";
import { routingFault } from "../transactions/send-phase.js";
import { verifyVersions } from "./verify-versions.js";

export interface Write {
  readonly services: Services;
  readonly pending: PendingRequest;
  readonly table: Located;
  readonly query: QueryOf<"write">;
  readonly requestId: string;
  readonly bytes: number;
}

type Written = Extract<Result, { readonly op: "write" }>;

const malformed = fault("INTERNAL", "a node did not answer a write with one version for each row");

export function opOf({ requestId, query: { steps, returnDoc } }: Write): Extract<Op, { readonly op: "write" }> {
  return returnDoc ? { op: "write", requestId, steps, returnDoc } : { op: "write", requestId, steps };
}

/** Replies with a primary's result, which for a retry may be the one remembered under the request id. */
export function replyVerified(write: Write, result: Result, context: Context): Effects {
  const count = write.query.steps.length;
  if (count < 2 || !hasVersions(result, count) || !result.isUnverified) return reply(write, result);
  const { services, pending, requestId } = write;
  pending.inDoubt = true;
  return verifyVersions(
    write,
    result,
    (found) =>
      found.ok
        ? reply(write, found.value)
        : services.tracker.reply(pending, { fault: { ...found.fault, detail: { requestId } } }),
    context,
  );
}

function reply(write: Write, result: Result): Effects {
  const { services, pending, query } = write;
  if (!hasVersions(result, query.steps.length)) return replyUnknown(write, malformed);
  const { versions, documents } = result;
  if (documents === undefined)
    return services.tracker.reply(pending, query.single ? { version: versions[0] } : { versions });
  const rows = documents.map((stored, index) => ({
    version: versions[index],
    ...(stored === null ? { doc: null } : documentOf(stored, undefined)),
  }));
  return services.tracker.reply(pending, query.single ? { ...rows[0] } : { versions, rows });
}

function hasVersions(result: Result, count: number): result is Written {
  return result.op === "write" && result.versions.length === count;
}

function replyUnknown({ services, pending }: Write, why: Fault): Effects {
  pending.inDoubt = true;
  return services.tracker.reject(pending, why);
}

/** Resends the write to the fragment of its first row, which returns the result remembered under the request id. */
export function replyFromRequestId(write: Write, context: Context): Effects {
  const { services, pending, table, query } = write;
  pending.inDoubt = true;
  const spec: OperationSpec = {
    ...routeOf(services, { table, steps: query.steps }),
    lane: "waiting",
    isCommitted: true,
    abandonReason: ({ lastFault }) => (lastFault !== undefined && isInReceipts(lastFault) ? lastFault : undefined),
    opFor: () => opOf(write),
    done(outcome, later) {
      if ("fault" in outcome)
        return isInReceipts(outcome.fault)
          ? replyFromReceipts(write, new Map(), later)
          : replyUnknown(write, outcome.fault);
      return replyVerified(write, outcome.result, later);
    },
  };
  return send(services, pending, table, spec, context);
}

/** Asks the fragment of each row for the version that the transaction recorded (`src/data/fragment/receipts.ts`). */
export function replyFromReceipts(write: Write, documents: Commit["documents"], context: Context): Effects {
  const { services, pending, table, query } = write;
  pending.inDoubt = true;
  const receipts = receiptsFor(opOf(write));
  const ranks = new Map(query.steps.map(({ position }, index) => [byteText(position), receipts.rows[index]]));
  const found = new Map<string, WrittenRow>();
  const id = newTransactionId(context.wallMs, (bytes) => context.random.hex(bytes));

  function fetchAll(steps: Part["steps"], now: Context): Effects {
    const parts = partsOf(
      services.locations,
      steps.map((step) => ({ table, step })),
    );
    return parts === undefined ? replyUnknown(write, tableGone) : parts.flatMap((part) => fetchPart(part, now));
  }

  function fetchPart(part: Part, now: Context): Effects {
    const { steps } = part;
    const names = steps.map(({ position }) => byteText(position));
    const rows = names.flatMap((name) => ranks.get(name) ?? []);
    const spec: OperationSpec = {
      ...routeOf(services, part),
      lane: "waiting",
      isCommitted: true,
      abandonReason: () => routingFault(services, table, steps),
      opFor: () => ({
        op: "write",
        requestId: id,
        steps,
        phase: { kind: "result", id, receipts: { ...receipts, rows } },
      }),
      done(outcome, later) {
        if ("fault" in outcome)
          return outcome.fault.code === "SPANS_FRAGMENTS" ? fetchAll(steps, later) : replyUnknown(write, outcome.fault);
        if (!hasVersions(outcome.result, steps.length)) return replyUnknown(write, malformed);
        for (const [name, row] of rowsIn(names, outcome.result)) found.set(name, row);
        return found.size < ranks.size ? none : replyByRow(write, found, documents);
      },
    };
    return send(services, pending, table, spec, now);
  }

  const positions = new Map(query.steps.map(({ position }) => [byteText(position), position]));
  return fetchAll(
    Array.from(positions.values(), (position) => ({ act: "check", position, document: emptyBytes })),
    context,
  );
}

interface WrittenRow {
  readonly version: number;
  /** Null if the row was deleted, or is too large to be remembered. */
  readonly document: Bytes | null;
}

function rowsIn(names: readonly string[], { versions, documents }: Written): (readonly [string, WrittenRow])[] {
  return versions.flatMap((version, at) => {
    const name = names[at];
    return name === undefined ? [] : [[name, { version, document: documents?.[at] ?? null }] as const];
  });
}

/** A transaction writes each row once, so all steps on one row report the same version and document. */
function replyByRow(write: Write, found: ReadonlyMap<string, WrittenRow>, prepared: Commit["documents"]): Effects {
  const names = write.query.steps.map(({ position }) => byteText(position));
  const versions = names.flatMap((name) => found.get(name)?.version ?? []);
  if (!write.query.returnDoc) return reply(write, { op: "write", versions });
  const documents = names.map((name) => prepared.get(name) ?? found.get(name)?.document ?? null);
  return reply(write, { op: "write", versions, documents });
}
