// Write. Owns put, insert, update, delete and batch: one atomic operation on one fragment, with a request id (I5).

import { limits } from "../../../src/config/limits.js";
import { digestOf } from "../../../src/fragment/request-digest.js";
import { byteText } from "../../../src/kernel/bytes.js";
import type { Context } from "../../../src/kernel/context.js";
import { type Effects, none } from "../../../src/kernel/effect.js";
import { type Fault, fault } from "../../../src/kernel/fault.js";
import { exchangesWanted, isOverFragments } from "../../../src/query/claims.js";
import type { TableStep } from "../../../src/query/decode-transaction.js";
import type { WriteStep } from "../../../src/query/query.js";
import { documentOf, keyText } from "../answer.js";
import type { Call, Result } from "../call.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { type OperationSpec, type QueryHandler, type QueryOf, type Services, send } from "../services.js";
import { note, noteInserts, noUpkeep, type Upkeep } from "../transactions/claims.js";
import type { Transactions } from "../transactions/coordinator.js";

/** `transactions`: carry out writes that change values which are unique over many fragments. */
export function writer(transactions: Pick<Transactions, "carryOut">): QueryHandler<"write"> {
  return (services, pending, table, query, context) => {
    const { steps, returnDoc } = query;
    if (steps.length === 0) return services.tracker.answer(pending, { versions: [] });
    const spread = spans(services, table, steps);
    if (spread !== undefined) return services.tracker.refuse(pending, spread);
    const requestId = query.requestId ?? services.requestId(context);
    pending.requestId = requestId;
    const bytes = steps.reduce((sum, step) => sum + step.document.length + step.position.length + 32, 64);
    if (!services.tracker.hold(pending, bytes)) return services.tracker.refuse(pending, noRoom);
    let isTogether = false;
    const together = (upkeep: Upkeep, later: Context): Effects => {
      isTogether = true;
      const once = { requestId, digest: digestOf(requestId, steps), writes: steps.length };
      const wish = {
        ...{ pending, steps: stepsOf(table, steps), upkeep },
        once: returnDoc ? { ...once, returnDoc } : once,
        // Its rows may be held still: others must not wait for that answer.
        alone: (last: Context): Effects => send(services, pending, table, { ...spec, lane: "waiting" }, last),
      };
      return transactions.carryOut(wish, later);
    };
    const spec: OperationSpec = {
      access: "write",
      lane: "quick",
      read: undefined,
      bytes,
      find: () => steps[0] && services.locations.fragmentAt(table, steps[0].position),
      ends: (call) => spansNow(services, table, steps, call),
      opFor: () => (returnDoc ? { op: "write", requestId, steps, returnDoc } : { op: "write", requestId, steps }),
      done(outcome, later) {
        if (!("fault" in outcome)) {
          const { result } = outcome;
          return answer(services, pending, query, isTogether ? byRow(steps, result) : result);
        }
        const wanted = exchangesWanted(outcome.fault);
        if (wanted === undefined) return services.tracker.refuse(pending, outcome.fault);
        const upkeep = noUpkeep();
        note(upkeep, table, steps, wanted);
        return together(upkeep, later);
      },
    };
    const isKnown = table.def.indexes?.some(isOverFragments) === true && steps.every(({ act }) => act === "insert");
    if (!isKnown) return send(services, pending, table, spec, context);
    const upkeep = noUpkeep();
    noteInserts(upkeep, stepsOf(table, steps));
    return together(upkeep, context);
  };
}

function stepsOf(table: Located, steps: readonly WriteStep[]): readonly TableStep<Located>[] {
  return steps.map((step) => ({ table, step }));
}

/** A transaction writes each row once, however many steps it has: all of them have the version that the row has then. */
function byRow(steps: readonly WriteStep[], result: Result): Result {
  if (result.op !== "write") return result;
  const rows = [...new Set(steps.map(({ position }) => byteText(position)))];
  if (rows.length === steps.length) return result;
  const places = steps.map(({ position }) => rows.indexOf(byteText(position)));
  const versions = places.map((place) => result.versions[place] ?? 0);
  const { documents } = result;
  return { ...result, versions, ...(documents && { documents: places.map((place) => documents[place] ?? null) }) };
}

function answer(services: Services, pending: PendingRequest, { single }: QueryOf<"write">, result: Result): Effects {
  if (result.op !== "write") return none;
  const { versions, documents } = result;
  if (documents === undefined)
    return services.tracker.answer(pending, single ? { version: versions[0] ?? 0 } : { versions });
  const docs = documents.map((stored) => (stored === null ? { doc: null } : documentOf(stored, undefined)));
  const rows = versions.map((version, index) => ({ version, ...(docs[index] ?? { doc: null }) }));
  return services.tracker.answer(pending, single ? (rows[0] ?? {}) : { versions, rows });
}

/** The fragment was split between its keys. Where an earlier try may have worked, only a primary that remembers none makes it certain. */
function spansNow(services: Services, table: Located, steps: readonly WriteStep[], call: Call): Fault | undefined {
  if (call.tries === 0 || (call.maybeDone && call.lastFault?.detail?.certain !== true)) return undefined;
  return spans(services, table, steps);
}

const noRoom = fault("OVERLOADED", "this router holds as many bytes as it may; try again later", { retryAfterMs: 20 });
const namedKeys = 4;

/** A batch is atomic within one fragment only: names keys of the first that lie elsewhere. */
function spans(services: Services, table: Located, steps: readonly WriteStep[]): Fault | undefined {
  if (steps.length < 2) return undefined;
  const fragments = new Map<number, string[]>();
  for (const step of steps) {
    const fragment = services.locations.fragmentAt(table, step.position);
    if (fragment === undefined) continue;
    const keys = fragments.get(fragment.id) ?? [];
    if (keys.length < namedKeys) keys.push(keyText(table.def, step.position));
    fragments.set(fragment.id, keys);
  }
  if (fragments.size < 2) return undefined;
  const named = [...fragments].slice(0, namedKeys).map(([id, keys]) => `fragment ${id} holds ${keys.join(", ")}`);
  return fault(
    "SPANS_FRAGMENTS",
    `a batch is atomic within one fragment, and these keys lie in ${fragments.size}: ${named.join("; ")}. In a hash table the rows of one partition key always share a fragment: give that to rows that change together, or write them one after the other, each with ifVersion`,
    { keys: [...fragments.values()].flat(), fragments: [...fragments.keys()].slice(0, limits.batchOps) },
  );
}
