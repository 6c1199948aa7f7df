// Updates the first matching row of a range that no other transaction is writing, like SKIP LOCKED in SQL.
//   1. A strong scan finds candidates.
//   2. Their primaries hand out the first free one, so that concurrent requests choose different rows.
//   3. A transaction writes that row if it still matches and has the same order value, and remembers the request id at
//      the anchor (`src/data/query/update-first.ts`). Only this step matters for correctness.
// The reply is null only after a scan that found no matching row at all.

import { credentialOf } from "../../../src/api/tenant/credential.js";
import { type Bytes, byteText, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { receiptsFor } from "../../../src/data/fragment/receipts.js";
import { digestOf } from "../../../src/data/fragment/request-digest.js";
import { pathText } from "../../../src/data/query/path.js";
import {
  type IdempotencyKey,
  newTransactionId,
  type Phase,
  type Receipts,
  type TransactionId,
} from "../../../src/data/query/phase.js";
import type { WriteStep } from "../../../src/data/query/query.js";
import { candidateConditions, decodeUpdateFirst, type UpdateFirst } from "../../../src/data/query/update-first.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Located } from "../locations.js";
import { memoryLimitReached, type PendingRequest } from "../request-tracker.js";
import { rowOf } from "../rows.js";
import { type OperationSpec, send } from "../services.js";
import { createMaintenance } from "./claims.js";
import type { Transactions } from "./coordinator.js";
import { bytesOf } from "./parts.js";
import { recall, routeOf } from "./prepare.js";
import { readStored } from "./read-rows.js";
import { replyWithOutcome, type TransactionOutcome, type TransactionSpec } from "./request.js";
import { isNoMatch, namedRow } from "./row-faults.js";
import { keysOnly, type ScannedPage, type ScannedRow, scanPage } from "./scan-page.js";
import { updateFirstTuning } from "./tuning.js";

const notRemembered = fault("INTERNAL", "the result of the update is no longer remembered");

export function startUpdateFirst(
  transactions: Transactions,
  pending: PendingRequest,
  table: Located,
  body: unknown,
  context: Context,
): Effects {
  const { services } = transactions;
  const { tracker, hash } = services;
  const defaults = { requestId: services.requestId(context), tenant: credentialOf(pending.user)?.tenant };
  const request = decodeUpdateFirst(body, { table: table.def, hash }, defaults);
  if (!request.ok) return tracker.reject(pending, request.fault);
  tracker.setDeadline(pending, request.value.deadlineMs, context);
  pending.requestId = request.value.requestId;
  if (!tracker.reserveBytes(pending, 2 * bytesOf([request.value.write])))
    return tracker.reject(pending, memoryLimitReached);
  const id = newTransactionId(context.wallMs, (bytes) => context.random.hex(bytes));
  const search = new Search(transactions, pending, table, request.value, id);
  return search.begin(context);
}

class Search {
  tries = 0;
  /** The first candidate of this try, all of which have been taken so far. */
  private skipped: Position | undefined;

  constructor(
    private readonly transactions: Transactions,
    readonly pending: PendingRequest,
    private readonly table: Located,
    private readonly request: UpdateFirst,
    private readonly id: TransactionId,
  ) {}

  begin(context: Context): Effects {
    if (this.pending.finished) return none;
    this.tries++;
    this.skipped = undefined;
    return this.scan(null, updateFirstTuning.firstPageRows, context);
  }

  private scan(cursor: string | null, limit: number, context: Context): Effects {
    const { pending, table, request } = this;
    const fields = request.orderFields.length === 0 ? keysOnly : request.orderFields.map(pathText);
    const body = { ...request.scan, cursor, limit, fields };
    return scanPage(this.transactions, { pending, table, body, isOnly: true }, context, (page, later) =>
      page.ok ? this.pick(page.value, 0, later) : this.fail(page.fault),
    );
  }

  /** Offers the candidates from index `first` on, as far as they share a fragment. */
  private pick(page: ScannedPage, first: number, context: Context): Effects {
    const { table, request, id } = this;
    const maxOffered = Math.ceil(updateFirstTuning.offeredFilterBytes / pack(request.write.condition ?? null).length);
    const rest = page.rows.slice(first, first + maxOffered);
    this.skipped ??= rest[0]?.position;
    if (rest.length === 0)
      return page.cursor === null
        ? this.onExhausted(context)
        : this.scan(
            page.cursor,
            Math.min(updateFirstTuning.maxPageRows, 4 * Math.max(page.rows.length, updateFirstTuning.firstPageRows)),
            context,
          );
    const fragments = rest.map(({ position }) => this.transactions.services.locations.fragmentAt(table, position)?.id);
    const other = fragments.findIndex((fragment) => fragment !== fragments[0]);
    const steps = (other < 0 ? rest : rest.slice(0, other)).map(
      ({ position, row }): WriteStep => ({
        act: "check",
        position,
        document: emptyBytes,
        ...candidateConditions(request, row),
      }),
    );
    return this.ask(steps, { kind: "pick", id }, context, ([index = -1], _documents, later) => {
      const chosen = rest[index];
      return chosen === undefined ? this.pick(page, first + steps.length, later) : this.update(chosen, later);
    });
  }

  private onExhausted(context: Context): Effects {
    const { transactions, pending, table, request, skipped } = this;
    if (skipped !== undefined) {
      const { text, detail } = namedRow(table.def, skipped);
      return this.retry(fault("UNAVAILABLE", `other transactions are writing ${text}`, detail), context);
    }
    const replyNone = (): Effects => transactions.services.tracker.reply(pending, { row: null });
    return request.mayBeRetry ? this.repeatReply(replyNone, context) : replyNone();
  }

  private update({ position: chosen, row }: ScannedRow, context: Context): Effects {
    const { transactions, pending, table, request } = this;
    const write = { ...request.write, ...candidateConditions(request, row), position: chosen };
    const spec: TransactionSpec = {
      purpose: "steps",
      ...{ pending, maintenance: createMaintenance(), once: { ...this.once, chosen }, age: this.id, anchor: 1 },
      steps: [write, request.anchor].map((step) => ({ table, step })),
      receipts: this.receiptsOf(chosen),
    };
    const done = (outcome: TransactionOutcome, later: Context): Effects => {
      if (outcome.kind === "failed" && isNoMatch(outcome.why)) return this.retry(outcome.why, later);
      if (outcome.kind !== "committed") return replyWithOutcome(transactions.services, pending, outcome);
      pending.inDoubt = true;
      if (outcome.isRepeat) return this.repeatReply(() => this.fail(notRemembered), later);
      return this.replyWith(chosen, outcome.documents.get(byteText(chosen)), later);
    };
    return transactions.execute(spec, done, context);
  }

  private repeatReply(orElse: () => Effects, context: Context): Effects {
    const { transactions, pending, table, request } = this;
    return recall(
      transactions.services,
      { pending, table, once: this.once, position: request.anchor.position },
      (applied, later) => {
        if (!applied.ok) return this.fail(applied.fault);
        if (applied.value === undefined) return orElse();
        pending.inDoubt = true;
        const { chosen } = applied.value;
        return chosen === undefined ? this.fail(notRemembered) : this.replyWith(chosen, undefined, later);
      },
      context,
    );
  }

  /** Fetches the row's version. A large document is not remembered, so a retry gets the current one instead. */
  private replyWith(position: Position, prepared: Bytes | null | undefined, context: Context): Effects {
    const { transactions, pending, table, id } = this;
    const { services } = transactions;
    const reply = (row: { readonly version: number; readonly document: Bytes }): Effects =>
      services.tracker.reply(pending, { row: rowOf(table.def, position, row, undefined) });
    const steps = [{ act: "check", position, document: emptyBytes }] as const;
    const phase = { kind: "result", id, receipts: this.receiptsOf(position) } as const;
    return this.ask(steps, phase, context, ([version = 0], documents, later) => {
      const document = prepared ?? documents?.[0];
      if (document) return reply({ version, document });
      return readStored(
        services,
        pending,
        table,
        position,
        (row) => reply(row ?? { version, document: noFields }),
        later,
      );
    });
  }

  private get once(): IdempotencyKey {
    const { requestId, write } = this.request;
    return { requestId, digest: digestOf(requestId, [write]), writes: 1 };
  }

  private receiptsOf(position: Position): Receipts {
    const { requestId, write } = this.request;
    return receiptsFor({ requestId, steps: [{ ...write, position }], returnDoc: true });
  }

  private ask(
    steps: readonly WriteStep[],
    phase: Phase,
    context: Context,
    then: (versions: readonly number[], documents: readonly (Bytes | null)[] | undefined, context: Context) => Effects,
  ): Effects {
    const { transactions, pending, table } = this;
    const spec: OperationSpec = {
      ...routeOf(transactions.services, { table, steps }),
      ...(phase.kind === "pick" ? { lane: "prompt", cannotCommit: true } : { lane: "waiting", isCommitted: true }),
      opFor: () => ({ op: "write", requestId: phase.id, steps, phase }),
      done: (outcome, later) => {
        if ("fault" in outcome) return this.fail(outcome.fault);
        return outcome.result.op === "write" ? then(outcome.result.versions, outcome.result.documents, later) : none;
      },
    };
    return send(transactions.services, pending, table, spec, context);
  }

  private retry(why: Fault, context: Context): Effects {
    return this.transactions.pauses.pause(this, why, (later) => this.begin(later), context);
  }

  private fail(why: Fault): Effects {
    return this.transactions.services.tracker.reject(this.pending, why);
  }
}

/** The empty msgpack map. */
const noFields = Uint8Array.of(0x80);
