// Lists the row locks on all nodes, with their age and the transactions that wait for them.

import type { HeldRow } from "../../src/api/protocol/peer.js";
import { linesThatFit } from "../../src/api/protocol/reply-page.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { startTimeOf, type TransactionId } from "../../src/data/query/phase.js";
import { keyOfPosition } from "../../src/data/table/key.js";
import { unknownTable } from "./errors.js";
import type { Locations } from "./locations.js";
import type { NodeSurvey } from "./node-survey.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

const maxRows = 1000;

export function listLocks(
  { tracker, locations, survey }: Services & { readonly survey: NodeSurvey },
  pending: PendingRequest,
  { table, heldMs }: { readonly table?: string | null | undefined; readonly heldMs?: number | null | undefined },
  { wallMs }: Context,
): Effects {
  if (typeof table === "string" && locations.table(table) === undefined)
    return tracker.reject(pending, unknownTable(table));
  return survey.ask(pending, { kind: "held" }, (answers, silent) => {
    const found = answers.flatMap(({ node, reply }) =>
      "held" in reply ? reply.held.map((row) => ({ ...row, primary: node })) : [],
    );
    const waitsFor = waitsOf(found);
    const rows = found
      .flatMap((row) => lineOf(locations, row, waitsFor, wallMs) ?? [])
      .filter((row) => row.heldMs >= (heldMs ?? 0) && (table ?? row.table) === row.table)
      .sort((a, b) => b.heldMs - a.heldMs || a.fragment - b.fragment);
    return tracker.reply(pending, { rows: linesThatFit(rows.slice(0, maxRows), (row) => row), silent });
  });
}

/** Builds the waits-for graph. */
function waitsOf(rows: readonly HeldRow[]): ReadonlyMap<TransactionId, ReadonlySet<TransactionId>> {
  const waits = new Map<TransactionId, Set<TransactionId>>();
  for (const { id, waiting } of rows)
    for (const other of waiting) waits.set(other, (waits.get(other) ?? new Set()).add(id));
  return waits;
}

function lineOf(
  locations: Locations,
  { fragment, primary, position, id, writes, heldMs, waiting, requests }: HeldRow & { readonly primary: string },
  waitsFor: ReturnType<typeof waitsOf>,
  wallMs: number,
) {
  const view = locations.views().find(({ partition }) => partition === partitionOfFragment(fragment));
  const table = view?.tables.get(view.fragments.get(fragment)?.table ?? -1);
  const key = table === undefined ? undefined : keyOfPosition(table, position);
  if (table === undefined || key?.ok !== true) return undefined;
  const [only] = key.value;
  // A new primary does not know a lock's age, but a lock cannot be older than its transaction.
  const sinceMs = Math.min(wallMs, Math.max(wallMs - heldMs, startTimeOf(id)));
  return {
    ...{ table: table.name, key: key.value.length === 1 ? only : key.value, fragment, primary },
    ...{ transaction: id, writes, sinceMs: Math.round(sinceMs), heldMs: Math.round(wallMs - sinceMs) },
    ...{ waitsFor: [...(waitsFor.get(id) ?? [])], waiting, requests },
  };
}
