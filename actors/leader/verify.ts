// Passes an operator's request for a replica comparison to the primaries in heartbeat replies, and reports results.
// Nothing is stored in the ledger. The client polls until a comparison at a later LSN appears.

import type { VerifyLine } from "../../src/api/protocol/admin.js";
import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { tableNamed } from "../../src/control/ledger/lookup.js";
import type { LeaderState } from "./state.js";

type VerifyRequest = Extract<AdminRequest, { kind: "verify" }>;

export function verifyLines(state: LeaderState, options: VerifyRequest): Result<readonly VerifyLine[]> {
  const { view } = state.tail;
  const table = tableNamed(view, options.table);
  if (table === undefined) return fail("UNKNOWN_TABLE", `there is no table ${JSON.stringify(options.table)}`);
  const all = view.order.get(table.id) ?? [];
  const chosen = options.fragment === null ? all : all.filter((id) => id === options.fragment);
  if (chosen.length === 0)
    return fail(
      "UNKNOWN_FRAGMENT",
      `table ${options.table} has no fragment ${options.fragment}; list them with: foreshard fragments`,
    );
  return ok(
    chosen.flatMap((id): readonly VerifyLine[] => {
      const fragment = view.fragments.get(id);
      if (fragment === undefined) return [];
      const session = state.sessions.get(fragment.primary);
      if (options.begin) session?.verify.add(id);
      const { lsn = 0, bytes = 0, verified = null } = session?.statuses.get(id) ?? {};
      const { primary, replicas } = fragment;
      return [{ fragment: id, primary, copies: replicas.length, lsn, bytes: Math.max(0, bytes), verified }];
    }),
  );
}
