// Creates the hidden table in which a table's range updates record their progress. It is dropped with that table.

import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { quoted } from "../../src/base/kernel/quoted.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { progressTableOf, userTableNamed } from "../../src/control/ledger/lookup.js";
import type { Draft } from "./draft.js";
import { nameForValues } from "./indexes.js";
import type { LeaderState } from "./state.js";
import { makeTable } from "./tables.js";

export function createProgressTable(state: LeaderState, draft: Draft, owner: string): Result<readonly LedgerEvent[]> {
  const { view } = draft;
  const table = userTableNamed(view, owner);
  if (table === undefined) return fail("UNKNOWN_TABLE", `there is no table ${quoted(owner)}`);
  if (progressTableOf(view, owner) !== undefined) return ok([]);
  // No index has the id 0, so the name is not that of a dropped index either.
  const name = nameForValues(state, view, `${owner}--updates`, 0);
  const shape = { partitioning: "hash", key: { partition: "string" }, fragments: 1, splitAt: [] } as const;
  return makeTable(state, draft, { kind: "createTable", name, replicas: table.replicas, ...shape }, owner);
}
